/**
 * Calls `work` for each item, at most `concurrency` at a time, and returns the results in the order of the items. After a
 * failure no further call begins, and the first error is thrown when the running ones have ended.
 * @param concurrency a function if the limit can change meanwhile
 */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  concurrency: number | (() => number),
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const errors: unknown[] = [];
  const limit = typeof concurrency === 'number' ? (): number => concurrency : concurrency;
  const ended = Promise.withResolvers<undefined>();
  let [next, running] = [0, 0];
  const run = async (at: number): Promise<void> => {
    running += 1;
    try {
      results[at] = await work(items[at] as Item);
    } catch (error) {
      errors.push(error);
    }
    running -= 1;
    fill();
  };
  const fill = (): void => {
    while (errors.length === 0 && next < items.length && running < limit()) void run(next++);
    if (running === 0) ended.resolve(undefined);
  };
  fill();
  await ended.promise;
  if (errors.length > 0) throw errors[0];
  return results;
}
