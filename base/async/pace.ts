import { given } from '../given.ts';
import { foregroundClock, sleep, type Clock } from '../time/clock.ts';

/** Amount per second, or a function that returns it if it can change. */
export type Rate = number | (() => number);

/** Resolves when clients leave room for the next piece of work; see `Admission`. */
export type Turn = (signal: AbortSignal | undefined) => Promise<void> | undefined;

interface PaceOptions {
  /** Maximum rate, for example in bytes per second. Infinity for no limit. */
  readonly perSecond: Rate;
  /** Size of a burst: after idle time, the work of this many milliseconds may be done at once. Default: 1000. */
  readonly burstMs?: number;
  /** Default: the machine's clock, with timers that keep the process alive. */
  readonly clock?: Clock;
  /** Awaited for each piece of work, also while the rate has no limit. */
  readonly turn?: Turn | undefined;
}

/** Limits the rate of background work, so that disks and network stay available for requests. */
export class Pace {
  readonly #perSecond: () => number;
  readonly #burstMs: number;
  readonly #clock: Clock;
  readonly #turn: Turn | undefined;
  /** Time at which all work requested so far would be done at the maximum rate. */
  #doneMs = Number.NEGATIVE_INFINITY;
  /** Rate by which `#doneMs` was computed. */
  #lastRate = 0;
  readonly #longestSleepMs: number;

  constructor(options: PaceOptions) {
    const { perSecond, burstMs = 1000, clock = foregroundClock } = options;
    this.#perSecond = typeof perSecond === 'number' ? () => perSecond : perSecond;
    if (!(this.#perSecond() > 0)) throw new RangeError(`a rate must be above 0, not ${this.#perSecond()}`);
    this.#burstMs = burstMs;
    this.#clock = clock;
    this.#turn = options.turn;
    this.#longestSleepMs = typeof perSecond === 'number' ? Infinity : 1000;
  }

  /**
   * Resolves when the rate allows `amount` more work. Call it before or after each piece of work. A change of the rate
   * ends the wait, so that a rate that was far too low holds nothing up afterwards.
   * @throws the signal's reason if it aborts first
   */
  async take(amount: number, signal?: AbortSignal): Promise<void> {
    if (this.#turn !== undefined) await this.#turn(signal);
    signal?.throwIfAborted();
    const rate = this.#perSecond();
    if (rate === Infinity) return;
    const nowMs = this.#clock.monotonicMs();
    if (rate !== this.#lastRate) this.#doneMs = Math.min(this.#doneMs, nowMs);
    this.#lastRate = rate;
    this.#doneMs = Math.max(this.#doneMs, nowMs - this.#burstMs) + (amount / rate) * 1000;
    for (let ms = this.#doneMs - nowMs; ms > 0 && this.#perSecond() === rate; ms -= this.#longestSleepMs) {
      await sleep(Math.min(ms, this.#longestSleepMs), { clock: this.#clock, ...given({ signal }) });
      signal?.throwIfAborted();
    }
  }
}
