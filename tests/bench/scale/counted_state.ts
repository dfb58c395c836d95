import type { GlobalState } from '../../../backend/state/global_state.ts';

export interface StateCounts {
  rowsRead: number;
  writes: number;
}

/** Returns the same metadata, and counts of the rows read from it and of its writes. The caller may reset them. */
export function countedState(inner: GlobalState): {
  readonly state: GlobalState;
  readonly counts: StateCounts;
} {
  const counts = { rowsRead: 0, writes: 0 };
  const counted =
    <A extends unknown[], R>(count: keyof StateCounts, call: (...args: A) => R) =>
    (...args: A): R => {
      counts[count] += 1;
      return call(...args);
    };
  const state: GlobalState = {
    get: counted('rowsRead', inner.get.bind(inner)),
    exists: counted('rowsRead', inner.exists.bind(inner)),
    set: counted('writes', inner.set.bind(inner)),
    delete: counted('writes', inner.delete.bind(inner)),
    batch: counted('writes', inner.batch.bind(inner)),
    async *listKeys(table, prefix) {
      for await (const key of inner.listKeys(table, prefix)) {
        counts.rowsRead += 1;
        yield key;
      }
    },
    async scan(request, options) {
      const page = await inner.scan(request, options);
      counts.rowsRead += page.items.length + page.prefixes.length;
      return page;
    },
    timeMs: () => inner.timeMs(),
    close: () => inner.close(),
  };
  return { state, counts };
}
