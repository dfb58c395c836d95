/** Yields the items in order, `size` at a time. */
export function* slicesOf<T>(items: readonly T[], size: number): Generator<T[], void, undefined> {
  for (let first = 0; first < items.length; first += size) yield items.slice(first, first + size);
}

/** Returns the result of `work` for each item. It works on `size` items at a time, and stops at the first error. */
export async function inSlices<T, R>(
  items: readonly T[],
  size: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for (const slice of slicesOf(items, size)) results.push(...(await Promise.all(slice.map(work))));
  return results;
}
