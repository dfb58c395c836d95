/** Number of parallel transfers. Browsers open six connections to a host; two stay free for browsing. */
export const maxParallel = 4;

/** Runs `work` for all items, a few at a time. After a failure it starts no more, waits for the rest, and throws. */
export async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const waiting = items.values();
  const errors: unknown[] = [];
  const worker = async (): Promise<void> => {
    for (const item of waiting) {
      if (errors.length > 0) return;
      await work(item).catch((error: unknown) => errors.push(error));
    }
  };
  await Promise.all(Array.from({ length: maxParallel }, worker));
  if (errors.length > 0) throw errors[0];
}
