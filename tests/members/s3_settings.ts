import { alice } from '../../s3/testing/harness.ts';
import type { Fields } from './survey.ts';

const enabled = { Status: 'Enabled' };
const Tag = { Key: 'a', Value: '1' };
const Tags = [Tag, { Key: 'b', Value: '2' }];
const day = new Date('2140-01-01');
const sizes = { ObjectSizeGreaterThan: 1, ObjectSizeLessThan: 9 };
const noncurrent = { NoncurrentDays: 9, NewerNoncurrentVersions: 2 };
const Expiration = { Days: 9 };
const owner = { ID: alice.accountId, DisplayName: alice.displayName };
const acl = {
  Owner: owner,
  Grants: [
    {
      Grantee: { Type: 'Group', URI: 'http://acs.amazonaws.com/groups/s3/LogDelivery' },
      Permission: 'WRITE',
    },
    { Grantee: { Type: 'CanonicalUser', ...owner }, Permission: 'FULL_CONTROL' },
  ],
};
const Destination = { Bucket: 'arn:aws:s3:::other' };
const newer = { Priority: 1, DeleteMarkerReplication: { Status: 'Disabled' } };
const host = { HostName: 'example.test', Protocol: 'https' };

function notification(kind: string, service: string): Fields {
  const Filter = { Key: { FilterRules: [{ Name: 'prefix', Value: kind }] } };
  const rule = { Id: kind, Events: ['s3:ObjectCreated:*'], Filter };
  return { [`${kind}Configurations`]: [{ ...rule, [`${kind}Arn`]: `arn:s3d:${service}::hook:webhook` }] };
}

/** Documents that must read back as they were written: the name after `Put` and `Get`, the member, and its values. */
export const settings: readonly (readonly [string, string, ...unknown[]])[] = [
  ['BucketAcl', 'AccessControlPolicy', acl],
  ['ObjectAcl', 'AccessControlPolicy', acl],
  ['BucketTagging', 'Tagging', { TagSet: Tags }],
  ['ObjectTagging', 'Tagging', { TagSet: Tags }],
  ['ObjectLegalHold', 'LegalHold', { Status: 'ON' }],
  ['ObjectRetention', 'Retention', { Mode: 'GOVERNANCE', RetainUntilDate: day }],
  ['BucketVersioning', 'VersioningConfiguration', { ...enabled, MFADelete: 'Disabled' }],
  ['BucketRequestPayment', 'RequestPaymentConfiguration', { Payer: 'BucketOwner' }],
  ['BucketOwnershipControls', 'OwnershipControls', { Rules: [{ ObjectOwnership: 'BucketOwnerPreferred' }] }],
  [
    'BucketPolicy',
    'Policy',
    '{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::data/x"}]}',
  ],
  [
    'PublicAccessBlock',
    'PublicAccessBlockConfiguration',
    { BlockPublicAcls: true, IgnorePublicAcls: true, BlockPublicPolicy: true, RestrictPublicBuckets: true },
  ],
  [
    'ObjectLockConfiguration',
    'ObjectLockConfiguration',
    ...[{ Days: 1 }, { Years: 1 }].map((period) => ({
      ObjectLockEnabled: 'Enabled',
      Rule: { DefaultRetention: { Mode: 'GOVERNANCE', ...period } },
    })),
  ],
  [
    'BucketCors',
    'CORSConfiguration',
    {
      CORSRules: [
        {
          ID: 'a',
          AllowedMethods: ['GET'],
          AllowedOrigins: ['*'],
          AllowedHeaders: ['a'],
          ExposeHeaders: ['b'],
          MaxAgeSeconds: 1,
        },
      ],
    },
  ],
  [
    'BucketEncryption',
    'ServerSideEncryptionConfiguration',
    ...['SSE-C', 'NONE'].map((type) => ({
      Rules: [
        {
          ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'main' },
          BucketKeyEnabled: true,
          BlockedEncryptionTypes: { EncryptionType: [type] },
        },
      ],
    })),
  ],
  [
    'BucketLogging',
    'BucketLoggingStatus',
    ...[{ SimplePrefix: {} }, { PartitionedPrefix: { PartitionDateSource: 'EventTime' } }].map((format) => ({
      LoggingEnabled: { TargetBucket: 'data', TargetPrefix: 'log/', TargetObjectKeyFormat: format },
    })),
  ],
  [
    'BucketNotificationConfiguration',
    'NotificationConfiguration',
    notification('Topic', 'sns'),
    notification('Queue', 'sqs'),
    notification('LambdaFunction', 'lambda'),
  ],
  [
    'BucketWebsite',
    'WebsiteConfiguration',
    { RedirectAllRequestsTo: host },
    {
      IndexDocument: { Suffix: 'index' },
      ErrorDocument: { Key: 'error' },
      RoutingRules: [
        { Condition: { KeyPrefixEquals: 'a' }, Redirect: { ...host, ReplaceKeyPrefixWith: 'b' } },
        {
          Condition: { HttpErrorCodeReturnedEquals: '404' },
          Redirect: { HttpRedirectCode: '302', ReplaceKeyWith: 'b' },
        },
      ],
    },
  ],
  [
    'BucketLifecycleConfiguration',
    'LifecycleConfiguration',
    ...[
      { Prefix: 'a', AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } },
      { Filter: { Prefix: 'a' }, Expiration: { ExpiredObjectDeleteMarker: true } },
      { Filter: { Tag }, Expiration: { Date: day }, NoncurrentVersionExpiration: noncurrent },
      { Filter: { ObjectSizeGreaterThan: 1 }, Transitions: [{ Days: 1, StorageClass: 'COLD' }] },
      { Filter: { ObjectSizeLessThan: 9 }, Transitions: [{ Date: day, StorageClass: 'COLD' }] },
      { Filter: { Tag }, NoncurrentVersionTransitions: [{ ...noncurrent, StorageClass: 'COLD' }] },
      { Filter: { And: { Prefix: 'a', Tags, ...sizes } }, Expiration },
      { Filter: { Prefix: '' }, Expiration },
    ].map((rule) => ({ Rules: [{ ID: 'a', ...enabled, ...rule }] })),
  ],
  [
    'BucketReplication',
    'ReplicationConfiguration',
    ...[
      { ...newer, Filter: { And: { Prefix: 'a', Tags } } },
      { ...newer, Filter: { Tag }, ExistingObjectReplication: enabled },
      {
        ...newer,
        Filter: { Prefix: 'a' },
        SourceSelectionCriteria: { SseKmsEncryptedObjects: enabled, ReplicaModifications: enabled },
        Destination: {
          ...Destination,
          StorageClass: 'STANDARD',
          EncryptionConfiguration: { ReplicaKmsKeyID: 'main' },
        },
      },
      {
        ...newer,
        Filter: { Tag },
        Destination: {
          ...Destination,
          Metrics: { Status: 'Disabled', EventThreshold: { Minutes: 15 } },
          ReplicationTime: { Status: 'Disabled', Time: { Minutes: 15 } },
        },
      },
      { Prefix: '' },
    ].map((rule) => ({
      Role: 'arn:s3d:remote:::far',
      Rules: [{ ID: 'a', ...enabled, Destination, ...rule }],
    })),
  ],
];
