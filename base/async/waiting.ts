import { foregroundClock, type Clock } from '../time/clock.ts';

export interface Timeout<L> {
  readonly ms: number;
  /**
   * Called if the promise doesn't settle within `ms`. What it returns or throws becomes the outcome of `withTimeout`.
   */
  readonly late: () => L;
  /** Default: the machine's clock, with timers that keep the process alive. */
  readonly clock?: Clock;
}

/**
 * Returns the outcome of `promise`, or that of `late` if the promise doesn't settle in time. A later outcome of the
 * promise is ignored.
 */
export function withTimeout<T, L = never>(promise: Promise<T>, timeout: Timeout<L>): Promise<T | L> {
  const { ms, late, clock = foregroundClock } = timeout;
  return new Promise((resolve, reject) => {
    const cancel = clock.after(ms, () => {
      try {
        resolve(late());
      } catch (error) {
        // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- passes on what `late` throws
        reject(error);
      }
    });
    promise.then(resolve, reject).finally(cancel);
  });
}

/**
 * Returns the outcome of `run`, or rejects as soon as the signal aborts. The operation itself continues, but its outcome
 * is ignored.
 */
export async function abortable<T>(signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
  if (signal === undefined) return run();
  signal.throwIfAborted();
  const running = run();
  let onAbort: (() => void) | undefined;
  const aborted = new Promise<never>((_, reject) => {
    onAbort = () =>
      reject(signal.reason instanceof Error ? signal.reason : new Error('the call was cancelled'));
    signal.addEventListener('abort', onAbort);
  });
  try {
    return await Promise.race([running, aborted]);
  } finally {
    if (onAbort !== undefined) signal.removeEventListener('abort', onAbort);
    // After an abort, the operation continues until its own deadline. The caller already has the reason.
    running.catch(() => undefined);
  }
}

/** Lets any number of callers wait until `wakeAll` wakes all of them. */
export class Waiters {
  readonly #wakers = new Set<() => void>();

  /** Number of callers that are waiting. */
  get size(): number {
    return this.#wakers.size;
  }

  /** Resolves after `ms`, or as soon as `wakeAll` is called. */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#wakers.delete(wake);
        resolve();
      };
      const cancel = foregroundClock.after(ms, wake);
      this.#wakers.add(wake);
    });
  }

  wakeAll(): void {
    for (const wake of [...this.#wakers]) wake();
  }
}
