/** Policies, and the headers that their conditions test. */
import type { Fields, World } from '../step.ts';
import { some } from './draw.ts';

const objectActions = [
  ...['GetObject', 'GetObject', 'GetObject', 'PutObject', 'PutObject', 'DeleteObject', 'DeleteObject'],
  ...[
    'GetObjectVersion',
    'DeleteObjectVersion',
    'GetObjectAttributes',
    'AbortMultipartUpload',
    'ListMultipartUploadParts',
  ],
  ...[
    'GetObjectTagging',
    'PutObjectTagging',
    'DeleteObjectTagging',
    'GetObjectVersionTagging',
    'PutObjectVersionTagging',
  ],
  ...[
    'GetObjectRetention',
    'PutObjectRetention',
    'GetObjectLegalHold',
    'PutObjectLegalHold',
    'BypassGovernanceRetention',
  ],
];
const bucketActions = [
  ...[
    'ListBucket',
    'ListBucket',
    'ListBucket',
    'ListBucketVersions',
    'ListBucketMultipartUploads',
    'GetBucketLocation',
  ],
  ...[
    'ListAllMyBuckets',
    'CreateBucket',
    'DeleteBucket',
    'GetBucketPolicy',
    'PutBucketPolicy',
    'DeleteBucketPolicy',
  ],
  ...[
    'GetBucketVersioning',
    'PutBucketVersioning',
    'GetBucketTagging',
    'PutBucketTagging',
    'GetLifecycleConfiguration',
  ],
];
const conditions = [
  { IpAddress: { 'aws:SourceIp': ['127.0.0.0/8', '10.0.0.0/8'] } },
  { NotIpAddress: { 'aws:SourceIp': ['127.0.0.0/8', '10.0.0.0/8'] } },
  { Bool: { 'aws:SecureTransport': ['false'] } },
  { StringLike: { 'aws:Referer': ['https://app.example/*'] } },
];
const conditionsOfActions = {
  ListBucket: { StringLike: { 's3:prefix': ['public/*'] } },
  GetObject: { StringEquals: { 's3:ExistingObjectTag/keep': ['yes'] } },
  PutObject: { StringEquals: { 's3:RequestObjectTag/keep': ['yes'] } },
};

function statement({ random }: World, { bucket, isFirst }: { bucket: string; isFirst: boolean }): object {
  const path = random.pick(['*', '*', '*', '*', 'public/*', 'private/*', '*.txt', 'home/${aws:username}/*']);
  const base = {
    Effect: isFirst || random.chance(0.55) ? 'Allow' : 'Deny',
    Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/${path}`],
  };
  if (random.chance(0.1)) {
    const [action, Condition] = random.pick(Object.entries(conditionsOfActions));
    return { ...base, Action: [`s3:${action}`], Condition };
  }
  const actions = random.chance(isFirst ? 0.45 : 0.1)
    ? [random.pick(['*', '*', '*', 'Get*'])]
    : Array.from({ length: 1 + random.below(8) }, () =>
        random.pick(random.chance(0.65) ? objectActions : bucketActions),
      );
  return {
    ...base,
    Action: [...new Set(actions)].map((name) => `s3:${name}`),
    ...(random.chance(0.15) && { Condition: random.pick(conditions) }),
  };
}

function policy({ random }: World, draw: (isFirst: boolean) => object): string {
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: Array.from({ length: 1 + random.below(3) }, (_, at) => draw(at === 0)),
  });
}

/** Returns a policy for a user, a group, a service account or a session. */
export function drawIdentityPolicy(world: World): string {
  return policy(world, (isFirst) =>
    statement(world, { bucket: world.name + world.random.pick(['*', '*', 'a', 'b']), isFirst }),
  );
}

export function drawBucketPolicy(world: World, bucket: string): string {
  return policy(world, (isFirst) => ({
    Principal: { AWS: ['*'] },
    ...statement(world, { bucket, isFirst }),
  }));
}

export function drawConditionHeaders(world: World): Fields {
  return some(world, 0.06, {
    'x-forwarded-for': ['203.0.113.9', '10.1.2.3', '203.0.113.9, 10.1.2.3'],
    'x-real-ip': ['203.0.113.9', '10.1.2.3'],
    forwarded: ['for=203.0.113.9'],
    referer: ['https://app.example/page', 'https://other.example/'],
  });
}
