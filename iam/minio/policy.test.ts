import { describe, expect, it } from 'vitest';
import { checkDocument, evaluateAccess } from '../../auth/policy/access.ts';
import { denyAll, translatePolicy, type Translation } from '../../auth/policy/minio/policy.ts';

const arns = (names: string): string[] => names.split(' ').map((name) => `arn:aws:s3:::${name}`);
const statement =
  (Effect: string) =>
  (actions: string, resources: string, Condition?: object): object => ({
    Effect,
    Action: actions.split(' '),
    Resource: arns(resources),
    Condition,
  });
const [allow, deny] = [statement('Allow'), statement('Deny')];
const all = allow('s3:*', '*');

function translate(Statement: readonly object[]): Translation {
  const problemOf = (document: string): undefined => {
    checkDocument(document, 'identity');
  };
  return translatePolicy({ Version: '', Statement }, { hasOwnUsers: true, problemOf });
}

/** A request is an action, a resource, and condition values such as `s3:prefix=a/`. */
function isAllowed({ document }: Translation, request: string): boolean {
  const [action = '', resource = '', ...pairs] = request.split(' ');
  const values = new Map(pairs.map((pair) => pair.split('=') as [string, string]));
  const policies = document === undefined ? [] : [{ source: 'test', rights: document }];
  const credential = {
    accessKeyId: 'KEY',
    secretAccessKey: '',
    accountId: '1',
    displayName: 'ann',
    admin: false,
    policy: [],
    policies,
  };
  const answer = evaluateAccess({
    credential,
    action: action.includes(':') ? action : `s3:${action}`,
    resource: resource === '*' ? '*' : `arn:aws:s3:::${resource}`,
    resourceAccount: '1',
    values: (key) => values.get(key)?.split(','),
  });
  return answer.decision === 'allowed';
}

const cases: Record<string, { policy: object[]; yes: string[]; no: string[]; note?: RegExp }> = {
  'gives no new ways to share data': {
    policy: [all],
    yes: ['GetObject b/k', 'CreateBucket b', 'ListAllMyBuckets *', 'PutBucketPolicy b', 'GetObjectAcl b/k'],
    no: [
      'PutObjectAcl b/k',
      'PutBucketAcl b',
      'PutBucketWebsite b',
      'PutBucketLogging b',
      'PutAccountPublicAccessBlock *',
    ],
  },
  'gives nothing outside S3 for *': {
    policy: [{ Effect: 'Allow', Action: ['*'] }],
    yes: ['GetObject b/k'],
    no: ['iam:CreateUser *', 'sts:AssumeRole *'],
    note: /nobody becomes an administrator/,
  },
  'gives nothing outside S3 for NotAction': {
    policy: [{ Effect: 'Allow', Action: null, NotAction: ['s3:DeleteObject'], Resource: arns('*') }],
    yes: ['PutObject b/k'],
    no: ['DeleteObject b/k', 'DeleteObjectVersion b/k', 'iam:CreateUser *', 'PutObjectAcl b/k'],
    note: /nobody becomes an administrator/,
  },
  'denies everything for a Deny of *': {
    policy: [all, deny('*', 'b/*')],
    yes: [],
    no: ['GetObject other/k', 'ListAllMyBuckets *'],
    note: /ignores the resources/,
  },
  'allows versions by the plain actions': {
    policy: [
      allow('s3:GetObject s3:DeleteObject s3:ListBucket s3:GetObjectTagging', 'b/*'),
      allow('s3:DeleteObjectVersion', 'c/*'),
    ],
    yes: [
      'GetObjectVersion b/k',
      'DeleteObjectVersion b/k',
      'ListBucketVersions b',
      'GetObjectVersionTagging b/k',
    ],
    no: ['DeleteObjectVersion c/k', 'GetObjectVersionAttributes b/k'],
    note: /statement 2 is left out/,
  },
  'denies versions by the plain actions': {
    policy: [
      all,
      deny('s3:GetObject s3:DeleteObject', 'b/*'),
      deny('s3:GetObjectVersion s3:DeleteObjectVersion', 'c/*'),
    ],
    yes: ['DeleteObject c/k'],
    no: ['GetObjectVersion b/k', 'DeleteObjectVersion b/k', 'GetObject c/k', 'DeleteObjectVersion c/k'],
  },
  'matches a bucket as MinIO does': {
    policy: [allow('s3:ListBucket', 'a/* b c/ d* *-old e/k/* f?')],
    yes: ['a', 'b', 'c', 'dd', 'f'].map((bucket) => `ListBucket ${bucket}`),
    no: ['x-old', 'e', 'ff'].map((bucket) => `ListBucket ${bucket}`),
  },
  "keeps a bucket's pattern away from objects": {
    policy: [allow('s3:ListBucket s3:GetObject', '*-old/*'), allow('s3:GetObject', 'b/dir')],
    yes: ['ListBucket b-old', 'GetObject b-old/k', 'GetObject b/dir/'],
    no: ['GetObject b/k-old'],
  },
  'translates NotResource': {
    policy: [all, { Effect: 'Deny', Action: ['s3:*'], NotResource: arns('b/*') }],
    yes: ['ListBucket b', 'GetObject b/k'],
    no: ['ListBucket c', 'GetObject c/k', 'ListAllMyBuckets *'],
  },
  'replaces the variables that MinIO has, and no others': {
    policy: [
      allow(
        's3:GetObject',
        'a/${aws:userid}/* b/${ldap:username}/* c/${aws:PrincipalAccount}/* d/${jwt:email}/*',
      ),
    ],
    yes: [
      'GetObject a/ann/k',
      'GetObject b/ann/k',
      'GetObject c/${aws:PrincipalAccount}/k',
      'GetObject d/x/k jwt:email=x',
    ],
    no: ['GetObject a/KEY/k', 'GetObject c/1/k', 'GetObject d//k'],
    note: /jwt:email in context_claims/,
  },
  'leaves out an Allow with an unknown condition': {
    policy: [allow('s3:GetObject', '*', { StringNotEquals: { 'aws:groups': ['guests'] } })],
    yes: [],
    no: ['GetObject b/k'],
    note: /is left out.*aws:groups/,
  },
  'widens a Deny with an unknown condition': {
    policy: [all, deny('s3:PutObject', 'b/*', { StringEquals: { 'aws:principaltype': ['AssumedRole'] } })],
    yes: ['PutObject c/k'],
    no: ['PutObject b/k'],
    note: /denies in more cases.*aws:principaltype/,
  },
  'takes a missing version ID or referer as empty': {
    policy: [
      all,
      deny('s3:DeleteObject', '*', { StringNotEquals: { 's3:versionid': [''] } }),
      deny('s3:GetObject', '*', { StringLike: { 'aws:Referer': ['*'] } }),
      deny('s3:PutObject', '*', { Null: { 'aws:Referer': [false] } }),
    ],
    yes: ['DeleteObject b/k'],
    no: ['DeleteObjectVersion b/k s3:versionid=1', 'GetObject b/k', 'PutObject b/k'],
  },
  'negates as MinIO does': {
    policy: [
      allow('s3:ListBucket', 'b', { NumericNotEquals: { 's3:max-keys': [5] } }),
      allow('s3:PutObject', '*', { 'ForAnyValue:StringNotEquals': { 's3:RequestObjectTagKeys': ['a'] } }),
    ],
    yes: ['ListBucket b s3:max-keys=4', 'PutObject b/k', 'PutObject b/k s3:requestobjecttagkeys=b'],
    no: ['ListBucket b', 'PutObject b/k s3:requestobjecttagkeys=a,b'],
  },
  'gives only presigned URLs an age': {
    policy: [allow('s3:GetObject', '*', { NumericLessThan: { 's3:signatureAge': [9] } })],
    yes: ['GetObject b/k s3:signatureage=1 s3:authtype=REST-QUERY-STRING'],
    no: ['GetObject b/k s3:signatureage=1 s3:authtype=REST-HEADER'],
  },
  "sees an object's tags only where MinIO does": {
    policy: [allow('s3:*', 'b/*', { StringEquals: { 's3:ExistingObjectTag/a': ['b'] } })],
    yes: ['GetObject b/k s3:existingobjecttag/a=b', 'PutObjectTagging b/k s3:requestobjecttag/a=b'],
    no: ['DeleteObject b/k s3:existingobjecttag/a=b', 'PutObjectTagging b/k s3:existingobjecttag/a=b'],
  },
};

describe('translatePolicy', () => {
  it.each(Object.entries(cases))('%s', (_, { policy, yes, no, note }) => {
    const translation = translate(policy);
    expect([...yes, ...no].filter((request) => isAllowed(translation, request))).toEqual(yes);
    expect(translation.notes.join('\n')).toMatch(note ?? /^$/);
  });

  it('denies everything in place of a policy whose Deny would get lost', () => {
    const refused = (Statement: object[]): string | undefined =>
      translatePolicy({ Statement }, { hasOwnUsers: true, problemOf: () => 'too long' }).document;
    expect(refused([all, deny('s3:GetObject', 'b/*')])).toBe(denyAll);
    expect(refused([all])).toBeUndefined();
    expect(translate([{ ...all, Unless: 1 }]).document).toBe(denyAll);
  });

  it('gives one text for each order of the lists, and stays short for many buckets', () => {
    expect(translate([allow('s3:Get* s3:PutObject', 'a/* b/*')])).toEqual(
      translate([allow('s3:PutObject s3:Get*', 'b/* a/*')]),
    );
    const many = Array.from({ length: 30 }, (_, i) => allow('s3:*', `bucket-${i}/*`));
    expect(translate(many).document?.length).toBeLessThan(6144);
  });
});

it('lets a Deny on aws:userid bind all keys of the user', () => {
  const { document } = translate([deny('s3:GetObject', 'a/*', { StringEquals: { 'aws:userid': 'mia' } })]);
  expect(document).toContain('"Condition":{"StringEquals":{"aws:username":["mia"]}}');
});
