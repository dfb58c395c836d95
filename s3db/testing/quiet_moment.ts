import { sleep } from '../../base/time/clock.ts';

/** Resolution of the times in an archive. */
const resolutionMs = 2;

/** Returns the current time, once the clock is far enough past it that an archive can tell later writes from it. */
export async function quietMoment(): Promise<number> {
  const timeMs = Date.now();
  while (Date.now() < timeMs + resolutionMs) await sleep(1);
  return timeMs;
}
