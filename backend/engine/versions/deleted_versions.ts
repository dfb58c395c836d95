/**
 * Queues the deletions of versions for other sites, and keeps a late copy from bringing such a version back.
 * backend/replication/README.md has the guarantees.
 */
import { given } from '../../../base/given.ts';
import type { Batch, Operation } from '../../../s3db/database.ts';
import type { Bucket, DeletedVersion, ForeignVersion, VersionIdentity } from '../../backend.ts';
import { deletesVersion, isPaired, routesOf, rulesOf, type Route } from '../../replication_configuration.ts';
import { pairBeganMs } from '../paired_buckets.ts';
import { refuse, type EngineContext } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import { isAbout, removalRow } from '../rows/comparison_rows.ts';
import { putReceipt } from '../rows/receipt_rows.ts';
import {
  deletionRow,
  deletionsOfKey,
  queueEntries,
  tombstoneRow,
  type Deletion,
  type QueueEntry,
  type Tombstone,
} from '../rows/replication_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { copyOn, enqueue, isWaiting, type Queued } from './replication_queue.ts';
import { headOf, type Target } from './targets.ts';
import { createdMs, isCover } from './withdrawn.ts';

/** Time for which a tombstone refuses copies. A sender checks that it still has a version far more often. */
const tombstoneMs = 3_600_000;
const maxDeletions = 32;

/** Returns the routes on which deletions are passed on. */
export function deletingRoutes(bucket: Pick<Bucket, 'name' | 'settings'>): Route[] {
  return routesOf(bucket).filter(
    (route) => isPaired(bucket) || rulesOf(bucket, route).some((rule) => rule.deleteVersions === true),
  );
}

/** Returns the queue entries for a client's deletion of a version. A paired site learns of each. */
export function queueDeletion(context: EngineContext, target: Target, row: VersionRow): Operation[] {
  const { bucket, key } = target;
  const { versionId, etag, isImported, revivedMs, bucketId } = row;
  const wasNewest = headOf(target)?.row.versionId === versionId ? (true as const) : undefined;
  const deleted = {
    versionId,
    mtimeMs: createdMs(row),
    etag,
    ...given({ isImported, wasNewest, revivedMs }),
  };
  return routesOf(bucket.row).flatMap((route) => {
    // No other site has the marker of a lifecycle rule, but it may have one of its own.
    if (row.isExpiry === true && wasNewest !== true) return [];
    if (row.isExpiry === true || !deletesVersion(rulesOf(bucket.row, route), { key, tags: row.tags }))
      return queueNotice(context, target, { ...deleted, notice: 'withdrawn' });
    const isReleasing = row.lock?.legalHold === false && isWaiting(copyOn(route, row));
    const releasedMs = isReleasing ? row.changedMs?.legalHold : undefined;
    return putDeletion(context, route, { key, ...deleted, bucketId, ...given({ releasedMs }) });
  });
}

/** Returns the queue entry of a notice. Only a paired bucket sends these. */
export function queueNotice(
  context: EngineContext,
  { bucket, key }: Pick<Target, 'bucket' | 'key'>,
  version: DeletedVersion & Required<Pick<DeletedVersion, 'notice'>>,
): Operation[] {
  const ids = { bucketId: new Uint8Array(0), noticeBucketId: bucket.row.id, owner: bucket.row.owner.id };
  const routes = isPaired(bucket.row) ? routesOf(bucket.row) : [];
  return routes.map((route) => putDeletion(context, route, { ...version, ...ids, key }));
}

/** Returns the notice that a rule has hidden or removed a current version at this time. */
export function queueExpiry(
  context: EngineContext,
  target: Pick<Target, 'bucket' | 'key'>,
  { versionId, mtimeMs, atMs }: VersionIdentity & { readonly atMs: number },
): Operation[] {
  return queueNotice(context, target, { versionId, mtimeMs, atMs, etag: '', notice: 'expired' });
}

/**
 * Queues a version of a paired bucket as a whole, also if it was sent before. For the marker of a rule, it queues the
 * notice of that expiry.
 */
export function queueAgain(
  context: EngineContext,
  target: Pick<Target, 'bucket' | 'key'>,
  row: VersionRow,
): Queued {
  const { bucket, key } = target;
  const [route] = isPaired(bucket.row) ? routesOf(bucket.row) : [];
  if (route !== undefined && row.isExpiry !== true)
    return enqueue(context, { route, key, row, isRepeat: true, wasWaiting: isWaiting(copyOn(route, row)) });
  if (row.expired === undefined || isCover(row)) return { row, operations: [] };
  return { row, operations: queueExpiry(context, target, { ...row.expired, atMs: row.mtimeMs }) };
}

function putDeletion(
  { clock }: EngineContext,
  route: Route,
  { key, versionId, ...deletion }: Deletion & { readonly key: string; readonly versionId: string },
): Operation {
  const entry = { key, versionId, sizeBytes: 0, queuedMs: Math.floor(clock()), deletion };
  return deletionRow(route, { ...deletion, key, versionId }).put(entry);
}

/** Returns the deletions of newer versions or markers of the key that clients have made, and another site has yet to learn of. */
export async function newerDeletions(
  { state }: EngineContext,
  { bucket, key }: Target,
  { mtimeMs }: Pick<VersionRow, 'mtimeMs'>,
): Promise<QueueEntry[]> {
  const pages = await Promise.all(
    deletingRoutes(bucket.row).map((route) =>
      state.scan({ table: 'state', prefix: deletionsOfKey(route, key), limit: maxDeletions }),
    ),
  );
  return pages
    .flatMap(({ items }) => items.map(({ value }) => queueEntries.decode(value)))
    .filter(({ deletion }) => isOfClient(deletion) && deletion.mtimeMs > mtimeMs);
}

export function isOfClient(deletion: Deletion | undefined): deletion is Deletion {
  return deletion !== undefined && (deletion.notice ?? 'withdrawn') === 'withdrawn';
}

/** Returns whether a client has taken back a version's deletion, and this deletion hasn't seen that. */
export function outlives(
  version: { readonly revivedMs?: number | undefined },
  deletion: { readonly revivedMs?: number | undefined },
): boolean {
  return (version.revivedMs ?? 0) > (deletion.revivedMs ?? 0);
}

/** Returns whether a stored version with the same ID is the one that another site has deleted. */
export function isDeletedVersion(
  row: VersionRow,
  deleted: DeletedVersion,
  { isFromSite = false } = {},
): boolean {
  if (row.etag !== deleted.etag) return false;
  // Paired sites take their `null` versions for one if the content is the same, and make no new ones.
  if (isFromSite) return true;
  const own = { ...row, mtimeMs: createdMs(row) };
  // Other IDs, such as `null`, can be given to several versions.
  if (timeOfVersionId(row.versionId) !== undefined || own.mtimeMs === deleted.mtimeMs) return true;
  // A migration rounds the time down to the second.
  const isRoundedFrom = (copy: DeletedVersion, { mtimeMs }: DeletedVersion): boolean =>
    copy.isImported === true && copy.mtimeMs === mtimeMs - (mtimeMs % 1000);
  return isRoundedFrom(own, deleted) || isRoundedFrom(deleted, own);
}

/** Returns the operation that refuses copies of a deleted version for a while. */
export function putTombstone(
  context: EngineContext,
  bucketId: Uint8Array,
  version: DeletedVersion & { readonly key: string },
): Operation {
  return tombstoneRow(bucketId, version).put({ atMs: Math.floor(context.clock()) });
}

export function hasExpired({ clock }: EngineContext, { atMs }: Tombstone): boolean {
  // A clock that was set back must not prolong its life.
  return Math.abs(clock() - atMs) >= tombstoneMs;
}

/**
 * Returns the rows to add to the batch that stores a replica. A deletion that a lock has stopped at the other site ends
 * when the version comes back, and so does one that the version outlives.
 * @throws BackendError VersionWasDeleted, OperationAborted
 */
export async function admitReplica(
  context: EngineContext,
  target: Target,
  replica: ForeignVersion,
): Promise<Batch> {
  const { bucket, key } = target;
  const { original } = replica;
  const mtimeMs = createdMs({ ...replica, ...given({ withdrawn: original?.withdrawn }) });
  const version = { ...replica, mtimeMs, etag: replica.etag ?? '', key };
  const places = deletingRoutes(bucket.row).map((route) => deletionRow(route, version));
  const tombstonePlace = tombstoneRow(bucket.row.id, version);
  const recordPlace = original && removalRow(bucket.row.id, version);
  const [tombstone, entries, record, isEarly] = await Promise.all([
    tombstonePlace.find(context.state),
    Promise.all(places.map((place) => place.find(context.state))),
    recordPlace?.find(context.state),
    awaitsUndelete(context, target, replica),
  ]);
  const waiting = entries.flatMap((entry) => (isOfClient(entry?.row.deletion) ? [entry.row] : []));
  const hasTombstone = tombstone !== undefined && !hasExpired(context, tombstone.row);
  const noted =
    original && headOf(target)?.row.removedAbove?.find((one) => one.versionId === replica.versionId);
  const deletions = [
    ...waiting.map(({ queuedMs, deletion }) => ({ atMs: queuedMs, revivedMs: deletion?.revivedMs })),
    ...(hasTombstone && original?.revivedMs === undefined ? [tombstone.row] : []),
    ...(record?.row.by === 'client' && isAbout(record.row, version) ? [record.row] : []),
    ...(noted === undefined ? [] : [{ ...noted, atMs: Infinity }]),
  ];
  if (deletions.length > 0 && !waiting.some(({ failure }) => failure?.isLocked === true)) {
    const beganMs = original === undefined ? 0 : await pairBeganMs(context.state);
    const holds = (one: { atMs: number; revivedMs?: number | undefined }): boolean =>
      one.atMs >= beganMs && !outlives(original ?? {}, one);
    if (deletions.some(holds)) {
      if (original !== undefined && hasNewerToSend(target, replica))
        refuse('OperationAborted', 'This version was deleted, and the one that replaces it is on its way.');
      refuseDeleted(key, replica);
    }
  }
  if (isEarly)
    refuse('OperationAborted', 'This version waits until the deletion of a newer one has been sent.');
  return {
    conditions: [
      tombstonePlace.unchanged(tombstone),
      ...places.map((place, at) => place.unchanged(entries[at])),
      ...(recordPlace === undefined ? [] : [recordPlace.unchanged(record)]),
    ],
    operations: [
      ...places.filter((_, at) => entries[at] !== undefined).map((place) => place.delete()),
      ...(recordPlace !== undefined && record !== undefined ? [recordPlace.delete()] : []),
      ...putReceipt(original && replica.receipt),
    ],
  };
}

/**
 * Returns whether an object of the paired site would become current here only because a client has deleted a newer version.
 * Until that site knows of the deletion, it hides the object, which may never have been open to this bucket's readers.
 */
async function awaitsUndelete(
  context: EngineContext,
  target: Target,
  replica: ForeignVersion,
): Promise<boolean> {
  const { original, mtimeMs, etag = '' } = replica;
  if (original === undefined || original.withdrawn !== undefined || etag === '') return false;
  if ((headOf(target)?.row.mtimeMs ?? 0) > mtimeMs) return false;
  // A refused deletion may never arrive, and the version would stay at one site.
  return (await newerDeletions(context, target, replica)).some(({ failure }) => failure?.isRefusal !== true);
}

/**
 * A site that is told of a version's deletion withdraws it at once. Until it has the newer version from here, that would
 * uncover an older one.
 */
function hasNewerToSend(target: Target, { mtimeMs }: ForeignVersion): boolean {
  const head = headOf(target)?.row;
  if (head === undefined || head.mtimeMs <= mtimeMs) return false;
  return routesOf(target.bucket.row).some((route) => copyOn(route, head)?.status === 'PENDING');
}

/** @throws BackendError VersionWasDeleted */
export function refuseDeleted(
  key: string,
  { versionId, original }: Pick<ForeignVersion, 'versionId' | 'original'>,
): never {
  const advice =
    original === undefined
      ? 'It is accepted again an hour after its deletion has been replicated.'
      : 'A paired site takes it back only from a forced mending.';
  return refuse('VersionWasDeleted', `This version was deleted. ${advice}`, {
    Key: key,
    VersionId: versionId,
  });
}
