/** Returns a function that calls `make`, and reuses its result for `ms` milliseconds, or until that calls `expire`. */
export function reusedFor<T>(ms: number, make: (expire: () => void) => T): () => T {
  let last: { readonly atMs: number; readonly result: T } | undefined;
  return () => {
    const nowMs = performance.now();
    if (last === undefined || nowMs - last.atMs > ms)
      last = { atMs: nowMs, result: make(() => (last = undefined)) };
    return last.result;
  };
}
