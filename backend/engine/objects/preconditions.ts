import type { DeleteObjectRequest, Preconditions, RenameObjectRequest } from '../../backend.ts';
import { refuse } from '../context.ts';

/** Fields of an object that conditional headers check. */
export interface ConditionedObject {
  readonly etag: string;
  readonly mtimeMs: number;
  /** See `VersionRow`. */
  readonly placedMs?: number;
  readonly replication?: string;
}

/**
 * Checks the conditions of GET and HEAD in the order of RFC 9110 section 13.2.2, as S3 does. If there is an ETag
 * condition, the time condition next to it is ignored.
 * @throws BackendError PreconditionFailed, NotModified
 */
export function checkReadPreconditions(
  conditions: Preconditions | undefined,
  object: ConditionedObject,
): void {
  const failed = failedReadCondition(conditions, object);
  if (failed === undefined) return;
  if (failed === 'If-None-Match' || failed === 'If-Modified-Since') {
    refuse('NotModified', 'Not Modified', {
      etag: object.etag,
      lastModified: new Date(object.mtimeMs).toUTCString(),
    });
  }
  refusePrecondition(failed);
}

/**
 * Checks the conditions on the source of a copy. All failures give 412, also those that give 304 for GET.
 * @throws BackendError PreconditionFailed
 */
export function checkSourcePreconditions(
  conditions: Preconditions | undefined,
  object: ConditionedObject,
): void {
  const failed = failedReadCondition(conditions, object);
  if (failed !== undefined) refusePrecondition(`x-amz-copy-source-${failed.toLowerCase()}`);
}

/**
 * Checks the conditions of PutObject, CopyObject and CompleteMultipartUpload on the version to be replaced. `current`
 * is undefined if there is none.
 * @throws BackendError PreconditionFailed; NoSuchKey for If-Match without an existing object
 */
export function checkWritePreconditions(
  conditions: Preconditions | undefined,
  current: ConditionedObject | undefined,
): void {
  if (conditions === undefined) return;
  const { ifMatch, ifNoneMatch } = conditions;
  if (ifMatch !== undefined) {
    if (current === undefined) refuse('NoSuchKey', 'The specified key does not exist.');
    if (!matches(ifMatch, current.etag)) refusePrecondition('If-Match');
  }
  if (ifNoneMatch !== undefined && current !== undefined && matches(ifNoneMatch, current.etag)) {
    refusePrecondition('If-None-Match');
  }
}

/**
 * Checks the conditions of DeleteObject. `current` is undefined if there is nothing to delete. Then `If-Match` fails, so
 * that a compare-and-delete that came too late doesn't look successful. As in S3, conditions on size and time hold.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-deletes.html
 * @throws BackendError PreconditionFailed; NoSuchKey for If-Match without an existing object
 */
export function checkDeletePreconditions(
  conditions: DeleteObjectRequest['preconditions'],
  current: (ConditionedObject & { readonly sizeBytes: number }) | undefined,
): void {
  if (conditions === undefined) return;
  if (current === undefined) {
    if (conditions.ifMatch !== undefined) refuse('NoSuchKey', 'The specified key does not exist.');
    return;
  }
  if (conditions.ifMatch !== undefined && !matches(conditions.ifMatch, current.etag))
    refusePrecondition('If-Match');
  if (conditions.sizeBytes !== undefined && conditions.sizeBytes !== current.sizeBytes) {
    refusePrecondition('x-amz-if-match-size');
  }
  if (
    conditions.lastModifiedMs !== undefined &&
    wholeSeconds(conditions.lastModifiedMs) !== wholeSeconds(current.mtimeMs)
  ) {
    refusePrecondition('x-amz-if-match-last-modified-time');
  }
}

/**
 * Checks the conditions of RenameObject on both keys. All must hold. Only `If-Match` and `If-Modified-Since` need the
 * target to exist.
 * @throws BackendError PreconditionFailed
 */
export function checkRenamePreconditions(
  request: Pick<RenameObjectRequest, 'preconditions' | 'source'>,
  { source, target }: { readonly source: ConditionedObject; readonly target: ConditionedObject | undefined },
): void {
  const ofSource = failedReadCondition({ ...request.source.preconditions, mustAllHold: true }, source);
  if (ofSource !== undefined) refusePrecondition(`x-amz-rename-source-${ofSource.toLowerCase()}`);
  const { preconditions = {} } = request;
  if (target === undefined && preconditions.ifMatch !== undefined) refusePrecondition('If-Match');
  if (target === undefined && preconditions.ifModifiedSinceMs !== undefined)
    refusePrecondition('If-Modified-Since');
  const ofTarget = target && failedReadCondition({ ...preconditions, mustAllHold: true }, target);
  if (ofTarget !== undefined) refusePrecondition(ofTarget);
}

type ReadCondition = 'If-Match' | 'If-Unmodified-Since' | 'If-None-Match' | 'If-Modified-Since';

function failedReadCondition(
  conditions: Preconditions | undefined,
  object: ConditionedObject,
): ReadCondition | undefined {
  if (conditions === undefined) return undefined;
  const { ifMatch, ifNoneMatch, ifModifiedSinceMs, ifUnmodifiedSinceMs } = conditions;
  const timeCounts = (etags: unknown): boolean => etags === undefined || conditions.mustAllHold === true;
  if (ifMatch !== undefined && !matches(ifMatch, object.etag)) return 'If-Match';
  if (timeCounts(ifMatch) && isModifiedSince(object, ifUnmodifiedSinceMs ?? Infinity))
    return 'If-Unmodified-Since';
  if (ifNoneMatch !== undefined && matches(ifNoneMatch, object.etag)) return 'If-None-Match';
  if (timeCounts(ifNoneMatch) && !isModifiedSince(object, ifModifiedSinceMs ?? -Infinity))
    return 'If-Modified-Since';
  return undefined;
}

/** A rename or an undo can give a key an older time. A client with a date in between has cached another object. */
function isModifiedSince(
  { mtimeMs, placedMs = mtimeMs, replication }: ConditionedObject,
  sinceMs: number,
): boolean {
  const modifiedMs = wholeSeconds(mtimeMs);
  if (modifiedMs >= sinceMs) return modifiedMs > sinceMs;
  return replication !== 'REPLICA' && wholeSeconds(placedMs) >= sinceMs;
}

function matches(etags: readonly string[], etag: string): boolean {
  return etags.some((wanted) => wanted === '*' || wanted === etag);
}

/** Rounds down to seconds, because HTTP dates have no fractions. */
function wholeSeconds(ms: number): number {
  return Math.floor(ms / 1000) * 1000;
}

function refusePrecondition(condition: string): never {
  return refuse('PreconditionFailed', 'At least one of the pre-conditions you specified did not hold', {
    Condition: condition,
  });
}
