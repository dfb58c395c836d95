interface LockClocks {
  /** Returns milliseconds since 1970. */
  readonly wall: () => number;
  /** Returns milliseconds of a monotonic clock, which nobody can set. */
  readonly monotonic: () => number;
  /** Returns the store's time. Undefined while it isn't known. */
  readonly store: () => number | undefined;
}

/** A wall clock that has jumped ahead this far counts once the store's time agrees, as after a start without a battery. */
const correctionMs = 3_600_000;
/** A confirmed time can be this old. */
const sameMs = 600_000;

/**
 * Clock that decides when a retention ends: both the machine's wall clock and the store's time must have reached the
 * end. So a wall clock that is wrong at the start, or jumps ahead later, ends no retention early.
 */
export class LockClock {
  readonly #clocks: LockClocks;
  readonly #openedWallMs: number;
  readonly #openedMs: number;
  #latestMs = 0;

  constructor(clocks: LockClocks) {
    this.#clocks = clocks;
    this.#openedWallMs = clocks.wall();
    this.#openedMs = clocks.monotonic();
  }

  /** Returns milliseconds since 1970. Goes back only if the store's time shows that a wall clock was wrong. */
  nowMs(): number {
    const { wall, monotonic, store } = this.#clocks;
    const passedMs = monotonic() - this.#openedMs;
    const [wallMs, storeMs = Infinity] = [wall(), store()];
    const isCorrected =
      wallMs - this.#openedWallMs - passedMs > correctionMs && Math.abs(wallMs - storeMs) < sameMs;
    const nowMs = Math.floor(isCorrected ? wallMs : Math.min(wallMs, this.#openedWallMs + passedMs));
    this.#latestMs = Math.max(this.#latestMs, nowMs);
    return Math.min(this.#latestMs, storeMs);
  }
}
