/** Passes a client's deletion of a version on to another s3d. */
import { given } from '../../base/given.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import type { Proposal } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { queueEntries, type Deletion, type QueueEntry } from '../engine/rows/replication_rows.ts';
import { isDeletedVersion, putTombstone } from '../engine/versions/deleted_versions.ts';
import { RemoteError } from '../remotes/remote.ts';
import { mayDeleteVersions, rulesOf, type Route } from '../replication_configuration.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { isAbsenceCertain } from '../state/state_rows.ts';
import { failureOf, type Attempt } from './attempt.ts';
import type { Result } from './attempt_result.ts';
import { ConflictError, unfit, type Destination } from './destination.ts';
import { findLocal, noChange } from './local_versions.ts';
import { DELETIONS_HEADER, deletionQueryId, encodeDeletion, encodeReplica } from './protocol.ts';

export type DeletionEntry = QueueEntry & { readonly deletion: Deletion };

type DeletionAttempt = Omit<Attempt, 'local'> & { readonly entry: DeletionEntry };

export function isDeletion(entry: QueueEntry): entry is DeletionEntry {
  return entry.deletion !== undefined;
}

/** Returns the bucket whose rules still ask for a queued deletion. Undefined if they don't, or if the version is back. */
export async function sourceOfDeletion(
  context: EngineContext,
  route: Route,
  { key, versionId, deletion }: DeletionEntry,
): Promise<LoadedBucket | undefined> {
  const local = await findLocal(context, { bucket: route.bucket, key, versionId });
  if (local !== undefined && isDeletedVersion(local.version.row, { ...deletion, versionId }))
    return undefined;
  const bucket = (await findBucket(context, route.bucket))?.row;
  if (bucket === undefined || Buffer.compare(bucket.id, deletion.bucketId) !== 0) return undefined;
  return mayDeleteVersions(rulesOf(bucket, route), key) ? bucket : undefined;
}

/** Sends a queued deletion once. Throws only if the signal aborts. */
export async function attemptToDelete(context: EngineContext, attempt: DeletionAttempt): Promise<Result> {
  const { stored, destination, signal } = attempt;
  try {
    if (destination instanceof RemoteError) throw destination;
    if (!destination.takesDeletions)
      throw unfit('only an s3d of release 0.16 or later takes deletions; disable DeleteReplication');
    // A restored store may be a drill beside the original, and its queue may be out of date.
    if (await context.state.exists('state', auditHaltedKey))
      throw new ConflictError("deletion is halted in this store; see 's3d admin health'");
    await deleteCopy(destination, attempt);
    return { stored, isDeleted: true };
  } catch (error) {
    signal.throwIfAborted();
    const failure = failureOf(error, attempt);
    return {
      stored,
      failure: {
        ...failure,
        message: `its deletion ${failure.isRefusal ? 'was refused' : 'failed'}: ${failure.message}`,
        atMs: Math.floor(context.clock()),
        blocksKey: !failure.isRefusal,
        ...(isLocked(error) ? { isLocked: true } : {}),
      },
    };
  }
}

async function deleteCopy({ remote }: Destination, { entry, signal }: DeletionAttempt): Promise<void> {
  const { key, versionId, deletion } = entry;
  const { mtimeMs, etag, isImported, releasedMs } = deletion;
  const version = { versionId, mtimeMs, etag, ...given({ isImported }) };
  const send = async (): Promise<void> => {
    const name = { key, versionId: deletionQueryId(versionId), signal };
    const { headers } = await remote.delete({ ...name, headers: encodeDeletion(version) });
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
  { stored, failure, isDeleted = false, entry }: Result & { readonly entry: DeletionEntry },
): Promise<Proposal<undefined>> {
  const place = queueEntries.withKey(stored.key);
  const value = await context.state.get('state', place.key);
  // Another sender has taken over, or the version has come back.
  if (value === undefined || Buffer.compare(value, stored.value) !== 0) return noChange;
  const base = { conditions: [place.unchanged({ bytes: value })], freesSpace: true, result: undefined };
  const { key, versionId, deletion } = entry;
  if (isDeleted) {
    // The other site may have begun to send the version just before.
    const tombstone = putTombstone(context, deletion.bucketId, { ...deletion, key, versionId });
    return { ...base, operations: [place.delete(), tombstone] };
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
