import { given } from '../../../base/given.ts';
import type { DeletedVersion, DeleteObjectRequest, ObjectDeleted } from '../../backend.ts';
import { commit, type Proposal } from '../commit.ts';
import { commitMany } from '../commit_many.ts';
import { translateErrors } from '../translate_errors.ts';
import type { ObjectChange, ObjectEvent } from '../../object_changes.ts';
import { isPaired } from '../../replication_configuration.ts';
import { listedDamage } from '../content/damage_list.ts';
import { putReceipt } from '../rows/receipt_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { hasFormat, refuse, type EngineContext } from '../context.ts';
import { isPlainFolder, markDeleted, shownVersionId } from '../versions/current_version.ts';
import { removesCurrent, type VersionChange } from '../versions/version_change.ts';
import { requireTerms } from '../paired_buckets.ts';
import { checkKey } from '../object_keys.ts';
import {
  isDeletedVersion,
  outlives,
  putTombstone,
  queueDeletion,
  queueNotice,
} from '../versions/deleted_versions.ts';
import { checkIdentity } from '../versions/insert_version.ts';
import { checkRemovable, isLocked } from '../versions/object_lock.ts';
import { checkDeletePreconditions } from './preconditions.ts';
import { removeOnly, removeShared, removeVersion } from '../versions/remove_version.ts';
import { followExpiry, offerHead, offerVersion } from '../versions/site_removals.ts';
import { createdMs, isCover } from '../versions/withdrawn.ts';
import {
  headOf,
  readRow,
  readTarget,
  readVersionTarget,
  unchanged,
  type Target,
} from '../versions/targets.ts';
import { NULL_VERSION, versioningOf } from '../versions/versioning.ts';
import { isUnversioned, unversionedKeysOf } from '../../unversioned_keys.ts';
import { versionKey } from '../rows/row_keys.ts';
import { checkVersionId } from '../versions/version_ids.ts';

const nothing = { conditions: [], operations: [] };

/**
 * Deletes an object or a version. Without a version ID, removes the object or, in a versioned bucket, adds a delete
 * marker. With a version ID, removes that version permanently. Deleting a missing object succeeds, unless `If-Match`
 * says that there is one.
 */
export async function deleteObject(
  context: EngineContext,
  request: DeleteObjectRequest,
): Promise<ObjectDeleted> {
  const deleted = await commit(context, () => proposeDeletion(context, request));
  context.wakeGarbage();
  return deleted;
}

/** Does what `deleteObject` does for each request, in a few batches. */
export async function deleteObjects(
  context: EngineContext,
  requests: readonly DeleteObjectRequest[],
): Promise<PromiseSettledResult<ObjectDeleted>[]> {
  const outcomes = await commitMany(
    context,
    requests.map((request) => ({
      object: `${request.bucket}/${request.key}`,
      attempt: (current: EngineContext) => proposeDeletion(current, request),
    })),
  );
  context.wakeGarbage();
  return Promise.allSettled(
    outcomes.map((outcome) =>
      translateErrors(context, async () => {
        if (outcome.status === 'rejected') throw outcome.reason;
        return outcome.value;
      }),
    ),
  );
}

export function proposeDeletion(
  context: EngineContext,
  request: DeleteObjectRequest,
): Promise<Proposal<ObjectDeleted>> {
  checkKey(request.key);
  const { versionId, replicated } = request;
  if (replicated !== undefined) {
    const receipt = request.isFromSite === true ? putReceipt(replicated.receipt) : [];
    return removeReplicated(context, request, replicated).then((proposal) => ({
      ...proposal,
      operations: [...proposal.operations, ...receipt],
    }));
  }
  return versionId === undefined ? hide(context, request) : remove(context, { ...request, versionId });
}

async function hide(context: EngineContext, request: DeleteObjectRequest): Promise<Proposal<ObjectDeleted>> {
  const target = await readTarget(context, request);
  const bucket = target.bucket.row;
  if (versioningOf(bucket) === 'Never' && request.foreign === undefined) {
    checkDeletePreconditions(request.preconditions, target.current?.row);
    if (target.current === undefined) return { ...nothing, result: {} };
    const change = removeOnly(context, target, target.current.row);
    return { ...change, changes: [told(context, { request, target, change })], freesSpace: true, result: {} };
  }
  const head = headOf(target);
  // An object under a delete marker is missing for If-Match. Size and time are those of the newest version.
  const isMissing = request.preconditions?.ifMatch !== undefined && target.current === undefined;
  checkDeletePreconditions(request.preconditions, isMissing ? undefined : head?.row);
  if (head === undefined && request.preconditions !== undefined) return { ...nothing, result: {} };
  const isPlain = request.foreign === undefined && request.keepsHistory !== true;
  if (isPlain && head !== undefined && request.key.endsWith('/') && context.dialect().unversionedFolders)
    // MinIO would remove the folder's version, so its lock refuses the request.
    checkRemovable(context, { key: request.key, row: head.row, bucket }, request.bypassGovernance);
  const unmarked = isPlain ? await withoutMarker(context, request, target) : undefined;
  if (unmarked !== undefined) return unmarked;
  const change = await markDeleted(context, target, request);
  return {
    ...change,
    changes: [told(context, { request, target, change }, 'ObjectRemoved:DeleteMarkerCreated')],
    // A marker that hides and replaces nothing only adds a row, and there is no limit to their number.
    freesSpace: target.current !== undefined || change.growth.versions < 0,
    result: answerOf(context, change.row),
  };
}

/** Returns the deletion of a key in a versioned bucket, if it is one for which MinIO adds no marker. */
async function withoutMarker(
  context: EngineContext,
  request: DeleteObjectRequest,
  target: Target,
): Promise<Proposal<ObjectDeleted> | undefined> {
  const { current, marker } = target;
  const bucket = target.bucket.row;
  const hasNoMarkers =
    isUnversioned(unversionedKeysOf(bucket), request.key) || isPlainFolder(context, target);
  if (current === undefined) {
    // In a pair, the object may be on its way from the other site, and only a marker would hide it.
    if (!hasNoMarkers && (!context.dialect().noNeedlessMarkers || isPaired(bucket))) return undefined;
    return { ...nothing, result: marker === undefined ? {} : answerOf(context, marker.row) };
  }
  if (!hasNoMarkers) return undefined;
  if (current.row.versionId !== NULL_VERSION) return { ...nothing, result: {} };
  // If the row is gone, the head has changed too, so the batch fails and all is read again.
  const key = versionKey(bucket.name, { ...current.row, key: request.key });
  const version = (await readRow(context, { table: 'versions', key })) ?? { ...current, key };
  const change = await removeVersion(context, target, version);
  return { ...change, changes: [told(context, { request, target, change })], freesSpace: true, result: {} };
}

function answerOf(context: EngineContext, row: VersionRow): ObjectDeleted {
  return {
    ...(context.dialect().terseDeletions ? shownVersionId(row) : { versionId: row.versionId }),
    ...given({ deleteMarker: row.deleteMarker }),
  };
}

async function remove(
  context: EngineContext,
  request: DeleteObjectRequest & { readonly versionId: string },
): Promise<Proposal<ObjectDeleted>> {
  const target = await readVersionTarget(context, request);
  const { version } = target;
  checkDeletePreconditions(
    request.preconditions,
    version && { ...version.row, mtimeMs: createdMs(version.row) },
  );
  const dialect = context.dialect();
  // A bucket that has moved in can have any ID, but MinIO reports no success for a malformed one.
  if (version === undefined && dialect.uuidVersionIds) checkVersionId(request.versionId, { dialect });
  if (version === undefined)
    return { ...nothing, result: context.dialect().terseDeletions ? {} : { versionId: request.versionId } };
  checkRemovable(
    context,
    { key: request.key, row: version.row, bucket: target.bucket.row },
    request.bypassGovernance,
  );
  const isShared = isPaired(target.bucket.row);
  const staysHere = request.isForced === true && !isShared;
  const queued = staysHere ? [] : queueDeletion(context, target, version.row);
  const isLost = queued.length > 0 && (await isDamaged(context, target, version.row));
  // A store that has left a pair may be paired again.
  const wasShared =
    !isShared &&
    version.row.replication !== undefined &&
    !target.bucket.row.settings.has('replication') &&
    (await context.place.isMarked());
  const change = await ((isShared || wasShared || isCover(version.row)) && !isLost
    ? removeShared(context, target, { version, by: 'client' })
    : removeVersion(context, target, version));
  const { versionId, mtimeMs, etag } = version.row;
  const entries = isLost
    ? queueNotice(context, target, { versionId, mtimeMs, etag, notice: 'lost' })
    : queued;
  return {
    ...change,
    operations: [...change.operations, ...entries],
    changes: [told(context, { request, target, change })],
    freesSpace: true,
    result: answerOf(context, version.row),
  };
}

/** `health` advises deleting a damaged version, and the other site may have its last good copy. So that deletion stays here. */
async function isDamaged(context: EngineContext, target: Target, row: VersionRow): Promise<boolean> {
  return (await listedDamage(context)).some(
    ({ bucket, key, versionId = 'null' }) =>
      bucket === target.bucket.row.name && key === target.key && versionId === row.versionId,
  );
}

/** Leaves a tombstone also if the version isn't here, because its copy may still be on its way. */
async function removeReplicated(
  context: EngineContext,
  request: DeleteObjectRequest,
  deleted: DeletedVersion,
): Promise<Proposal<ObjectDeleted>> {
  checkIdentity(deleted);
  const { key } = request;
  const { versionId } = deleted;
  const read = () => readVersionTarget(context, { ...request, versionId }, { isForeign: true });
  const first = await read();
  // The batch requires the first head. A version that came before that head is certain to show only in a later read.
  const target = first.version === undefined ? await read() : first;
  await context.requireFormat(9);
  if (deleted.notice !== undefined) await requireNotices(context);
  const { bucket } = target;
  const done = { freesSpace: true, result: { versionId } };
  const asReplica = (change: VersionChange, event?: ObjectEvent): ObjectChange[] => [
    { ...told(context, { request, target, change }, event), foreign: 'replica' },
  ];
  if (deleted.notice === 'expired') {
    const change = await followExpiry(context, target, deleted);
    const changes = 'head' in change ? asReplica(change, 'LifecycleExpiration:DeleteMarkerCreated') : [];
    return { ...change, ...done, changes };
  }
  const version =
    target.version && isDeletedVersion(target.version.row, deleted, request) ? target.version : undefined;
  const isFromSite = request.isFromSite === true;
  if (deleted.notice === 'lost' || (isFromSite && version !== undefined && outlives(version.row, deleted)))
    return { ...(version === undefined ? nothing : offerVersion(context, target, version)), ...done };
  const tombstone = putTombstone(context, bucket.row.id, { ...deleted, key });
  const isKept = deleted.notice === 'withdrawn' && version?.row.deleteMarker !== true;
  if (version === undefined || (isKept && version.row.withdrawn !== undefined)) {
    const offer = isFromSite && deleted.wasNewest === true ? offerHead(context, target) : nothing;
    const conditions = [...unchanged(first), ...offer.conditions];
    return { ...done, conditions, operations: [tombstone, ...offer.operations] };
  }
  if (!isKept && isLocked(context, version.row)) {
    const lock = version.row.lock?.legalHold === true ? 'A legal hold' : 'A retention';
    refuse('VersionIsLocked', `${lock} protects this version.`, { Key: key, VersionId: versionId });
  }
  if (headOf(target)?.row.versionId === versionId) requireTerms(bucket.row, deleted.terms);
  const change = await (isPaired(bucket.row)
    ? removeShared(context, target, { version, by: isFromSite ? 'site' : 'client', isKept })
    : removeVersion(context, target, version));
  const isPassedOn = isPaired(bucket.row) && !isFromSite;
  return {
    ...change,
    ...done,
    operations: [
      ...change.operations,
      tombstone,
      ...(isPassedOn ? queueDeletion(context, target, version.row) : []),
    ],
    changes: asReplica(change),
  };
}

/** The sender drops a notice that gets this refusal, and would wait for ever after another one. */
async function requireNotices(context: EngineContext): Promise<void> {
  if (!(await hasFormat(context, 13)))
    refuse('NotImplemented', 'This site takes notices once all of its processes are upgraded.');
}

function told(
  context: EngineContext,
  deletion: {
    readonly request: DeleteObjectRequest;
    readonly target: Target;
    readonly change: VersionChange;
  },
  event: ObjectEvent = 'ObjectRemoved:Delete',
): ObjectChange {
  const { request, target, change } = deletion;
  const newestMs = headOf(target)?.row.mtimeMs ?? 0;
  const versioned = versioningOf(target.bucket.row) !== 'Never';
  return {
    event,
    bucket: target.bucket.row,
    key: request.key,
    ...(versioned ? { versionId: change.row.versionId } : {}),
    atMs:
      event === 'ObjectRemoved:DeleteMarkerCreated'
        ? change.row.mtimeMs
        : Math.max(Math.floor(context.clock()), newestMs + 1),
    growth: change.growth,
    removed: change.row,
    ...(removesCurrent(target, change) ? {} : { isUnlisted: true }),
    ...given({ origin: request.origin, foreign: request.foreign?.kind }),
    ...(request.isFromSite === true || request.foreign?.original !== undefined ? { isFromSite: true } : {}),
  };
}
