/** A later time that the clock catches up with gradually. */
interface Target {
  /** Milliseconds since 1970. */
  readonly timeMs: number;
  /** How much the clock may catch up, in milliseconds per millisecond that passes. */
  readonly pace: number;
}

/**
 * Clock that starts at a given time and then follows the monotonic clock. So changes of a wall clock do not affect it,
 * and it never goes back. Times are in milliseconds since 1970.
 */
export class SteadyClock {
  readonly #monotonic: () => number;
  #timeMs: number;
  #readMs: number;

  /** @param options.monotonic returns milliseconds since an arbitrary origin, from a clock that nobody can change */
  constructor(options: { readonly startMs: number; readonly monotonic: () => number }) {
    this.#monotonic = options.monotonic;
    this.#timeMs = options.startMs;
    this.#readMs = options.monotonic();
  }

  /**
   * Returns the current time.
   * @param target if the clock is behind this time, it catches up a part of the difference: the longer ago the last
   * call was, the larger the part
   */
  nowMs(target?: Target): number {
    const readMs = this.#monotonic();
    const passedMs = Math.max(0, readMs - this.#readMs);
    this.#readMs = readMs;
    this.#timeMs += passedMs;
    if (target !== undefined && target.timeMs > this.#timeMs) {
      this.#timeMs = Math.min(target.timeMs, this.#timeMs + passedMs * target.pace);
    }
    return Math.floor(this.#timeMs);
  }

  /** Moves the clock forward to a time that is known to have passed. */
  reach(timeMs: number): void {
    this.#timeMs = Math.max(this.#timeMs, timeMs);
  }
}

/**
 * How fast the clock of a store on a single machine catches up with that machine's wall clock: one hour in 32 hours. So
 * a wall clock that is wrong for a week, however far ahead, moves the store's clock by only five hours.
 */
export const loneClockPace = 1 / 32;

/**
 * Earliest time at which a store can have been created. A clock that shows an earlier time is wrong, because this
 * program did not exist then.
 */
const earliestMs = Date.UTC(2026, 0, 1);

/** Returns the time at which the clock of a new store starts: `wallMs`, unless that is impossibly early. */
export function firstTimeMs(wallMs: number): number {
  return Math.max(Math.floor(wallMs), earliestMs);
}
