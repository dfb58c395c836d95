import { expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import { keepPolicy } from './minio/documents.ts';
import { idleParts, type PolicyUse } from './warnings.ts';

const signIn = { providers: ['company'], claims: ['sub', 'email'] };
const objects = 'arn:aws:s3:::payroll/*';
const bucket = 'arn:aws:s3:::payroll';
const issuer = 'arn:aws:iam::1:oidc-provider/idp.example';
const usual = {
  identity: { Action: 's3:GetObject', Resource: objects },
  bucket: { Action: 's3:PutObject', Resource: objects, Principal: '*' },
  trust: { Action: 'sts:AssumeRoleWithWebIdentity', Principal: { Federated: issuer } },
};
type Kind = keyof typeof usual;
const allow = { Effect: 'Allow' };
const when = (operator: string, key: string, value: string | string[] = 'x'): object => ({
  Condition: { [operator]: { [key]: value } },
});

const tagged = when('StringEquals', 'aws:ResourceTag/env');
const sse = 's3:x-amz-server-side-encryption';

/** Returns the warnings about a Deny with some other fields. */
function found(fields: object, kind: Kind = 'identity', Version = '2012-10-17'): string[] {
  const text = JSON.stringify({ Version, Statement: { Effect: 'Deny', ...usual[kind], ...fields } });
  const use: PolicyUse = { kind, bucket: 'payroll', signIn };
  return idleParts(text, use).map(
    ({ opensAccess, message }) => `${opensAccess ? 'open' : 'harmless'}: ${message}`,
  );
}
const one = (sort: string, words: string): unknown[] => [
  expect.stringMatching(`^${sort}: statement 1 .*${words.replaceAll(/[.*]/g, '\\$&')}`),
];

test.each([
  'arn:aws:s3:us-east-1:123456789012:payroll/*',
  'arn:aws:s3:*:123456789012:payroll/*',
  'arn:aws:s3:::s3://payroll/*',
  'arn:aws:s3:::arn:aws:s3:::payroll/*',
  'arn:aws:s3:::/payroll/*',
  'arn:aws:s3::: payroll/*',
  'arn:aws:s3:::Payroll/*',
  'arn:aws:s3:::payroll/',
])('%s opens access in a Deny, and as the exception of an Allow', (dead) => {
  const [fix, except] = [`write '${objects}'`, { Resource: undefined, NotResource: dead }];
  expect(found({ Resource: dead })).toEqual(one('open', fix));
  expect(found({ Resource: ['arn:aws:s3:::other/*', dead] })).toEqual(one('open', fix));
  expect(found({ ...allow, ...except })).toEqual(one('open', fix));
  expect(found({ ...allow, Resource: dead })).toEqual(one('harmless', fix));
  expect(found(except)).toEqual(one('harmless', fix));
  expect(found({ Resource: [objects, dead] })).toEqual([]);
});

test.each([
  ['StringEquals', 'x', false],
  ['ForAnyValue:StringNotEquals', 'x', false],
  ['Null', 'false', false],
  ['StringNotEquals', 'x', true],
  ['StringEqualsIfExists', 'x', true],
  ['ForAllValues:StringEquals', 'x', true],
  ['Null', 'true', true],
])('%s %s on a key without a value holds: %s', (operator, value, holds) => {
  for (const key of ['jwt:department', 'ldap:mail', 'aws:SourceVpce', 's3:prefix']) {
    const [condition, words] = [when(operator, key, value), holds ? 'always holds' : 'never applies'];
    expect(found(condition)).toEqual(one(holds ? 'harmless' : 'open', words));
    expect(found({ ...allow, ...condition })).toEqual(one(holds ? 'open' : 'harmless', words));
  }
});

test.each<[object, string, Kind?]>([
  [{ Resource: 'arn:aws:s3:::pay_roll*' }, 'no bucket can have'],
  [{ Resource: 'arn:aws:S3:::payroll/*' }, 'lower case'],
  [{ Resource: 'arn:aws:s4:::payroll/*' }, 'needs a resource'],
  [{ Resource: 'arn:aws:s3:::payroll/${jwt:team}/*' }, 'context_claims'],
  [{ Action: 's3:ListAllMyBuckets' }, 'for all buckets'],
  [{ Action: ['s3:GetObject', 's3:ListBucket'] }, 'is for buckets'],
  [{ Action: 'iam:*', Resource: 'arn:aws:iam:us-east-1:1:user/ann' }, 'no region'],
  [{ Action: 'iam:*', Resource: 'arn:aws:iam:::user/ann' }, 'lacks the account'],
  [{ Action: 'iam:*', Resource: 'arn:aws:iam::1:users/*' }, 'user/NAME'],
  [{ Action: 'sts:AssumeRole', Resource: 'arn:aws:sts::1:role/boss' }, 'arn:aws:iam::'],
  [{ Action: ['s3:Get*', 's3:ListBucket'], Resource: '*', ...when('StringLike', 's3:prefix') }, 'to s3:Get*'],
  [{ Action: '*', Resource: [bucket, objects], ...tagged }, 'resources fit none'],
  [{ Action: undefined, NotAction: 's3:Get*', ...tagged }, 'resources fit none'],
  [{ Action: ['s3:*', 'iam:*'], Resource: '*', ...tagged }, 'to s3:*'],
  [{ Action: '*', Resource: '*', ...tagged }, 'to s3:*'],
  [{ Action: 's3:*', ...when('StringLike', 's3:prefix') }, 'resources fit none', 'bucket'],
  [{ Action: 's3:*', Resource: bucket, ...when('StringLike', 's3:ExistingObjectTag/a') }, 'fit none'],
  [when('StringLike', 's3:x-amz-copy-source', '/payroll/*'), "write 'payroll/*'", 'bucket'],
  [when('StringLike', 's3:x-amz-copy-source', objects), "write 'payroll/*'", 'bucket'],
  [when('Bool', 'aws:ViaAWSService', 'True'), "only be 'false'"],
  [when('Bool', 'aws:PrincipalIsAWSService', 'true'), 'access logs'],
  [when('StringEquals', sse, 'aes256'), "'AES256'", 'bucket'],
  [when('StringLike', 's3:authType', 'QUERY*'), "'REST-QUERY-STRING'"],
  [when('StringEquals', 'aws:SourceIp', '10.0.0.0/8'), 'use IpAddress'],
  [{ ...allow, ...when('StringNotEquals', 'aws:SourceIp', '10.*') }, 'use NotIpAddress'],
  [when('StringEquals', 'aws:SecureTransport', 'False'), 'use Bool'],
  [when('NumericGreaterThan', 'aws:CurrentTime', '1'), 'is a time'],
  [when('StringEquals', 'aws:PrincipalArn', 'arn:aws:iam::1:user/*'), 'use ArnLike'],
  [when('ArnLike', 'aws:PrincipalArn', 'arn:aws:sts::1:assumed-role/a/*'), 'role/NAME'],
  [when('StringEquals', 'aws:username', '${ldap:uid}'), 'ldap:uid never'],
  [when('Bool', 's3:x-amz-server-side-encryption', 'false'), 'is text', 'bucket'],
  [{ Principal: { AWS: 'arn:aws:sts::1:federated-user/compny/ann' } }, "no provider 'compny'", 'bucket'],
  [{ Principal: { AWS: ['1', 'arn:aws:iam::1:user/${name}'] } }, 'no variables', 'bucket'],
  [{ Principal: { Service: 'backup' } }, 'no such service', 'bucket'],
  [{ Principal: { Federated: issuer.replace('/', '/https://') } }, 'scheme', 'trust'],
  [{ Principal: { AWS: '1' } }, 'under "Federated"', 'trust'],
  [{ Action: 'sts:AssumeRole' }, 'needs the action', 'trust'],
  [when('StringEquals', 'other.example:sub'), "'idp.example:'", 'trust'],
  [when('StringEquals', 'aws:username'), 'test a claim', 'trust'],
  [{ Action: 'admin:DeleteUsers' }, "did you mean 'admin:DeleteUser'"],
  [{ Action: ['admin:GetUser', 'amdin:DeleteUser'] }, "did you mean 'admin:DeleteUser'"],
  [{ Action: 'admin:Delte*' }, 'not an action of MinIO'],
  [{ ...allow, ...when('StringNotEquals', 'idp.example:emial') }, "did you mean 'email'", 'trust'],
  [{ ...allow, ...when('StringNotLike', 'idp.example:sbu') }, "did you mean 'sub'", 'trust'],
  [{ ...allow, ...when('StringNotEquals', 'idp.example:departmnet') }, '"Null"', 'trust'],
  [{ ...allow, ...when('ForAllValues:StringEquals', 'idp.example:taems') }, '"Null"', 'trust'],
  [when('ForAnyValue:StringEquals', 'idp.example:gruops'), "did you mean 'groups'", 'trust'],
])('%j opens access: %s', (fields, words, kind) => {
  expect(found(fields, kind)).toEqual(one('open', words));
});

test('a variable is plain text in the older version', () => {
  const Resource = 'arn:aws:s3:::payroll/${aws:username}/*';
  expect(found({ Resource }, 'bucket', '2008-10-17')).toEqual(one('open', '2012-10-17'));
});

const service = (name: string): object => ({ ...allow, Principal: { Service: `${name}.amazonaws.com` } });

test.each<[object, Kind?]>([
  [
    {
      Resource: [
        '*',
        'arn:*:s3:*:*:payroll/*',
        'arn:aws:s3:*',
        'arn:aws:s3:::*Secret*',
        'arn:aws:s3:::a-*/B',
      ],
    },
  ],
  [{ Resource: ['arn:aws:s3:::${aws:username}/*', "arn:aws:s3:::home/${jwt:team, 'none'}/${jwt:email}"] }],
  [{ Resource: [objects, 'arn:aws:s3:eu-west-1:1:accesspoint/a/*', 'arn:aws:kms:eu-west-1:1:key/a'] }],
  [{ Action: 'iam:*', Resource: ['arn:aws:iam::*:*', 'arn:aws:iam::1:mfa/a', 'arn:aws:iam::aws:policy*'] }],
  [{ Action: 'iam:PassRole', Resource: 'arn:s3d:remote:::far' }],
  [{ Action: ['kms:Decrypt', 'admin:*'], ...when('StringEquals', 'aws:SourceVpce') }],
  [{ Action: '*', ...when('StringEquals', 'ec2:InstanceType') }],
  [{ ...allow, Action: 'iam:PassRole', Resource: '*', ...when('StringEquals', 'iam:PassedToService') }],
  [{ Action: 's3:*', Resource: '*', ...when('StringLike', 's3:prefix') }],
  [
    {
      Condition: {
        NotIpAddress: { 'aws:SourceIp': '10.0.0.0/8' },
        StringNotEquals: { 'aws:SourceVpce': 'a' },
      },
    },
  ],
  [{ Action: 's3:*', Resource: [bucket, objects], ...when('StringLike', 's3:prefix') }],
  [{ Action: 's3:*', Resource: `${bucket}*`, ...when('StringLike', 's3:ExistingObjectTag/a') }],
  [{ Action: 's3:*', Resource: undefined, NotResource: objects, ...when('StringLike', 's3:prefix') }],
  [{ Action: '*', Resource: 'arn:aws:iam::1:role/*', ...tagged }],
  [{ ...allow, ...when('Bool', 'aws:ViaAWSService', 'true') }],
  [when('Bool', 'aws:ViaAWSService', 'False')],
  [when('StringNotEquals', sse, ['AES256', 'aes256', 'aws:kms', 'aws:kms:dsse']), 'bucket'],
  [when('StringEqualsIgnoreCase', sse, 'aes256'), 'bucket'],
  [when('StringLike', 's3:x-amz-acl', ['public-*', 'authenticated-read']), 'bucket'],
  [when('StringLike', 's3:x-amz-copy-source', ['/payroll/*', 'payroll/*']), 'bucket'],
  [when('BoolIfExists', 'aws:MultiFactorAuthPresent', 'false')],
  [when('NumericLessThan', 'aws:EpochTime', '1')],
  [when('Bool', 'aws:PrincipalTag/guest', 'true')],
  [when('StringLike', 'aws:SourceIp', '10.*')],
  [when('Bool', 'aws:SecureTransport', 'false'), 'bucket'],
  [when('NumericLessThan', 's3:TlsVersion', '1.2'), 'bucket'],
  [when('Null', 's3:x-amz-server-side-encryption-customer-algorithm', 'false'), 'bucket'],
  [when('StringNotEquals', 's3:x-amz-server-side-encryption-aws-kms-key-id'), 'bucket'],
  [{ ...service('delivery.logs'), ...when('StringEquals', 'aws:ResourceOrgID') }, 'bucket'],
  [{ ...service('logging.s3'), ...when('ForAnyValue:ArnLike', 'aws:SourceArn', 'arn:aws:s3:::a') }, 'bucket'],
  [{ ...service('logging.s3'), Action: 's3:GetBucketAcl', Resource: 'arn:aws:s3:::payroll' }, 'bucket'],
  [{ ...service('ec2'), Action: 'sts:AssumeRole' }, 'trust'],
  [when('StringLike', 'idp.example:email'), 'trust'],
  [{ ...allow, ...when('StringNotEquals', 'idp.example:email') }, 'trust'],
  [{ ...allow, ...when('StringEquals', 'idp.example:team') }, 'trust'],
  [when('StringEquals', 'idp.example:gid'), 'trust'],
  [
    {
      ...allow,
      Condition: { StringNotEquals: { 'idp.example:team': 'a' }, Null: { 'idp.example:team': 'false' } },
    },
    'trust',
  ],
  [{ Action: ['admin:deleteuser', 'admin:List*', 'admin:AccountInfo'] }],
  [when('StringEquals', 'aws:userid', 'anonymous'), 'bucket'],
  [when('NumericGreaterThan', 'sts:DurationSeconds', '900'), 'trust'],
])('%j gets no warning', (fields, kind) => {
  expect(found(fields, kind)).toEqual([]);
});

test('many harmless parts hide none that opens access', () => {
  const idle = { ...usual.identity, Resource: 'arn:aws:s3:::Payroll/*' };
  const Statement = [...Array<object>(30).fill({ ...idle, ...allow }), { ...idle, Effect: 'Deny' }];
  const parts = idleParts(JSON.stringify({ Statement }), { kind: 'identity' });
  expect([parts.length, parts[0]?.opensAccess]).toEqual([20, true]);
});

test.each([
  [`${objects} `, 'ends with a space'],
  [`${objects}\u00a0`, 'a no-break space'],
  [`${objects}\u200b`, 'an invisible character'],
  [`${objects},arn:aws:s3:::hr/*`, 'a list'],
])('the pasted resource "%s" gets a warning', (Resource, words) => {
  for (const kind of ['identity', 'bucket'] as const)
    expect(found({ Resource }, kind)).toEqual(one('open', words));
});

test('a DN must be spelt as the keys have it', () => {
  for (const dn of ['CN=Staff,DC=x', 'cn=staff, dc=x'])
    expect(found(when('ForAnyValue:StringEquals', 'ldap:groups', dn))).toEqual(
      one('open', "write 'cn=staff,dc=x'"),
    );
  expect(found(when('StringEqualsIgnoreCase', 'ldap:user', 'CN=Ann Lee,DC=x'))).toEqual([]);
  expect(found(when('StringLike', 'ldap:user', '*,ou=guests,dc=x'))).toEqual([]);
});

test('warns that a Deny with U+FFFD opens access', () => {
  const Statement = [
    { Effect: 'Deny', Action: 's3:GetObject', Resource: 'arn:aws:s3:::docs/Geh\uFFFDlter/*' },
  ];
  const [part] = idleParts(JSON.stringify({ Version: '2012-10-17', Statement }), { kind: 'identity' });
  expect([part?.opensAccess, part?.message]).toEqual([true, expect.stringContaining('U+FFFD')]);
});

test('a misspelt admin: action is found in each form in which a policy of MinIO is stored', () => {
  const Statement = [{ Effect: 'Deny', Action: ['admin:deleteUser', 'admin:GetUser'] }];
  const json = { Version: '2012-10-17', Statement };
  const { document } = keepPolicy(json, { problemOf: () => undefined });
  for (const text of [JSON.stringify(json), document])
    for (const dialect of [dialects.aws, dialects.minio])
      expect(idleParts(text, { kind: 'identity', signIn: { ...signIn, dialect } })).toEqual([
        { opensAccess: true, message: expect.stringContaining("did you mean 'admin:DeleteUser'") as string },
      ]);
  expect(found({ ...allow, Action: 'admin:GetUsers' })).toEqual(one('harmless', 'admin:GetUser'));
});

test("the name 'anonymous' lets nobody in", () => {
  const allowing = { ...allow, ...when('StringEquals', 'aws:userid', 'anonymous') };
  expect(found(allowing, 'bucket')).toEqual(one('harmless', 'aws:PrincipalType'));
});
