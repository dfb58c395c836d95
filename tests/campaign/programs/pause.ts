import { setTimeout as sleep } from 'node:timers/promises';

/** Waits until a time of `performance.now`, or until the signal. */
export async function pause(untilMs: number, signal: AbortSignal): Promise<void> {
  await sleep(Math.max(0, untilMs - performance.now()), undefined, { signal }).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}
