/**
 * Queues the deletions of versions for other sites, and keeps a late copy from bringing such a version back.
 * backend/replication/README.md has the guarantees.
 */
import { given } from '../../../base/given.ts';
import type { Batch, Operation } from '../../../s3db/database.ts';
import type { Bucket, DeletedVersion, ForeignVersion } from '../../backend.ts';
import { deletesVersion, routesOf, rulesOf, type Route } from '../../replication_configuration.ts';
import { refuse, type EngineContext } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import {
  deletionRow,
  deletionsOfKey,
  queueEntries,
  tombstoneRow,
  type Tombstone,
} from '../rows/replication_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { copyOn, isWaiting } from './replication_queue.ts';
import type { Target } from './targets.ts';

/** Time for which a tombstone refuses copies. A sender checks that it still has a version far more often. */
const tombstoneMs = 3_600_000;
const maxDeletions = 32;

/** Returns the routes on which a rule passes on deletions. */
export function deletingRoutes(bucket: Pick<Bucket, 'name' | 'settings'>): Route[] {
  return routesOf(bucket).filter((route) =>
    rulesOf(bucket, route).some((rule) => rule.deleteVersions === true),
  );
}

/** Returns the queue entries for a client's deletion of a version. */
export function queueDeletion(context: EngineContext, { bucket, key }: Target, row: VersionRow): Operation[] {
  // No other site has the marker of a lifecycle rule.
  if (row.isExpiry === true) return [];
  const { versionId, mtimeMs, etag, isImported, bucketId } = row;
  return routesOf(bucket.row)
    .filter((route) => deletesVersion(rulesOf(bucket.row, route), { key, tags: row.tags }))
    .map((route) => {
      const isReleasing = row.lock?.legalHold === false && isWaiting(copyOn(route, row));
      const releasedMs = isReleasing ? row.changedMs?.legalHold : undefined;
      return deletionRow(route, { ...row, key }).put({
        key,
        versionId,
        sizeBytes: 0,
        queuedMs: Math.floor(context.clock()),
        deletion: { bucketId, mtimeMs, etag, ...given({ isImported, releasedMs }) },
      });
    });
}

/** Returns whether a client has deleted a newer version or marker of the key, and another site has yet to learn of that. */
export async function awaitsNewerDeletion(
  { state }: EngineContext,
  { bucket, key }: Target,
  row: VersionRow,
): Promise<boolean> {
  for (const route of deletingRoutes(bucket.row)) {
    const { items } = await state.scan({
      table: 'state',
      prefix: deletionsOfKey(route, key),
      limit: maxDeletions,
    });
    if (items.some(({ value }) => (queueEntries.decode(value).deletion?.mtimeMs ?? 0) > row.mtimeMs))
      return true;
  }
  return false;
}

/** Returns whether a stored version with the same ID is the one that another site has deleted. */
export function isDeletedVersion(row: VersionRow, deleted: DeletedVersion): boolean {
  if (row.etag !== deleted.etag) return false;
  // Other IDs, such as `null`, can be given to several versions.
  if (timeOfVersionId(row.versionId) !== undefined || row.mtimeMs === deleted.mtimeMs) return true;
  // A migration rounds the time down to the second.
  const isRoundedFrom = (copy: DeletedVersion, { mtimeMs }: DeletedVersion): boolean =>
    copy.isImported === true && copy.mtimeMs === mtimeMs - (mtimeMs % 1000);
  return isRoundedFrom(row, deleted) || isRoundedFrom(deleted, row);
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
 * when the version comes back.
 * @throws BackendError VersionWasDeleted
 */
export async function admitReplica(
  context: EngineContext,
  { bucket, key }: Target,
  replica: ForeignVersion,
): Promise<Batch> {
  const version = { ...replica, etag: replica.etag ?? '', key };
  const places = deletingRoutes(bucket.row).map((route) => deletionRow(route, version));
  const tombstonePlace = tombstoneRow(bucket.row.id, version);
  const [tombstone, entries] = await Promise.all([
    tombstonePlace.find(context.state),
    Promise.all(places.map((place) => place.find(context.state))),
  ]);
  const isWaited = entries.some((entry) => entry !== undefined && entry.row.failure?.isLocked !== true);
  if (isWaited || (tombstone !== undefined && !hasExpired(context, tombstone.row))) {
    refuse(
      'VersionWasDeleted',
      'This version was deleted. It is accepted again an hour after its deletion has been replicated.',
      { Key: key, VersionId: replica.versionId },
    );
  }
  return {
    conditions: [
      tombstonePlace.unchanged(tombstone),
      ...places.map((place, at) => place.unchanged(entries[at])),
    ],
    operations: places.filter((_, at) => entries[at] !== undefined).map((place) => place.delete()),
  };
}
