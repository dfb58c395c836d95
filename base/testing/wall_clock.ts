import { setImmediate } from 'node:timers/promises';

/** Resolves once the wall clock is more than `ms` ahead of now, so that rows with a delay of that length are due. */
export async function wallClockPasses(ms: number): Promise<void> {
  const endMs = Date.now() + ms;
  while (Date.now() <= endMs) await setImmediate();
}
