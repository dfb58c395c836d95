import { withTimeout } from '../../base/async/waiting.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Clock } from '../../base/time/clock.ts';

/** Time limit for one call. */
export interface Deadline {
  readonly clock: Clock;
  readonly ms: number;
}

/** Returns the outcome of `promise`, or rejects with UnavailableError after `ms`. A later outcome is ignored. */
export function withDeadline<T>(promise: Promise<T>, limit: Deadline): Promise<T> {
  return withTimeout(promise, {
    ...limit,
    late: () => {
      throw new UnavailableError(`no answer in ${limit.ms} ms`);
    },
  });
}

/**
 * Lets another part of the code interrupt a wait. Supports one wait at a time. Unlike Promise.race, it keeps no
 * references to finished promises.
 */
export class Interruptible {
  #error: Error | undefined;
  #reject: ((error: Error) => void) | undefined;

  /** Rejects the current wait and all later ones with the first `error` that was given. */
  interrupt(error: Error): void {
    this.#error ??= error;
    this.#reject?.(this.#error);
  }

  /** Returns the outcome of `promise`, or rejects when interrupted. */
  wait<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      promise.then(resolve, reject);
      this.#reject = reject;
      if (this.#error !== undefined) reject(this.#error);
    });
  }
}

/** Returns the reason why a signal was aborted, as an Error. */
export function abortReason(signal: AbortSignal): Error {
  const reason: unknown = signal.reason;
  return reason instanceof Error ? reason : new Error('the request was aborted', { cause: reason });
}
