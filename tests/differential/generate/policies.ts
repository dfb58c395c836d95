/** Policies, and the headers that their conditions test. */
import type { Fields, World } from '../step.ts';
import { some } from './draw.ts';

const words = (...lines: string[]): string[] => lines.join(' ').split(' ');

const objectActions = words(
  'GetObject GetObject GetObject GetObject PutObject PutObject PutObject DeleteObject DeleteObject',
  'GetObjectVersion DeleteObjectVersion GetObjectAttributes GetObjectVersionAttributes AbortMultipartUpload',
  'ListMultipartUploadParts GetObjectTagging PutObjectTagging DeleteObjectTagging GetObjectVersionTagging',
  'PutObjectVersionTagging DeleteObjectVersionTagging GetObjectRetention PutObjectRetention',
  'GetObjectLegalHold PutObjectLegalHold BypassGovernanceRetention',
);
const bucketActions = words(
  'ListBucket ListBucket ListBucket ListBucketVersions ListBucketMultipartUploads GetBucketLocation HeadBucket',
  'ListAllMyBuckets CreateBucket DeleteBucket ForceDeleteBucket GetBucketPolicy PutBucketPolicy',
  'DeleteBucketPolicy GetBucketPolicyStatus GetBucketVersioning PutBucketVersioning GetBucketTagging',
  'PutBucketTagging GetLifecycleConfiguration PutLifecycleConfiguration ListenBucketNotification',
);
const wildcards = words('* * * * * * Get* Put* List* Delete* *Object *Object* GetObject* *Tagging');
const paths = words(
  '* * * * * * public/* private/* p*/* *.txt ?????* home/${aws:username}/* home/${aws:userid}*',
);

const onTexts = words(
  'StringEquals StringNotEquals StringLike StringNotLike StringEqualsIgnoreCase Null',
  'ForAllValues:StringEquals ForAnyValue:StringLike ForAllValues:StringNotEquals ForAnyValue:StringNotEquals',
);
const onNumbers = words('NumericLessThanEquals NumericNotEquals NumericGreaterThanIfExists');

/** Each key with its operators, its values, and the actions that have it, unless all do. */
const keys: readonly (readonly [string, string[], string[], string?])[] = [
  ['aws:SourceIp', ['IpAddress', 'NotIpAddress'], ['127.0.0.0/8', '10.0.0.0/8']],
  ['aws:SourceIp', ['IpAddress', 'NotIpAddress'], ['127.0.0.1', '203.0.113.0/24', '2001:db8::/32']],
  ['aws:SecureTransport', ['Bool'], ['false', 'true']],
  ['aws:CurrentTime', ['DateLessThan', 'DateGreaterThan'], ['2020-01-01T00:00:00Z', '2099-01-01T00:00:00Z']],
  ['aws:Referer', onTexts, ['https://app.example/*', 'https://other.example/', '']],
  ['aws:username', onTexts, ['*user0', '${aws:userid}', '*']],
  ['aws:principaltype', onTexts, ['User', 'AssumedRole', 'Account', 'Anonymous']],
  ['aws:groups', onTexts, ['*-group']],
  ['s3:authType', onTexts, ['REST-HEADER', 'REST-QUERY-STRING', 'POST']],
  ['s3:signatureversion', onTexts, ['AWS4-HMAC-SHA256', 'AWS']],
  [
    's3:prefix',
    onTexts,
    ['public/*', 'public/', '', 'home/${aws:username}/*'],
    'ListBucket ListBucketVersions',
  ],
  ['s3:delimiter', onTexts, ['/'], 'ListBucket'],
  ['s3:max-keys', onNumbers, ['2', '1000'], 'ListBucket'],
  ['s3:versionid', onTexts, ['null', '', '?*'], 'GetObject DeleteObject DeleteObjectVersion'],
  ['s3:ExistingObjectTag/keep', onTexts, ['yes', 'no'], 'GetObject *ObjectTagging'],
  ['s3:ExistingObjectTag/Keep', onTexts, ['yes'], 'GetObject'],
  ['s3:RequestObjectTag/keep', onTexts, ['yes', 'no'], 'PutObject PutObjectTagging'],
  ['s3:RequestObjectTagKeys', onTexts, ['keep', 'team'], 'PutObject PutObjectTagging'],
  ['s3:x-amz-storage-class', onTexts, ['STANDARD', 'REDUCED_REDUNDANCY'], 'PutObject'],
  ['s3:x-amz-metadata-directive', onTexts, ['COPY', 'REPLACE'], 'PutObject'],
  ['s3:x-amz-copy-source', ['Null'], [''], 'PutObject'],
  ['s3:object-lock-mode', onTexts, ['GOVERNANCE'], 'PutObject PutObjectRetention'],
];

/** Fields that MinIO refuses, or accepts although AWS doesn't. */
const oddities: readonly object[] = [
  { Principal: '*' },
  { Principal: { AWS: ['arn:aws:iam::123456789012:user/ann', 'e*'] } },
  { Principal: { CanonicalUser: 'ann' } },
  { Sid: 'the same, with blanks' },
  { Effect: undefined, effect: 'Allow' },
  { Effect: 'allow' },
  { Action: 's3:GetObject' },
  { Action: ['s3:getobject'] },
  { Action: ['s3:PutObjectAcl'] },
  { Action: ['s3:GetObject', 'admin:ServerInfo'] },
  { Resource: undefined },
  { Resource: 'arn:aws:s3:::another/*' },
  { Resource: ['bucket/*'] },
  { Condition: {} },
  { Condition: { StringEquals: { 's3:prefix': 'public/' } } },
  { Condition: { StringEquals: { 's3:x-amz-acl': 'private' } } },
  { Condition: { StringLikeIfExists: { 'aws:Referer': '*' } } },
  { Condition: { Bool: { 'aws:SecureTransport': false } } },
];

function condition({ random }: World): object {
  const [key, operators, all, actions] = random.pick(keys);
  const operator = random.pick(operators);
  const draw = (): string => random.pick(operator === 'Null' ? ['true', 'false'] : all);
  const values = /String|Ip/.test(operator) ? [...new Set([draw(), draw()])] : [draw()];
  return {
    Condition: { [operator]: { [key]: values } },
    ...(actions !== undefined && { Action: [`s3:${random.pick([...words(actions), '*'])}`] }),
  };
}

function statement(world: World, { bucket, isFirst }: { bucket: string; isFirst: boolean }): object {
  const { random } = world;
  const path = random.chance(0.05) ? random.pick(world.keys) : random.pick(paths);
  const both = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/${path}`];
  const actions = random.chance(isFirst ? 0.6 : 0.25)
    ? [random.pick(wildcards)]
    : Array.from({ length: 1 + random.below(8) }, () =>
        random.pick(random.chance(0.65) ? objectActions : bucketActions),
      );
  return {
    Effect: isFirst || random.chance(0.5) ? 'Allow' : 'Deny',
    Action: [...new Set(actions)].map((name) => `s3:${name}`),
    Resource: random.chance(0.7) ? both : [random.pick(both)],
    ...(random.chance(0.3) && condition(world)),
    ...(random.chance(0.06) && random.pick(oddities)),
  };
}

function policy({ random }: World, draw: (isFirst: boolean) => object): string {
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: Array.from({ length: 1 + random.below(3) }, (_, at) => draw(at === 0)),
  });
}

/** Returns a policy for a user, a group, a service account or a session. It allows nothing in other episodes' buckets. */
export function drawIdentityPolicy(world: World): string {
  const { random, name } = world;
  return policy(world, (isFirst) => {
    const drawn: { Effect?: unknown; Resource?: unknown } = statement(world, {
      bucket: name + random.pick(['*', '*', '*', 'a', 'b', '?']),
      isFirst,
    });
    const isNegated = drawn.Effect === 'Deny' && random.chance(0.2);
    return isNegated ? { ...drawn, Resource: undefined, NotResource: drawn.Resource } : drawn;
  });
}

export function drawBucketPolicy(world: World, bucket: string): string {
  return policy(world, (isFirst) => ({
    Principal: { AWS: ['*'] },
    ...statement(world, { bucket: world.random.chance(0.1) ? `${bucket}*` : bucket, isFirst }),
  }));
}

export function drawConditionHeaders(world: World): Fields {
  return some(world, 0.06, {
    'x-forwarded-for': ['203.0.113.9', '10.1.2.3', '203.0.113.9, 10.1.2.3', '10.1.2.3,127.0.0.1', 'unknown'],
    'x-real-ip': ['203.0.113.9', '10.1.2.3:4711', '2001:db8::1'],
    forwarded: ['for=203.0.113.9', 'for="[2001:db8::1]:4711";proto=https', 'for=_hidden'],
    referer: ['https://app.example/page', 'https://other.example/'],
  });
}
