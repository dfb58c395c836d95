import type { DiskCalls } from '../../base/files/disk_calls.ts';
import type { IndexStorage } from '../../base/level/index_storage.ts';

/** Returns an index whose reads and writes count as calls to the store's disk: they fail it if they hang, and fail with it. */
export function watchedIndex(inner: IndexStorage, calls: DiskCalls): IndexStorage {
  return {
    get: (key) => calls.watch(() => inner.get(key)),
    write: (operations) => calls.watch(() => inner.write(operations)),
    async *entries(range) {
      const entries = inner.entries(range)[Symbol.asyncIterator]();
      try {
        for (;;) {
          const next = await calls.watch(() => entries.next());
          if (next.done === true) return;
          yield next.value;
        }
      } finally {
        // This would wait for a read that hangs. Closing the index ends the iteration too.
        if (calls.failure === undefined) await entries.return?.();
      }
    },
    clear: () => inner.clear(),
    close: () => inner.close(),
    destroy: () => inner.destroy(),
  };
}
