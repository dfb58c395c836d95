import type { GlobalState } from '../../state/global_state.ts';
import { contentIdOfDeleted, deletedPrefix } from '../rows/row_keys.ts';
import { decodeDeleted } from '../rows/deleted_row.ts';
import { keptObject, undoEntries, undoLogs } from '../rows/undo_rows.ts';
import { lifecycleProgress } from '../lifecycle/lifecycle_progress.ts';

const dayMs = 24 * 60 * 60 * 1000;
const garbageSample = 1000;
const maxBuckets = 10_000;

/** Returns the share of all content IDs that come before this one. It is above 0. */
export function shareBefore(contentId: Uint8Array): number {
  return (Buffer.from(contentId).readUInt32BE(0) + 1) / 2 ** 32;
}

/**
 * Counts the content that waits for garbage collection, or is kept for undo. Of more than 1000, it reads a sample: content IDs
 * are evenly distributed, so the last ID of the sample tells which share of all it is.
 * @param dueMs content that was deleted before this time is also counted as `due`
 */
export async function countGarbage(
  state: Pick<GlobalState, 'scan'>,
  dueMs: number,
): Promise<{ readonly pending: number; readonly due: number }> {
  const page = await state.scan({ table: 'objects', prefix: deletedPrefix(), limit: garbageSample });
  const rows = page.items.flatMap(({ key, value }) => {
    const id = contentIdOfDeleted(key);
    return id === undefined ? [] : { id, isDue: decodeDeleted(value).deletedMs < dueMs };
  });
  const last = page.next === undefined ? undefined : rows.at(-1);
  const share = last === undefined ? 1 : shareBefore(last.id);
  return {
    pending: Math.round(rows.length / share) + (await countKept(state)),
    due: Math.round(rows.filter(({ isDue }) => isDue).length / share),
  };
}

/** Entries aren't evenly distributed, so of more than 1000 it takes the counts of the last expiry. */
async function countKept(state: Pick<GlobalState, 'scan'>): Promise<number> {
  const page = await state.scan({ table: 'state', prefix: undoEntries.key, limit: garbageSample });
  const seen = page.items.filter(({ value }) => keptObject(undoEntries.decode(value)) !== undefined).length;
  if (page.next === undefined) return seen;
  const { items } = await state.scan({ table: 'state', prefix: undoLogs.key, limit: maxBuckets });
  return Math.max(
    seen,
    items.reduce((sum, { value }) => sum + undoLogs.decode(value).versions, 0),
  );
}

/**
 * Counts the buckets for which lifecycle rules have ever run, at most 10,000, and those of them whose pass for this day
 * isn't complete.
 */
export async function countLifecyclePasses(
  state: Pick<GlobalState, 'scan'>,
  nowMs: number,
): Promise<{ readonly buckets: number; readonly pending: number }> {
  const { items } = await state.scan({ table: 'state', prefix: lifecycleProgress.key, limit: maxBuckets });
  const midnightMs = Math.floor(nowMs / dayMs) * dayMs;
  const pending = items
    .map(({ value }) => lifecycleProgress.decode(value))
    .filter(({ place, roundMs }) => place !== undefined || roundMs < midnightMs);
  return { buckets: items.length, pending: pending.length };
}
