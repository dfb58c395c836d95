/** Writes the entries from which an undo brings back a former state of a key. */
import type { Operation } from '../../../s3db/database.ts';
import type { EngineContext } from '../context.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import { entriesOf, type UndoEntry } from '../rows/undo_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { storedAt } from '../store_time.ts';
import type { Target } from './targets.ts';

/** A version whose time is further ahead was written by a wrong clock. */
const maxAheadMs = 60_000;

export function hasWindow({ undo }: BucketRow): boolean {
  return undo !== undefined && undo.windowMs !== 0;
}

/** Returns when the version came to its key. */
export function sinceOf(row: VersionRow): number {
  return row.placedMs ?? row.mtimeMs;
}

/**
 * Returns the operation that records the end of a key's state. The bucket must have a window.
 * @param change.atMs when the successor begins, so that each moment has exactly one state. Default: now.
 */
export function keep(
  context: EngineContext,
  { bucket, key }: Target,
  { kind, version, atMs }: Pick<UndoEntry, 'kind' | 'version'> & { readonly atMs?: number | undefined },
): Operation {
  const nowMs = Math.floor(context.clock());
  const isAhead = version !== undefined && sinceOf(version) > nowMs + maxAheadMs;
  const sinceMs = version === undefined || isAhead ? 0 : sinceOf(version);
  const endedMs = isAhead ? nowMs : Math.max(atMs ?? nowMs, sinceMs + 1);
  const place = Buffer.allocUnsafe(12);
  place.writeUIntBE(endedMs, 0, 6);
  place.set(context.randomBytes(6), 6);
  return entriesOf(bucket.row.id, key)
    .at(place)
    .put({ bucket: bucket.row.name, kind, sinceMs, endedMs, ...storedAt(context, endedMs), version });
}
