import { describe, expect, it } from 'vitest';
import type { Credential, Limit } from '../credentials.ts';
import { describeAnswer, evaluateAccess, principalArn, type AccessRequest } from './access.ts';
import { credentialValues } from './condition_keys.ts';
import { isGrantedThroughout, isUnrestricted, mayBeGranted } from './reach.ts';

const documentOf = (...statements: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements }, undefined, 1);
const allow = (action: string, resource = '*') => ({ Effect: 'Allow', Action: action, Resource: resource });
const deny = (action: string, resource = '*') => ({ ...allow(action, resource), Effect: 'Deny' });
const policiesOf = (...statements: object[]) => [{ source: "policy 'p'", rights: documentOf(...statements) }];
const limitOf = (kind: Limit['kind'], ...statements: object[]) => [
  { kind, policies: policiesOf(...statements) },
];

const ann: Credential = {
  accessKeyId: 'AKANN',
  secretAccessKey: 'secret',
  accountId: '111',
  displayName: 'ann',
  admin: false,
  policy: [],
};
const root = { ...ann, policy: [{ bucket: '*', actions: ['*'] }] };
const admin = { ...ann, admin: true };
const session: Credential = {
  ...ann,
  principal: { kind: 'role', name: 'Reader', path: '/jobs/', id: 'AROA1', sessionName: 'night' },
};
const person: Credential = { ...ann, principal: { kind: 'external', provider: 'corp', subject: 'ann' } };

function ask(credential: Credential | undefined, action: string, more: Partial<AccessRequest> = {}) {
  return evaluateAccess({
    credential,
    action,
    resource: '*',
    resourceAccount: '111',
    values: () => undefined,
    ...more,
  });
}

describe('evaluateAccess', () => {
  it('gives IAM and STS to administrators in their account, and to no grant', () => {
    expect(ask(root, 's3:ListAllMyBuckets').decision).toBe('allowed');
    for (const action of ['iam:CreateUser', 'sts:AssumeRole']) {
      expect(ask(root, action).decision).toBe('implicitDeny');
      expect(ask({ ...root, isOfAdmin: true }, action).decision).toBe('implicitDeny');
      expect(ask(admin, action).decision).toBe('allowed');
      expect(ask(admin, action, { resourceAccount: '222' }).decision).toBe('implicitDeny');
      expect(ask({ ...admin, policies: policiesOf(deny('*')) }, action).decision).toBe('explicitDeny');
    }
    expect(ask(admin, 's3:ListAllMyBuckets').decision).toBe('implicitDeny');
  });

  it('tells which statement or limit decides', () => {
    const policies = policiesOf(allow('iam:*'), { Sid: 'Keep', ...deny('iam:Delete*') });
    const why = (credential: Credential, action: string): string => describeAnswer(ask(credential, action));
    expect(why({ ...ann, policies }, 'iam:GetUser')).toBe("allowed by statement 1 (line 4) of policy 'p'");
    expect(why({ ...ann, policies }, 'iam:DeleteUser')).toBe(
      "denied by statement 2 ('Keep', line 9) of policy 'p'",
    );
    expect(why({ ...ann, policies }, 's3:GetObject')).toBe('no policy allows it');
    expect(why({ ...admin, limits: limitOf('boundary', allow('s3:*')) }, 'iam:GetUser')).toBe(
      "the permissions boundary doesn't allow it (policy 'p')",
    );
  });

  it('denies everything for a stored document that it cannot read', () => {
    const policies = policiesOf(deny('s3:ActionOfALaterVersion'));
    expect(ask({ ...root, policies }, 's3:GetObject').decision).toBe('explicitDeny');
  });

  it('fills in variables, also in the bucket, and no claim that would leave its folder', () => {
    const reads = (credential: Credential, pattern: string, path: string): boolean =>
      ask(
        { ...credential, policies: policiesOf(allow('s3:GetObject', `arn:aws:s3:::${pattern}`)) },
        's3:GetObject',
        {
          resource: `arn:aws:s3:::${path}`,
        },
      ).decision === 'allowed';
    const claiming = (key: string, value: string): Credential => ({ ...person, context: { [key]: [value] } });
    expect(reads(ann, 'home-${aws:username}/*', 'home-ann/k')).toBe(true);
    expect(reads(ann, 'home-${aws:username}/*', 'home-bob/k')).toBe(false);
    for (const key of ['jwt:name', 'ldap:username', 'id.example.com/realm:sub']) {
      expect(reads(claiming(key, 'ann'), `b/\${${key}}/*`, 'b/ann/k')).toBe(true);
      expect(reads(claiming(key, '*'), `b/\${${key}}/*`, 'b/ann/k')).toBe(false);
      expect(reads(claiming(key, 'ann/mail'), `b/\${${key}}/*`, 'b/ann/mail/k')).toBe(false);
      expect(reads(claiming(key, ''), `b/\${${key}}*`, 'b/ann/k')).toBe(false);
    }
    for (const other of [session, person, claiming('aws:username', 'ann')]) {
      expect(reads(other, 'b/${aws:username}/*', 'b/ann/k')).toBe(false);
    }
  });

  it('compares an ARN that has a variable for its account', () => {
    const Condition = { ArnLike: { 'aws:PrincipalArn': 'arn:aws:iam::${aws:PrincipalAccount}:user/*' } };
    const policies = policiesOf({ ...allow('iam:*'), Condition });
    expect(ask({ ...ann, policies }, 'iam:GetUser').decision).toBe('allowed');
    expect(ask({ ...session, policies }, 'iam:GetUser').decision).toBe('implicitDeny');
  });
});

describe('a trust policy', () => {
  const trusting = (Principal: object): string =>
    documentOf({ Effect: 'Allow', Action: 'sts:AssumeRole*', Principal });
  const assumes = (credential: Credential, name: string, resourceAccount = '111'): boolean =>
    ask(credential, 'sts:AssumeRole', { trustPolicy: trusting({ AWS: name }), resourceAccount }).decision ===
    'allowed';
  const entitled = { ...ann, policies: policiesOf(allow('sts:AssumeRole')) };
  const user = 'arn:aws:iam::111:user/ann';
  const role = 'arn:aws:iam::111:role/jobs/reader';

  it('is enough if it names the caller, and leaves it to the account if it names that', () => {
    expect([assumes(ann, user), assumes(ann, user, '222'), assumes(session, role)]).toEqual([
      true,
      true,
      true,
    ]);
    expect([assumes(ann, '111'), assumes(root, '111'), assumes(ann, '*', '222')]).toEqual([
      false,
      false,
      false,
    ]);
    expect([assumes(entitled, '111'), assumes(entitled, '111', '222'), assumes(admin, '111')]).not.toContain(
      false,
    );
    expect([assumes(admin, '222'), assumes(person, user), assumes(session, user)]).not.toContain(true);
    expect(assumes(person, principalArn(person))).toBe(true);
  });

  it('does not get past the limit of a key, nor past a boundary from another account', () => {
    expect(assumes({ ...entitled, limits: limitOf('key', allow('s3:*')) }, user)).toBe(false);
    const limits = limitOf('boundary', allow('s3:*'));
    expect(assumes({ ...entitled, limits }, user)).toBe(true);
    expect(assumes({ ...entitled, limits }, user, '222')).toBe(false);
    expect(assumes({ ...session, limits }, role)).toBe(false);
  });

  it('lets the bearer of a token in only if it names the provider', () => {
    const federated = 'arn:aws:iam::111:oidc-provider/id.example.com';
    const decide = (principal: object): string =>
      ask(undefined, 'sts:AssumeRoleWithWebIdentity', { federated, trustPolicy: trusting(principal) })
        .decision;
    expect(decide({ Federated: federated })).toBe('allowed');
    expect(decide({ Federated: 'id.example.com' })).toBe('allowed');
    for (const other of [{ Federated: federated.replace('111', '222') }, { AWS: '*' }, { AWS: '111' }]) {
      expect(decide(other)).toBe('implicitDeny');
    }
  });
});

it('names each kind of principal', () => {
  const facts = (credential: Credential): unknown[] =>
    ['principalarn', 'principaltype', 'userid', 'username'].map(
      (key) => credentialValues(credential)(`aws:${key}`)?.[0],
    );
  expect(facts(ann)).toEqual(['arn:aws:iam::111:user/ann', 'User', 'AKANN', 'ann']);
  expect(facts(root)).toEqual(['arn:aws:iam::111:root', 'Account', 'AKANN', 'ann']);
  expect(facts({ ...ann, principal: { kind: 'user', path: '/eu/', id: 'AIDA1' } })).toEqual([
    'arn:aws:iam::111:user/eu/ann',
    'User',
    'AIDA1',
    'ann',
  ]);
  expect(facts(session)).toEqual([
    'arn:aws:iam::111:role/jobs/Reader',
    'AssumedRole',
    'AROA1:night',
    undefined,
  ]);
  expect(principalArn(session)).toBe('arn:aws:sts::111:assumed-role/Reader/night');
  expect(facts({ ...person, admin: true, policy: root.policy })).toEqual([
    'arn:aws:sts::111:federated-user/corp/ann',
    'FederatedUser',
    'corp:ann',
    undefined,
  ]);
});

it('tells rights to a whole bucket from those to a part', () => {
  const scope = { action: 's3:abortmultipartupload', bucket: 'logs' };
  const reach = (credential: Credential): boolean[] => [
    mayBeGranted(credential, scope),
    isGrantedThroughout(credential, scope),
  ];
  const having = (...statements: object[]): Credential => ({ ...ann, policies: policiesOf(...statements) });
  const on = (path: string) => allow('s3:*', `arn:aws:s3:::${path}`);
  const secret = deny('s3:*', 'arn:aws:s3:::logs/secret/*');
  expect(reach(having(on('logs/*')))).toEqual([true, true]);
  expect(reach(having(on('*'), deny('s3:*', 'arn:aws:s3:::log'), deny('s3:Get*')))).toEqual([true, true]);
  for (const part of ['logs/a/*', 'logs/?', '${aws:username}/*'])
    expect(reach(having(on(part)))).toEqual([true, false]);
  expect(reach(having({ ...on('*'), Condition: { Null: { 'aws:SourceIp': true } } }))).toEqual([true, false]);
  expect(reach({ ...root, policies: policiesOf(secret) })).toEqual([true, false]);
  expect(reach({ ...root, limits: limitOf('key', on('logs/a/*')) })).toEqual([true, false]);
  expect(reach(having(on('logs'), on('logs2/*')))).toEqual([false, false]);
  expect(
    [root, having(on('*')), having(secret), { ...root, limits: limitOf('key', on('*')) }].map(isUnrestricted),
  ).toEqual([true, true, false, false]);
});
