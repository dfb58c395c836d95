/** `vitest run FILE -u` rewrites the lists of keys in the manual. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { conditionKeys, keyValues, namedKey, typeOfKey, whyNoValue } from './condition_keys.ts';

it('lists all keys in the manual', async () => {
  const path = '../../docs/reference/condition-keys.md';
  const head = '## Keys with a value\n';
  const [introduction = ''] = readFileSync(new URL(path, import.meta.url), 'utf8').split(head);
  const code = (text: string): string => text.replace(/\b\w+:[\w*/-]+/g, '`$&`');
  const byActions = Map.groupBy(
    conditionKeys.filter((key) => 'value' in key),
    ({ actions }) => actions.text,
  );
  const byReason = Map.groupBy(
    conditionKeys.filter((key) => 'whyNone' in key),
    ({ whyNone }) => whyNone,
  );
  const lines = [
    introduction + head,
    ...[...byActions].flatMap(([actions, keys]) => [
      `For ${code(actions)}:\n\n| key | type | value |\n|---|---|---|`,
      ...keys.map(({ name, type, about }) => `| ${code(name)} | ${type} | ${about} |`),
      '',
    ]),
    '## Keys without a value\n\nPolicies may name these keys, but no request has them.\n\n| keys | reason |\n|---|---|',
    ...[...byReason].map(([reason, keys]) =>
      code(`| ${keys.map(({ name }) => name).join(', ')} | ${reason} |`),
    ),
  ];
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot(path);
});

it('finds each entry by its name, and no tag without a name', () => {
  for (const key of conditionKeys.filter(({ name }) => !name.startsWith('ISSUER')))
    expect(namedKey(key.name.toLowerCase())).toBe(key);
  expect(['aws:requesttag/', 'jwt:', 'aws:any', 'constructor'].filter(namedKey)).toEqual([]);
  expect(['aws:sourceip', 'jwt:age'].map(typeOfKey)).toEqual(['IPAddress', undefined]);
});

it.each(['s3:AbortMultipartUpload', 's3:ListMultipartUploadParts'])(
  'takes no ACL from the headers of %s, which ignores them',
  (action) => {
    const facts = { action, headers: new Map([['x-amz-acl', 'private']]) };
    expect(keyValues(facts)('s3:x-amz-acl')).toBeUndefined();
    expect(keyValues({ ...facts, uploadHeaders: { 'x-amz-acl': 'a' } })('s3:x-amz-acl')).toEqual(['a']);
  },
);

it.each(['idp:sub', 'ldap:5556/dex:sub', 's3:8443:aud', 'jwt:https://a.example/b', 'ldap:groups'])(
  "takes %s from a session's context",
  (key) => {
    expect(keyValues({ action: 's3:GetObject', context: { [key]: ['x'] } })(key)).toEqual(['x']);
  },
);

it.each([
  ['s3:prefix', 'bucket s3:ListBucket', 'bucket s3:GetObject'],
  ['aws:sourcearn', 'bucket s3:PutObject', 'identity s3:PutObject'],
  ['aws:requesttag/a', 'identity s3:CreateBucket', 'bucket s3:CreateBucket'],
  ['aws:resourcetag/a', 'identity iam:GetUser', 'identity iam:GetGroup'],
  ['idp.example:email', 'trust sts:AssumeRoleWithWebIdentity', 'identity sts:TagSession'],
  ['sts:durationseconds', 'identity sts:AssumeRoleWithWebIdentity', 'identity sts:GetCallerIdentity'],
  ['sts:durationseconds', 'identity sts:GetSessionToken', 'identity s3:GetObject'],
  ['sts:rolesessionname', 'identity sts:AssumeRole', 'identity sts:AssumeRoleWithWebIdentity'],
])('%s can have a value in %s, but not in %s', (key, ...uses) => {
  const reasons = uses.map((use) => {
    const [kind, ...actions] = use.split(' ');
    return whyNoValue(key, { kind: kind as 'bucket' | 'identity' | 'trust', actions });
  });
  expect(reasons).toEqual([undefined, expect.any(String)]);
});
