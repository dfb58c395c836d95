/** The action that MinIO checks for a request, by the action that s3d checks for it. */
import { wildcardMatcher } from '../../auth/policy/grants.ts';

/** The resource that MinIO checks. `objectsOfBucket`: it checks the bucket where s3d checks the object. */
export type Level = 'service' | 'bucket' | 'object' | 'objectsOfBucket';

interface Row {
  readonly action: string;
  readonly level: Level;
  /** MinIO's actions. A Deny of any of them denies the action. */
  readonly theirs: readonly string[];
  /** Whether an Allow needs the first of them, any, or all. */
  readonly needs: 'first' | 'any' | 'all';
}

function rows(level: Level, actions: string, from: { theirs?: string; needs?: Row['needs'] } = {}): Row[] {
  const named = (names: string): string[] => names.split(' ').map((name) => `s3:${name}`);
  return named(actions).map((action) => ({
    action,
    level,
    theirs: from.theirs === undefined ? [action] : named(from.theirs),
    needs: from.needs ?? 'first',
  }));
}

/**
 * Actions that are missing here are never granted: those that set ACLs, websites, access logs, object ownership and the
 * public access block. With them, a user could share data in ways that MinIO doesn't have.
 */
const table: readonly Row[] = [
  rows('service', 'ListAllMyBuckets'),
  rows('bucket', 'ListBucket ListBucketMultipartUploads GetBucketLocation CreateBucket DeleteBucket'),
  rows('bucket', 'ListBucketVersions', { theirs: 'ListBucketVersions ListBucket', needs: 'any' }),
  rows('bucket', 'GetBucketPolicy PutBucketPolicy DeleteBucketPolicy GetBucketPolicyStatus'),
  rows('bucket', 'GetBucketTagging PutBucketTagging GetBucketVersioning PutBucketVersioning'),
  rows('bucket', 'GetBucketNotification PutBucketNotification'),
  rows('bucket', 'GetReplicationConfiguration PutReplicationConfiguration'),
  rows('bucket', 'GetLifecycleConfiguration PutLifecycleConfiguration'),
  rows('bucket', 'GetEncryptionConfiguration PutEncryptionConfiguration'),
  rows('bucket', 'GetBucketObjectLockConfiguration PutBucketObjectLockConfiguration'),
  rows('bucket', 'GetBucketCORS', { theirs: 'GetBucketCors' }),
  rows('bucket', 'PutBucketCORS', { theirs: 'PutBucketCors DeleteBucketCors', needs: 'all' }),
  rows('bucket', 'GetBucketAcl GetBucketWebsite GetBucketLogging', { theirs: 'GetBucketPolicy' }),
  rows('bucket', 'GetBucketRequestPayment GetAccelerateConfiguration', { theirs: 'GetBucketPolicy' }),
  rows('objectsOfBucket', 'GetObjectAcl GetObjectVersionAcl', { theirs: 'GetBucketPolicy' }),
  rows('object', 'GetObject GetObjectVersion', { theirs: 'GetObject' }),
  rows('object', 'GetObjectAttributes PutObject DeleteObject RestoreObject'),
  rows('object', 'GetObjectVersionAttributes', {
    theirs: 'GetObjectVersionAttributes GetObjectVersion',
    needs: 'all',
  }),
  rows('object', 'DeleteObjectVersion', { theirs: 'DeleteObject DeleteObjectVersion' }),
  rows('object', 'GetObjectTagging GetObjectVersionTagging', { theirs: 'GetObjectTagging' }),
  rows('object', 'PutObjectTagging PutObjectVersionTagging', { theirs: 'PutObjectTagging' }),
  rows('object', 'DeleteObjectTagging DeleteObjectVersionTagging', { theirs: 'DeleteObjectTagging' }),
  rows('object', 'AbortMultipartUpload ListMultipartUploadParts BypassGovernanceRetention'),
  rows('object', 'GetObjectRetention PutObjectRetention GetObjectLegalHold PutObjectLegalHold'),
  rows('object', 'ReplicateObject ReplicateDelete ReplicateTags'),
].flat();

/** Returns whether a list of MinIO's actions covers an action. Unlike in AWS, case matters. */
export function actionMatcher(patterns: readonly string[]): (action: string) => boolean {
  const matchers = patterns.map((pattern) => wildcardMatcher(pattern));
  const hasVersions = patterns.includes('s3:GetObjectVersion');
  return (action) =>
    (hasVersions && action === 's3:GetObject') || matchers.some((matches) => matches(action));
}

/** Returns the actions of s3d that a statement must name, if it `covers` these actions in MinIO. */
export function ourActions(
  covers: (action: string) => boolean,
  isDeny: boolean,
): { readonly actions: readonly Pick<Row, 'action' | 'level'>[]; readonly isAll: boolean } {
  const actions = table.filter(({ theirs, needs }) => {
    if (isDeny || needs === 'any') return theirs.some(covers);
    return (needs === 'all' ? theirs : theirs.slice(0, 1)).every(covers);
  });
  return { actions, isAll: actions.length === table.length };
}
