import { crc32 } from '@node-rs/crc32';
import { essential, maxRowLocks, type Batch } from '../database.ts';
import type { RowName } from '../gathered_reads.ts';
import type { Statement } from './session.ts';

/** Locks of tables have the numbers below this, and so come before those of rows. */
const firstRowLock = 2 ** 32;

/** Lets one process at a time change the schema. */
export const schemaLock = 'select pg_advisory_xact_lock(-1)';

/** Each session holds this lock to its end: a restore alone, all others together. The result says whether it was free. */
export function useLock(isRestore: boolean): string {
  return `select pg_try_advisory_lock${isRestore ? '' : '_shared'}(-2)`;
}

/**
 * Returns the statement that takes the advisory locks for a round: shared ones for what its conditions read, and exclusive
 * ones for what it writes. Unlike row locks, they also cover rows that don't exist. All gateways take them in the same
 * order, so there are no deadlocks. The numbers of the locks must be the same in all versions.
 * @param receipts further rows that the round writes
 */
export function lockRows(batches: readonly Batch[], receipts: readonly RowName[]): Statement {
  /** Whether a lock is exclusive, by table and number. */
  const tables = new Map<string, Map<number, boolean>>();
  const locks = new Map<number, boolean>();
  const addRow = ({ table, key }: RowName, isExclusive: boolean): void => {
    const rows = tables.get(table) ?? new Map<number, boolean>();
    tables.set(table, rows);
    add(rows, [firstRowLock + crc32(key, crc32(table)), isExclusive]);
  };
  for (const row of receipts) addRow(row, true);
  for (const { conditions, operations } of batches) {
    for (const operation of operations) addRow(operation, true);
    for (const condition of conditions) {
      if (!('prefix' in condition)) addRow(condition, false);
      else if (condition.guard !== undefined) addRow(condition.guard, true);
      else if (condition.table !== essential.table) add(locks, [crc32(condition.table), true]);
    }
  }
  for (const [table, rows] of tables) {
    const isWhole = rows.size > maxRowLocks;
    add(locks, [crc32(table), isWhole]);
    if (!isWhole) for (const lock of rows) add(locks, lock);
  }
  const sorted = [...locks].sort(([a], [b]) => a - b);
  return {
    name: 'lock',
    text: `select count(case when sole then pg_advisory_xact_lock(id) else pg_advisory_xact_lock_shared(id) end)
      from unnest($1::bigint[], $2::boolean[]) as wanted(id, sole)`,
    values: [
      `{${sorted.map(([id]) => id).join()}}`,
      `{${sorted.map(([, isExclusive]) => isExclusive).join()}}`,
    ],
  };
}

function add(locks: Map<number, boolean>, [id, isExclusive]: readonly [number, boolean]): void {
  locks.set(id, isExclusive || locks.get(id) === true);
}
