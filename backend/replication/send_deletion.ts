/** Passes a client's deletion of a version on to another s3d, and notices to a paired site. */
import { given } from '../../base/given.ts';
import type { Batch } from '../../s3db/database.ts';
import { pairBeganMs } from '../engine/paired_buckets.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import type { Proposal } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { isAbout, removalRow } from '../engine/rows/comparison_rows.ts';
import { checked, queueEntries, type Deletion, type QueueEntry } from '../engine/rows/replication_rows.ts';
import { isDeletedVersion, isOfClient, putTombstone } from '../engine/versions/deleted_versions.ts';
import { offerHead } from '../engine/versions/site_removals.ts';
import { readTarget } from '../engine/versions/targets.ts';
import { RemoteError, type RemoteVersion } from '../remotes/remote.ts';
import { isPaired, mayDeleteVersions, rulesOf, type Route } from '../replication_configuration.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { isAbsenceCertain } from '../state/state_rows.ts';
import { failureOf, restoreCheckedBy, type Attempt } from './attempt.ts';
import type { Result } from './attempt_result.ts';
import { forgetVerdict } from './comparison_results.ts';
import { ConflictError, unfit, type Destination } from './destination.ts';
import { asStore, findLocal, noChange, type LocalVersion } from './local_versions.ts';
import { DELETIONS_HEADER, deletionQueryId, encodeDeletion, encodeReplica } from './protocol.ts';
import { requireCover, withExposure } from './refused_change.ts';

/** Number of a key's versions at the other site that a deletion looks at. */
const maxUncovered = 32;

export type DeletionEntry = QueueEntry & { readonly deletion: Deletion };

type DeletionAttempt = Omit<Attempt, 'local'> & { readonly entry: DeletionEntry };

export function isDeletion(entry: QueueEntry): entry is DeletionEntry {
  return entry.deletion !== undefined;
}

/** Returns the bucket whose rules still ask for a queued deletion. Undefined if they don't, or if the version is back. */
export async function sourceOfDeletion(
  context: EngineContext,
  route: Route,
  entry: DeletionEntry,
): Promise<LoadedBucket | undefined> {
  const { key, deletion } = entry;
  const local = await findLocal(context, { bucket: route.bucket, key, versionId: entry.versionId });
  if (local !== undefined && isBack(local, entry)) return undefined;
  const bucket = (await findBucket(context, route.bucket))?.row;
  if (bucket === undefined) return undefined;
  const isSuccessor = outlastsBucket(deletion) && deletion.owner === bucket.owner.id;
  if (!isSuccessor && Buffer.compare(bucket.id, bucketIdOf(deletion)) !== 0) return undefined;
  if (!isPaired(bucket))
    return deletion.notice === undefined && mayDeleteVersions(rulesOf(bucket, route), key)
      ? bucket
      : undefined;
  const isOfThisPair = entry.queuedMs >= (await pairBeganMs(context.state));
  return isOfThisPair && rulesOf(bucket, route).length > 0 ? bucket : undefined;
}

/** Returns whether a notice is sent even if its bucket is deleted. The object would otherwise stay current at the other site. */
export function outlastsBucket(deletion: Deletion): deletion is Deletion & { readonly owner: string } {
  return deletion.owner !== undefined && deletion.notice !== 'lost';
}

function isBack(
  { version: { row }, current }: LocalVersion,
  { versionId, deletion }: DeletionEntry,
): boolean {
  if (deletion.notice === 'expired') return current?.row.versionId === versionId;
  return row.withdrawn === undefined && isDeletedVersion(row, { ...deletion, versionId });
}

function bucketIdOf({ bucketId, noticeBucketId }: Deletion): Uint8Array {
  return noticeBucketId ?? bucketId;
}

/** Returns the entry as it is sent. A pair that has turned deletions off since only withdraws the version. */
export function asSent(entry: DeletionEntry, source: LoadedBucket, route: Route): DeletionEntry {
  if (entry.deletion.notice !== undefined || mayDeleteVersions(rulesOf(source, route), entry.key))
    return entry;
  return { ...entry, deletion: { ...entry.deletion, notice: 'withdrawn' } };
}

/** Sends a queued deletion once. Throws only if the signal aborts. */
export async function attemptToDelete(context: EngineContext, attempt: DeletionAttempt): Promise<Result> {
  const { route, stored, destination, signal } = attempt;
  const { key, versionId, deletion } = attempt.entry;
  const isNotice = deletion.notice !== undefined;
  try {
    if (destination instanceof RemoteError) throw destination;
    if (isNotice && !destination.takesNotices) return { stored, isUnknown: true };
    if (!destination.takesDeletions)
      throw unfit('only an s3d of release 0.16 or later takes deletions; disable DeleteReplication');
    // A restored store may be a drill beside the original, and its queue may be out of date.
    if (await context.state.exists('state', auditHaltedKey))
      throw new ConflictError("deletion is halted in this store; see 's3d admin health'");
    if (destination.takesNotices && isOfClient(deletion))
      await requireCover(context, destination, { route, key, versionId, signal });
    if (destination.takesNotices) await withdrawExpired(context, destination, attempt);
    await deleteCopy(destination, attempt);
    return { stored, isDeleted: true };
  } catch (error) {
    signal.throwIfAborted();
    const checkedRestoreMs = restoreCheckedBy(error, attempt);
    if (checkedRestoreMs !== undefined) return { stored, checkedRestoreMs };
    // These are the answers of a site that is being upgraded.
    if (isNotice && error instanceof RemoteError && ['NotImplemented', 'InvalidRequest'].includes(error.code))
      return { stored, isUnknown: true };
    const failed = { ...failureOf(error, attempt), atMs: Math.floor(context.clock()) };
    const isAffected = (shown: RemoteVersion): boolean => shown.versionId === versionId;
    const failure =
      destination instanceof RemoteError || !destination.takesNotices
        ? failed
        : await withExposure(failed, { remote: destination.remote, key, signal, isAffected });
    return {
      stored,
      failure: {
        ...failure,
        message: `its deletion ${failure.isRefusal ? 'was refused' : 'failed'}: ${failure.message}`,
        blocksKey: !failure.isRefusal,
        ...(isLocked(error) ? { isLocked: true } : {}),
      },
    };
  }
}

/**
 * Keeps the deletion of a key's newest version from uncovering one at the other site that a rule has removed here. That site
 * may not have run the rule yet, and the object would come back.
 */
export async function withdrawExpired(
  context: EngineContext,
  { remote }: Pick<Destination, 'remote'>,
  { route, entry, receipts, signal }: Pick<DeletionAttempt, 'route' | 'entry' | 'receipts' | 'signal'>,
): Promise<void> {
  const { key, versionId, deletion } = entry;
  if (deletion.wasNewest !== true) return;
  const { versions } = await remote.listVersions({ prefix: key, maxKeys: maxUncovered, signal });
  const history = versions.filter((version) => version.key === key);
  const at = history.findIndex((version) => version.versionId === versionId);
  for (const below of at < 0 ? [] : history.slice(at + 1)) {
    const record = await removalRow(bucketIdOf(deletion), below).read(context.state);
    if (record?.by !== 'rule' || !isAbout(record, below) || record.atMs < (await pairBeganMs(context.state)))
      return;
    if ((await findLocal(context, { bucket: route.bucket, ...below })) !== undefined) return;
    const notice = encodeDeletion({
      ...below,
      notice: 'withdrawn',
      ...given({ revivedMs: record.revivedMs }),
    });
    await receipts.write(notice, (headers) =>
      remote.delete({ key, versionId: deletionQueryId(below.versionId), headers, signal }),
    );
  }
}

async function deleteCopy(
  { remote }: Destination,
  { entry, terms, receipts, signal }: DeletionAttempt,
): Promise<void> {
  const { key, versionId, deletion } = entry;
  const { mtimeMs, etag, isImported, releasedMs } = deletion;
  const version = { versionId, mtimeMs, etag, ...given({ isImported }) };
  const send = async (): Promise<void> => {
    const name = { key, versionId: deletionQueryId(versionId), signal };
    const { headers } = await receipts.write(
      encodeDeletion({ ...deletion, versionId, ...given({ terms }) }),
      (headers) => remote.delete({ ...name, headers }),
    );
    if (headers[DELETIONS_HEADER] === undefined) throw unfit("the destination didn't confirm it");
  };
  try {
    await send();
  } catch (error) {
    if (!isLocked(error) || releasedMs === undefined) throw error;
    // The client's release of the legal hold was still in the queue. It loses against a later hold, as it would have.
    const release = { ...version, lock: { legalHold: false }, changedMs: { legalHold: releasedMs } };
    await remote.putTags({ key, versionId, signal, tags: new Map(), headers: encodeReplica(release) });
    await send();
  }
}

function isLocked(error: unknown): boolean {
  return error instanceof RemoteError && error.code === 'VersionIsLocked';
}

/** Returns the batch that records how the attempt of a deletion has ended. */
export async function proposeDeletionResult(
  context: EngineContext,
  route: Route,
  {
    stored,
    failure,
    isDeleted = false,
    isUnknown = false,
    checkedRestoreMs,
    entry,
  }: Result & { readonly entry: DeletionEntry },
): Promise<Proposal<undefined>> {
  const place = queueEntries.withKey(stored.key);
  const value = await context.state.get('state', place.key);
  // Another sender has taken over, or the version has come back.
  if (value === undefined || Buffer.compare(value, stored.value) !== 0) return noChange;
  const base = { conditions: [place.unchanged({ bytes: value })], freesSpace: true, result: undefined };
  const { key, versionId, deletion } = entry;
  if (isUnknown) return { ...base, operations: [place.delete(), ...(await forgetVerdict(context, route))] };
  if (checkedRestoreMs !== undefined)
    return { ...base, operations: [place.put(checked(entry, checkedRestoreMs))] };
  if (isDeleted) {
    // The other site may have begun to send the version just before.
    const isGone = deletion.notice !== 'lost' && deletion.notice !== 'expired';
    // The bucket may have been made again.
    const bucketId =
      (outlastsBucket(deletion) ? (await findBucket(context, route.bucket))?.row.id : undefined) ??
      bucketIdOf(deletion);
    const tombstone = putTombstone(context, bucketId, { ...deletion, key, versionId });
    const offer = deletion.wasNewest === true ? await offerAfter(context, route, key) : noChange;
    return {
      ...base,
      conditions: [...base.conditions, ...offer.conditions],
      operations: [place.delete(), ...(isGone ? [tombstone] : []), ...offer.operations],
    };
  }
  const bucket = await sourceOfDeletion(context, route, entry);
  if (bucket === undefined)
    return (await isAbsenceCertain(context.state)) ? { ...base, operations: [place.delete()] } : noChange;
  if (failure === undefined) return noChange;
  const event = 'Replication:OperationFailedReplication';
  const isNews = failure.isRefusal && entry.failure?.isRefusal !== true;
  const growth = { bytes: 0, versions: 0 };
  return {
    ...base,
    operations: [place.put({ ...entry, failure })],
    changes: isNews ? [{ event, bucket, key, versionId, atMs: failure.atMs, growth }] : [],
  };
}

/** The version that a deletion has made current follows it. Before it, the other site's rules could remove it again as noncurrent. */
async function offerAfter(context: EngineContext, { bucket }: Route, key: string): Promise<Batch> {
  const found = await findBucket(context, bucket);
  if (found === undefined || !isPaired(found.row)) return noChange;
  return offerHead(context, await readTarget(context, { ...asStore, bucket, key }), { isUncovered: true });
}
