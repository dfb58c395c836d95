/**
 * Returns a function that calls `make`, and reuses its result for `ms` milliseconds, or until that calls `expire`.
 * @param keyOf returns what the result depends on. When that changes, the result is made again.
 */
export function reusedFor<T>(ms: number, make: (expire: () => void) => T, keyOf?: () => string): () => T {
  let last: { readonly atMs: number; readonly key: string | undefined; readonly result: T } | undefined;
  return () => {
    const [nowMs, key] = [performance.now(), keyOf?.()];
    if (last === undefined || nowMs - last.atMs > ms || key !== last.key)
      last = { atMs: nowMs, key, result: make(() => (last = undefined)) };
    return last.result;
  };
}
