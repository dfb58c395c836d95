/**
 * Keeps lifecycle rules from changing which version wins when a foreign version arrives late. Each site runs its rules
 * on the versions that it has, and tells no other. docs/internals/replication.md has the cases.
 */
import type { Batch } from '../../../s3db/database.ts';
import type { EngineContext } from '../context.ts';
import { expirationField } from './expiration.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { compareVersions, versionsOfKey } from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { given } from '../../../base/given.ts';
import { headInstead, putHead, rewriteVersion, withHead, withoutNull } from './heads.ts';
import { isWaiting } from './replication_queue.ts';
import type { Target } from './targets.ts';
import { dropVersion, type NewHead } from './version_change.ts';
import { NULL_VERSION } from './versioning.ts';

/** Number of a key's versions that are looked at. Without a limit, copying a long history would take quadratic time. */
const maxVersions = 32;

/** Returns a key's newest versions, or those that follow a row key, newest first. */
export async function someVersions(
  context: EngineContext,
  name: { readonly bucket: string; readonly key: string },
  startAfter?: Uint8Array,
): Promise<ReadRow<VersionRow>[]> {
  const { items } = await context.state.scan({
    table: 'versions',
    prefix: versionsOfKey(name.bucket, name.key),
    limit: maxVersions,
    ...given({ startAfter }),
  });
  return items.map(({ key, value }) => ({ key, bytes: value, row: decodeVersion(value) }));
}

/**
 * Extends a change that stores a foreign version: it also removes the markers right above it with which a rule expired
 * an older version, or this one before a client uncovered it. Had the version come in time, they would not exist.
 */
export async function liftVersion(context: EngineContext, target: Target, change: NewHead): Promise<NewHead> {
  const { row } = change;
  if (change.head.versionId === row.versionId || row.withdrawn !== undefined) return change;
  const newest = await someVersions(context, { bucket: target.bucket.row.name, key: target.key });
  const above = newest.filter((version) => compareVersions(version.row, row) > 0);
  if (above.length === maxVersions) return change;
  const lastKept = above.findLastIndex(({ row: marker }) => !yields(context, target, { marker, row }));
  const markers = above.slice(lastKept + 1);
  if (markers.length === 0) return change;
  let head = lastKept < 0 ? headInstead(row, change.head) : change.head;
  if (markers.some((marker) => marker.row.versionId === NULL_VERSION)) head = withoutNull(head);
  const dropped = markers.flatMap(({ row: marker }) =>
    // The insertion has given a tie-breaker to a marker of its own millisecond.
    dropVersion(context, target, {
      row: marker.mtimeMs === row.mtimeMs ? { sequence: 0, ...marker } : marker,
    }),
  );
  return {
    ...change,
    head,
    conditions: [...change.conditions, ...markers.map((one) => rowUnchanged('versions', one.key, one))],
    operations: [...change.operations, ...dropped, ...putHead(withHead(target, change.head), head)],
  };
}

function yields(
  context: EngineContext,
  { bucket, key }: Target,
  { marker, row }: { readonly marker: VersionRow; readonly row: VersionRow },
): boolean {
  if (marker.isExpiry !== true) return false;
  if (marker.mtimeMs < (row.uncoveredMs ?? 0)) return true;
  if (marker.expired !== undefined) return compareVersions(row, marker.expired) > 0;
  // Markers from before release 0.10 don't name their version. It can't be one that wasn't due at their time.
  const { expiration } = expirationField(context, bucket.row, { key, row });
  return expiration === undefined || expiration.atMs > marker.mtimeMs;
}

/**
 * Returns the rows to add when a rule removes a noncurrent version. If that version has overtaken one that still waits
 * for replication, it may be the last proof of this, so the waiting version keeps a note.
 */
export async function noteOvertaken(
  context: EngineContext,
  target: Target,
  removed: ReadRow<VersionRow>,
): Promise<Batch> {
  const nothing: Batch = { conditions: [], operations: [] };
  const bucket = target.bucket.row;
  if (removed.row.replication === undefined || !bucket.settings.has('replication')) return nothing;
  const older = await someVersions(context, { bucket: bucket.name, key: target.key }, removed.key);
  const waiting = older.find(({ row }) => row.copies?.some(isWaiting) === true);
  if (waiting === undefined || waiting.row.isOvertaken === true) return nothing;
  return {
    conditions: [rowUnchanged('versions', waiting.key, waiting)],
    operations: rewriteVersion(target, { ...waiting.row, isOvertaken: true }).operations,
  };
}
