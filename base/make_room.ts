/** Drops the entry that was added first, if a table already has the maximum number of entries. */
export function makeRoom<Key>(table: Map<Key, unknown>, maxEntries: number): void {
  if (table.size < maxEntries) return;
  const oldest = table.keys().next();
  if (oldest.done !== true) table.delete(oldest.value);
}
