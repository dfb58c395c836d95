import { byteString } from '../base/bytes/byte_string.ts';
import { maxRowLocks, type Batch } from './database.ts';

/** The rows that one transaction reads or writes. It keeps those of each table within `maxRowLocks`. */
export class LockedRows {
  readonly #rows = new Map<string, Set<string>>();

  /** Adds the rows of a batch, unless a table would then have too many. The first batch always fits. */
  add({ conditions, operations }: Batch): boolean {
    const added = new Map<string, Set<string>>();
    for (const item of [...conditions, ...operations]) {
      const row = 'key' in item ? item : item.guard;
      if (row === undefined) continue;
      const name = byteString(row.key);
      if (this.#rows.get(row.table)?.has(name) === true) continue;
      added.set(row.table, (added.get(row.table) ?? new Set<string>()).add(name));
    }
    const locksTable = [...added].some(
      ([table, rows]) => rows.size + (this.#rows.get(table)?.size ?? 0) > maxRowLocks,
    );
    if (locksTable && this.#rows.size > 0) return false;
    for (const [table, rows] of added) {
      const known = this.#rows.get(table);
      if (known === undefined) this.#rows.set(table, rows);
      else for (const row of rows) known.add(row);
    }
    return true;
  }
}

/** Divides items, in their order, into groups whose rows fit into one batch without locking a table. */
export function* withinRowLocks<Item>(
  items: Iterable<Item>,
  rowsOf: (item: Item) => Batch,
): Generator<Item[]> {
  let group: Item[] = [];
  let locked = new LockedRows();
  for (const item of items) {
    const rows = rowsOf(item);
    if (!locked.add(rows)) {
      yield group;
      group = [];
      locked = new LockedRows();
      locked.add(rows);
    }
    group.push(item);
  }
  if (group.length > 0) yield group;
}
