import { expect, test } from 'vitest';
import { dialects, type Dialect } from '../../../base/dialect/dialect.ts';
import type { Credential } from '../../credentials.ts';
import { evaluateAccess } from '../access.ts';
import { idleParts } from '../warnings.ts';
import { minioMistake } from './acceptance.ts';
import { policyChanges } from './changes.ts';
import { keepPolicy } from './documents.ts';
import { translatePolicy } from './policy.ts';

const options = { hasOwnUsers: true, problemOf: () => undefined };
const arn = 'arn:aws:s3:::b';

function policy(...statements: object[]): object {
  const Statement = statements.map((one) => ({
    Effect: 'Allow',
    Action: 's3:*',
    Resource: `${arn}/*`,
    ...one,
  }));
  return { Version: '2012-10-17', Statement };
}

function decide(
  rights: string,
  asked: { action: string; dialect?: Dialect; as?: Partial<Credential> },
): string {
  const keys = { accessKeyId: 'K', secretAccessKey: '', accountId: '1', displayName: 'ann', admin: false };
  const credential = { ...keys, policy: [], policies: [{ source: 'p', rights }], ...asked.as };
  const request = { credential, resource: arn, resourceAccount: '1', values: () => undefined };
  return evaluateAccess({ ...request, dialect: dialects.minio, ...asked }).decision;
}

test.each([dialects.aws, dialects.minio])('a Deny of a watch holds in $name', (dialect) => {
  const action = 's3:ListenBucketNotification';
  const json = policy({}, { Effect: 'Deny', Action: action });
  for (const { document = '' } of [keepPolicy(json, options), translatePolicy(json, options)]) {
    expect(decide(document, { action, dialect })).toBe('explicitDeny');
    expect(decide(document, { action: 's3:ListBucket', dialect })).toBe('allowed');
  }
});

test('the original decides only until its translation is edited', () => {
  const { document } = keepPolicy(policy({}), options);
  expect(decide(document.replace('"s3:DeleteBucket",', ''), { action: 's3:DeleteBucket' })).toBe(
    'implicitDeny',
  );
});

test.each([
  { Action: 's3:listb*' },
  { Resource: 'arn:aws:s3:*' },
  { Resource: 'arn:aws:s3:::${aws:PrincipalTag/home}' },
  { Condition: { StringEqualsIfExists: { 'aws:PrincipalAccount': '1' } } },
])('a Deny in the words of AWS holds: %j', (fields) => {
  const text = JSON.stringify(policy({}, { Effect: 'Deny', ...fields }));
  const as = { context: { 'aws:principaltag/home': ['b'] } };
  expect(decide(text, { action: 's3:ListBucket', as })).toBe('explicitDeny');
});

test('a person of a directory has a user name', () => {
  const { document } = keepPolicy(policy({ Resource: 'arn:aws:s3:::${ldap:username}/*' }), options);
  const principal = { kind: 'external', provider: 'ldap', subject: 'uid=b' } as const;
  expect(
    decide(document, { action: 's3:ListBucket', as: { principal, context: { 'ldap:username': ['b'] } } }),
  ).toBe('allowed');
});

test('in a bucket policy, bucket/* gives no right to the bucket', () => {
  expect(translatePolicy(policy({}), { ...options, isOfBucket: true }).document).not.toContain(
    's3:ListBucket',
  );
});

test('a change of the dialect is described', () => {
  const text = JSON.stringify(policy({ Effect: 'Deny', Principal: '*', Action: 's3:GetObject' }));
  expect(policyChanges(text, { bucket: 'b', target: dialects.aws })).toEqual([
    'opens: it no longer denies s3:GetObjectVersion',
    "closes: its Deny also applies to the users of the bucket's account",
  ]);
  expect(policyChanges(keepPolicy(policy({}), options).document, { target: dialects.minio })).toEqual([]);
});

test('a Deny for anonymous callers opens nothing, unless more is in doubt', () => {
  const changes = (...conditions: object[]): string[] => {
    const denies = conditions.map((Condition) => ({ Effect: 'Deny', Principal: '*', Condition }));
    return policyChanges(JSON.stringify(policy(...denies)), { bucket: 'b', target: dialects.minio });
  };
  const type = { 'aws:PrincipalType': 'Anonymous' };
  expect(changes({ StringEquals: type })).toEqual([]);
  for (const other of [
    { StringNotEquals: type },
    { StringEquals: { 'aws:PrincipalType': ['Anonymous', 'User'] } },
  ])
    expect(changes({ StringEquals: type }, other).join()).toContain('opens: its Deny');
  for (const unsure of [
    { StringEquals: type, StringNotLike: { 'aws:Referer': '*' } },
    { StringEquals: { 'aws:principaltype': 'Anonymous' } },
  ])
    expect(changes(unsure).join()).toContain('may open');
});

const inOffice = { Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } };

test.each([inOffice, { Principal: { AWS: '123456789012' } }])(
  'a change tells of a right that loses its limit: %j',
  (limit) => {
    const text = JSON.stringify(
      policy(
        { Principal: '*', Action: 's3:GetObject' },
        { Principal: '*', Action: 's3:GetObjectVersion', ...limit },
      ),
    );
    expect(policyChanges(text, { bucket: 'b', target: dialects.minio })[0]).toBe(
      'opens: it also allows s3:GetObjectVersion',
    );
  },
);

test('a change tells of addresses and names that count otherwise', () => {
  const changes = (fields: object, target: Dialect): string[] =>
    policyChanges(keepPolicy(policy(fields), options).document, { target });
  expect(changes(inOffice, dialects.aws)).toEqual([expect.stringMatching(/^opens: .*aws:SourceIp/)]);
  expect(changes({ Resource: `${arn}/\${aws:username}/*` }, dialects.minio)).toEqual([
    expect.stringContaining('LDAP'),
  ]);
});

test.each(['identity', 'bucket'] as const)('a garbled Deny is reported in the dialect minio: %s', (kind) => {
  const text = JSON.stringify(policy({ Effect: 'Deny', Principal: '*', Resource: `${arn}/Geh\uFFFDlter/*` }));
  const signIn = { providers: [], claims: [], dialect: dialects.minio };
  expect(idleParts(text, { kind, bucket: 'b', signIn })).toMatchObject([{ opensAccess: true }]);
});

test("the refusal of a key in AWS's spelling names MinIO's", () => {
  const Condition = { StringEquals: { 'aws:PrincipalType': 'Anonymous' } };
  const Statement = [
    { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/*', Condition },
  ];
  expect(minioMistake({ Version: '2012-10-17', Statement }, 'b')).toContain("spells 'aws:principaltype'");
});

test.each([{ Action: '*' }, { Action: 'S3:*' }, { Action: undefined, NotAction: 'iam:*' }])(
  'a change tells that a person of a directory gets the rights of a namesake: %j',
  (actions) => {
    const Condition = { StringEquals: { 'aws:username': 'ann' } };
    const text = JSON.stringify(policy({ ...actions, Resource: '*', Condition }));
    const principal = { kind: 'external', provider: 'ldap', subject: 'uid=ann' } as const;
    const asked = { action: 's3:ListBucket', as: { principal, context: { 'ldap:username': ['ann'] } } };
    expect(decide(text, { ...asked, dialect: dialects.aws })).toBe('implicitDeny');
    expect(decide(text, asked)).toBe('allowed');
    expect(decide(text, { ...asked, action: 'iam:CreateAccessKey' })).toBe('implicitDeny');
    expect(policyChanges(text, { target: dialects.minio }).join()).toContain('LDAP');
  },
);
