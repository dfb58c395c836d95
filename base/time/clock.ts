/** Wall clock and timers. */
export interface Clock {
  /** Returns milliseconds since 1970. */
  nowMs(): number;
  /** Returns the milliseconds of a clock that is never adjusted. */
  monotonicMs(): number;
  /** Calls `callback` once after `delayMs`. Returns a function that cancels the call. */
  after(delayMs: number, callback: () => void): () => void;
}

/** The machine's clock. Its timers don't keep the process alive. */
export const systemClock: Clock = machineClock({ keepsProcess: false });

/** The machine's clock, with timers that keep the process alive: for work that the process was started for. */
export const foregroundClock: Clock = machineClock({ keepsProcess: true });

function machineClock({ keepsProcess }: { readonly keepsProcess: boolean }): Clock {
  return {
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    after: (delayMs, callback) => {
      // For a deadline that has just passed, Node.js would print a warning into the log.
      const timer = setTimeout(callback, Math.max(0, delayMs));
      if (!keepsProcess) timer.unref();
      return () => {
        clearTimeout(timer);
      };
    },
  };
}

/**
 * Resolves after `ms`, or as soon as the signal aborts. Unlike `setTimeout` of node:timers/promises, it doesn't reject,
 * and it can use another clock than the machine's.
 */
export function sleep(
  ms: number,
  options: { readonly clock?: Clock; readonly signal?: AbortSignal } = {},
): Promise<void> {
  const { clock = foregroundClock, signal } = options;
  return new Promise((resolve) => {
    const done = (): void => {
      cancel();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const cancel = clock.after(ms, done);
    signal?.addEventListener('abort', done);
    if (signal?.aborted === true) done();
  });
}
