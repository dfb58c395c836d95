import { wildcardMatcher } from './policy/grants.ts';
import { nearest } from '../base/text/nearest.ts';

/** Actions that the owner of the object controls. The owner of the bucket controls all others. */
const objectOwnerActions: ReadonlySet<string> = new Set([
  's3:GetObject',
  's3:GetObjectVersion',
  's3:GetObjectAttributes',
  's3:GetObjectVersionAttributes',
  's3:GetObjectAcl',
  's3:GetObjectVersionAcl',
  's3:PutObjectAcl',
  's3:PutObjectVersionAcl',
]);

/** Returns whether the action is controlled by the owner of the object instead of the owner of the bucket. */
export function belongsToObjectOwner(action: string): boolean {
  return objectOwnerActions.has(action);
}

/**
 * Actions on the bucket policy itself. Only the account that owns the bucket may use them, and a policy can never lock
 * out that account's root.
 */
export const policyActions: ReadonlySet<string> = new Set([
  's3:GetBucketPolicy',
  's3:PutBucketPolicy',
  's3:DeleteBucketPolicy',
]);

/** Actions that list a bucket. Only they have the condition keys `s3:prefix`, `s3:delimiter` and `s3:max-keys`. */
export const listingActions: ReadonlySet<string> = new Set([
  's3:ListBucket',
  's3:ListBucketVersions',
  's3:ListBucketMultipartUploads',
]);

/**
 * Actions on buckets that a bucket policy may name. Their resource is the bucket.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
 */
const bucketActions: readonly string[] = namesIn([
  'CreateBucket DeleteBucket DeleteBucketPolicy DeleteBucketWebsite GetAccelerateConfiguration',
  'GetAnalyticsConfiguration GetBucketAcl GetBucketCORS GetBucketLocation GetBucketLogging',
  'GetBucketNotification GetBucketObjectLockConfiguration GetBucketOwnershipControls GetBucketPolicy',
  'GetBucketPolicyStatus GetBucketPublicAccessBlock GetBucketRequestPayment GetBucketTagging',
  'GetBucketVersioning GetBucketWebsite GetEncryptionConfiguration GetIntelligentTieringConfiguration',
  'GetInventoryConfiguration GetLifecycleConfiguration GetMetricsConfiguration GetReplicationConfiguration',
  'ListBucket ListBucketMultipartUploads ListBucketVersions PutAccelerateConfiguration',
  'PutAnalyticsConfiguration PutBucketAcl PutBucketCORS PutBucketLogging PutBucketNotification',
  'PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy PutBucketPublicAccessBlock',
  'PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite PutEncryptionConfiguration',
  'PutIntelligentTieringConfiguration PutInventoryConfiguration PutLifecycleConfiguration',
  'PutMetricsConfiguration PutReplicationConfiguration',
]);

/** Actions on objects that a bucket policy may name. Their resources are objects, such as `arn:aws:s3:::bucket/*`. */
const objectActions: readonly string[] = namesIn([
  'AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectTagging DeleteObjectVersion',
  'DeleteObjectVersionTagging GetObject GetObjectAcl GetObjectAttributes GetObjectLegalHold',
  'GetObjectRetention GetObjectTagging GetObjectTorrent GetObjectVersion GetObjectVersionAcl',
  'GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging',
  'GetObjectVersionTorrent InitiateReplication ListMultipartUploadParts ObjectOwnerOverrideToBucketOwner',
  'PutObject PutObjectAcl PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionAcl',
  'PutObjectVersionTagging ReplicateDelete ReplicateDeleteVersion ReplicateObject ReplicateTags',
  'RestoreObject',
]);

function namesIn(lines: readonly string[]): string[] {
  return lines.flatMap((names) => names.split(' ').map((name) => `s3:${name}`));
}

/** All actions that a bucket policy may name, in lower case. */
export const knownActions: ReadonlySet<string> = new Set(
  [...bucketActions, ...objectActions].map((name) => name.toLowerCase()),
);

/** The subset of `knownActions` whose resources are objects. */
export const knownObjectActions: ReadonlySet<string> = new Set(
  objectActions.map((name) => name.toLowerCase()),
);

/** All actions that the policy of an access key may name. */
export const keyActions: readonly string[] = [
  ...bucketActions,
  ...objectActions,
  's3:ListAllMyBuckets',
  's3:GetAccountPublicAccessBlock',
  's3:PutAccountPublicAccessBlock',
];

const lowerKeyActions: ReadonlySet<string> = new Set(keyActions.map((action) => action.toLowerCase()));

/** Returns whether a pattern in the policy of an access key stands for at least one action. */
export function isKeyAction(pattern: string): boolean {
  const wanted = pattern.toLowerCase();
  return /[*?]/.test(wanted)
    ? [...lowerKeyActions].some(wildcardMatcher(wanted))
    : lowerKeyActions.has(wanted);
}

/**
 * Checks an action in the policy of an access key. A misspelt one would grant nothing, and nobody would notice before a
 * request is refused.
 * @param pattern name of an action, which may contain wildcards
 * @returns what is wrong, with the most similar action; undefined if the pattern stands for at least one action
 */
export function unknownAction(pattern: string): string | undefined {
  if (isKeyAction(pattern)) return undefined;
  return `'${pattern}' is not an action of S3${actionAdvice(pattern, keyActions)}`;
}

/** Operations of S3's API that aren't named like the action that they need, by that action. */
const operations = {
  GetObject: 'HeadObject SelectObjectContent',
  PutObject: 'CompleteMultipartUpload CopyObject CreateMultipartUpload PostObject UploadPart UploadPartCopy',
  DeleteObject: 'DeleteObjects',
  ListAllMyBuckets: 'ListBuckets',
  ListBucket: 'HeadBucket ListObjects ListObjectsV2',
  ListBucketVersions: 'ListObjectVersions',
  ListBucketMultipartUploads: 'ListMultipartUploads',
  ListMultipartUploadParts: 'ListParts',
  PutBucketCORS: 'DeleteBucketCors',
  PutBucketTagging: 'DeleteBucketTagging',
  PutBucketOwnershipControls: 'DeleteBucketOwnershipControls',
  GetBucketNotification: 'GetBucketNotificationConfiguration',
  PutBucketNotification: 'PutBucketNotificationConfiguration',
  GetBucketObjectLockConfiguration: 'GetObjectLockConfiguration',
  PutBucketObjectLockConfiguration: 'PutObjectLockConfiguration',
  GetBucketPublicAccessBlock: 'GetPublicAccessBlock',
  PutBucketPublicAccessBlock: 'PutPublicAccessBlock DeletePublicAccessBlock',
  GetEncryptionConfiguration: 'GetBucketEncryption',
  PutEncryptionConfiguration: 'PutBucketEncryption DeleteBucketEncryption',
  GetLifecycleConfiguration: 'GetBucketLifecycle GetBucketLifecycleConfiguration',
  PutLifecycleConfiguration: 'PutBucketLifecycle PutBucketLifecycleConfiguration DeleteBucketLifecycle',
  GetReplicationConfiguration: 'GetBucketReplication',
  PutReplicationConfiguration: 'PutBucketReplication DeleteBucketReplication',
};

/** Returns the end of a message about an unknown action. It names the action that such an operation needs, or a similar one. */
export function actionAdvice(name: string, actions: readonly string[]): string {
  const [needed] =
    Object.entries(operations).find(([, names]) =>
      namesIn([names.toLowerCase()]).includes(name.toLowerCase()),
    ) ?? [];
  const meant = needed === undefined ? nearest(name, actions) : `s3:${needed}`;
  return meant === undefined ? '' : `; did you mean '${meant}'?`;
}
