import type { ScanPage } from '../../s3db/database.ts';
import type { Row } from '../state/state_rows.ts';
import { summaryOfEvent } from './event_json.ts';
import { isReadEvent } from './minio_rules.ts';

interface Events {
  /** Yields the rows, oldest first. */
  readonly pages: () => AsyncIterable<ScanPage>;
  readonly bodyOf: (row: Row) => string;
}

/**
 * Yields the rows beyond a limit, page by page: the oldest events of the accounts that have the most. So an account with
 * many events doesn't displace those of others. Strangers may cause events of reads, so those get only the room that
 * changes leave.
 */
export async function* surplusOf(
  { pages, bodyOf }: Events,
  { limit, signal }: { readonly limit: number; readonly signal: AbortSignal },
): AsyncGenerator<{ readonly rows: readonly Row[]; readonly hasChanges: boolean }> {
  const surplus = { changes: new Map<string, number>(), reads: new Map<string, number>() };
  const add = (row: Row, step: number): number => {
    const { name, account } = summaryOfEvent(bodyOf(row));
    const counts = isReadEvent(name) ? surplus.reads : surplus.changes;
    const count = (counts.get(account) ?? 0) + step;
    counts.set(account, count);
    return count;
  };
  for await (const { items } of pages()) {
    if (signal.aborted) return;
    for (const row of items) add(row, 1);
  }
  let room = limit;
  for (const counts of [surplus.changes, surplus.reads]) {
    const share = fairShare([...counts.values()], room);
    for (const [account, count] of counts) {
      counts.set(account, Math.max(0, count - share));
      room -= Math.min(count, share);
    }
  }
  const [hasChanges = false, hasReads] = [surplus.changes, surplus.reads].map((counts) =>
    counts.values().some((count) => count > 0),
  );
  if (!hasChanges && hasReads !== true) return;
  for await (const { items } of pages()) {
    if (signal.aborted) return;
    yield { rows: items.filter((row) => add(row, -1) >= 0), hasChanges };
  }
}

/** Returns the largest number that each account can have at most, so that all together have at most `total`. */
function fairShare(counts: readonly number[], total: number): number {
  let left = total;
  for (const [at, count] of counts.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(left / (counts.length - at));
    if (count > share) return share;
    left -= count;
  }
  return Infinity;
}
