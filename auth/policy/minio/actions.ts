/** The action that MinIO checks for a request, by the action that s3d checks for it. */
import { wildcardMatcher } from '../grants.ts';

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
 *
 * A stored translation counts as unedited only if it can be made again, so these rows must not change.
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

const listening = [rows('service', 'ListenNotification'), rows('bucket', 'ListenBucketNotification')].flat();
/** Actions that AWS lacks. */
const onlyTheirs = [listening, rows('bucket', 'ForceDeleteBucket'), rows('object', 'PutObjectFanOut')].flat();
const allRows = [...table, ...onlyTheirs];

/** MinIO's actions of S3 that no request needs here. */
const idle = [
  rows('bucket', 'HeadBucket'),
  rows('object', 'ResetBucketReplicationState GetObjectVersionForReplication'),
  rows('object', 'GetObjectVersionTagging PutObjectVersionTagging DeleteObjectVersionTagging'),
].flat();

export const theirActions: readonly string[] = [
  ...new Set([...allRows, ...idle].flatMap(({ theirs }) => theirs)),
];

function isAmong(some: readonly Row[]): (action: string) => boolean {
  const names = new Set(some.map(({ action }) => action.toLowerCase()));
  return (action) => names.has(action.toLowerCase());
}

export const isOnlyTheirs = isAmong(onlyTheirs);
/** Returns whether one of MinIO's actions decides an action of s3d. */
export const isTranslated = isAmong(allRows);
export const isOnObjects = isAmong([...allRows, ...idle].filter(({ level }) => level === 'object'));

/** Returns patterns for MinIO's actions that a pattern matches if case is ignored, or undefined if there are none. */
export function theirSpelling(pattern: string): string[] | undefined {
  const matches = wildcardMatcher(pattern.toLowerCase());
  const found = theirActions.filter((action) => matches(action.toLowerCase()));
  if (found.length === 0) return undefined;
  return found.every(wildcardMatcher(pattern)) ? [pattern] : found;
}

/** Returns whether a list of MinIO's actions covers an action. Unlike in AWS, case matters. */
export function actionMatcher(patterns: readonly string[]): (action: string) => boolean {
  const matchers = [...new Set(patterns)].map((pattern) => wildcardMatcher(pattern));
  const hasVersions = patterns.includes('s3:GetObjectVersion');
  return (action) =>
    (hasVersions && action === 's3:GetObject') || matchers.some((matches) => matches(action));
}

/** Returns the actions of s3d that a statement must name, if it `covers` these actions in MinIO. */
export function ourActions(
  covers: (action: string) => boolean,
  use: {
    readonly isDeny: boolean;
    readonly isInForce?: boolean;
    readonly keepsOriginal?: boolean;
    readonly isOfBucket?: boolean;
  },
): { readonly actions: readonly Pick<Row, 'action' | 'level'>[]; readonly isAll: boolean } {
  const { isDeny, isInForce = false, keepsOriginal = false, isOfBucket = false } = use;
  // In the dialect `aws`, a watch needs the right to list, so a Deny of that is enough.
  const deniesWatch = isDeny && !keepsOriginal && !isOfBucket && !covers('s3:ListBucket');
  const candidates = isInForce ? allRows : [...table, ...(deniesWatch ? listening : [])];
  const actions = candidates.filter(({ theirs, needs }) => {
    // In force, the decision tries the second action, because all of a caller's limits must allow the same one.
    if (isDeny || (needs === 'any' && !isInForce)) return theirs.some(covers);
    return (needs === 'all' ? theirs : theirs.slice(0, 1)).every(covers);
  });
  return { actions, isAll: actions.length === candidates.length };
}
