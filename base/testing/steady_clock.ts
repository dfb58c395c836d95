import { setInterval } from 'node:timers';
import type { Clock } from '../time/clock.ts';

const stepMs = 5;
let elapsedMs = 0;
const timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();
let ticker: NodeJS.Timeout | undefined;

/**
 * A clock that runs by itself, but only while this process does: each turn of the event loop moves it by 5 ms at most.
 * So a busy machine or a long garbage collection ends no short timeout of parts that work in memory.
 */
export const steadyClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => elapsedMs,
  after: (delayMs, callback) => {
    const timer = { atMs: elapsedMs + delayMs, callback };
    timers.add(timer);
    ticker ??= setInterval(tick, stepMs).unref();
    return () => timers.delete(timer);
  },
};

function tick(): void {
  elapsedMs += stepMs;
  const due = [...timers].filter(({ atMs }) => atMs <= elapsedMs).sort((a, b) => a.atMs - b.atMs);
  for (const timer of due) if (timers.delete(timer)) timer.callback();
}
