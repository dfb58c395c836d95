import { InFlight } from '../base/async/in_flight.ts';
import { sweepMs } from './limits.ts';

/** An operation that must make progress before a deadline. */
export interface Due {
  /** Deadline, by `performance.now()`. It may only be moved to a later time. */
  dueMs: number;
  onDue(): void;
  /** Set by `Deadlines`. */
  dueId?: number;
}

/** Longest time between two checks. Timers can't hold every deadline that a caller may give. */
const longestWaitMs = 60_000;

/**
 * Checks the deadlines of all active operations with one timer, because one for each call would cost more than the calls.
 * It fires at the earliest deadline, so calls that end in time hardly ever wake the process.
 */
export class Deadlines {
  readonly #dues = new InFlight<Due>();
  #lastId = 0;
  #timer: NodeJS.Timeout | undefined;
  #sweepAtMs = Infinity;

  add(due: Due): void {
    this.#dues.set((due.dueId ??= ++this.#lastId), due);
    this.#sweepBy(due.dueMs);
    this.#timer?.ref();
  }

  delete(due: Due): void {
    if (due.dueId !== undefined) this.#dues.delete(due.dueId);
    if (this.#dues.size === 0) this.#timer?.unref();
  }

  /** Drops all deadlines and stops the timer at once. */
  close(): void {
    this.#dues.clear();
    clearTimeout(this.#timer);
    this.#sweepAtMs = Infinity;
  }

  #sweepBy(dueMs: number): void {
    if (dueMs + sweepMs >= this.#sweepAtMs) return;
    const nowMs = performance.now();
    const waitMs = Math.min(Math.max(Math.ceil(dueMs - nowMs), sweepMs), longestWaitMs);
    clearTimeout(this.#timer);
    this.#sweepAtMs = nowMs + waitMs;
    this.#timer = setTimeout(() => this.#sweep(), waitMs);
  }

  #sweep(): void {
    this.#sweepAtMs = Infinity;
    const nowMs = performance.now();
    let earliestMs = Infinity;
    for (const due of this.#dues.values()) {
      if (due.dueMs > nowMs) {
        earliestMs = Math.min(earliestMs, due.dueMs);
        continue;
      }
      this.delete(due);
      due.onDue();
    }
    if (this.#dues.size > 0) this.#sweepBy(earliestMs);
  }
}

/**
 * Returns how long this process was suspended, based on a timer that was due after `periodMs` but fired after
 * `elapsedMs`. Messages of a peer could not be received in that time, so the peer does not count as silent.
 */
export function pausedMs(elapsedMs: number, periodMs: number): number {
  return elapsedMs > 2 * periodMs ? elapsedMs - periodMs : 0;
}
