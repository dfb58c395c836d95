import { agreedTimeMs, type ClockReading } from './machine_clock.ts';
import { firstTimeMs, loneClockPace, SteadyClock } from '../../base/time/steady_clock.ts';

interface LogClockOptions {
  /** Returns the highest timestamp of any applied command; 0 if there is none. */
  readonly logTimeMs: () => number;
  /** Returns the latest time that a person has confirmed; 0 if there is none. */
  readonly confirmedMs?: () => number;
  /**
   * Reads the wall clock of each voter, including this replica; undefined for a voter that does not answer. Never
   * rejects.
   */
  readonly readClocks: () => Promise<readonly (ClockReading | undefined)[]>;
  /** Returns the time of this machine's wall clock in milliseconds since 1970. */
  readonly wall: () => number;
  readonly monotonic: () => number;
}

const compareEveryMs = 30_000;
/** Maximum age of a comparison of the machines' clocks. An older result is not used. */
const agreedForMs = 4 * compareEveryMs;
/**
 * How fast log time catches up with clocks that agree, after the whole cluster was switched off: a day in one and a
 * half hours. Clients know a log time that is at most half a minute old (`learned_time.ts`). In this half minute, log
 * time must advance by less than the ten minutes for which a request ID is valid.
 */
const agreedPace = 15;

/**
 * Log time as one replica knows it: the time in the log, plus the time since then by the monotonic clock. A leader uses
 * it as the timestamp of commands, so changes of its wall clock have no effect. Time during which no replica ran is
 * caught up when the clocks of most machines agree that it has passed. If there is only one machine, its clock is
 * followed slowly.
 */
export class LogClock {
  readonly #options: LogClockOptions;
  #clock: SteadyClock | undefined;
  /** Clock for the timestamps of a new database, until its first command is applied. Set only on a leader. */
  #first: { readonly startMs: number; readonly clock: SteadyClock } | undefined;
  #agreed: { readonly timeMs: number | 'one machine' | undefined; readonly readMs: number } | undefined;
  #comparing = false;

  constructor(options: LogClockOptions) {
    this.#options = options;
  }

  /** Returns the current log time in milliseconds since 1970. */
  nowMs(): number {
    // Time that a reading uses up is lost for catching up, and a lone machine reads far more often than it writes.
    return this.#nowMs(this.#agreed?.timeMs === 'one machine' ? this.#target() : undefined);
  }

  /** Returns the timestamp for a new command. Only this method compares wall clocks, and only a leader calls it. */
  stampMs(): number {
    void this.#compare();
    if (this.#options.logTimeMs() === 0) {
      const startMs = firstTimeMs(this.#options.wall());
      this.#first ??= { startMs, clock: new SteadyClock({ startMs, monotonic: this.#options.monotonic }) };
      return this.#first.clock.nowMs();
    }
    return this.#nowMs(this.#target());
  }

  #nowMs(target: Parameters<SteadyClock['nowMs']>[0]): number {
    const { logTimeMs, wall, monotonic } = this.#options;
    const loggedMs = logTimeMs();
    // Before the first command is applied, there is no log time to continue from.
    if (loggedMs === 0) return firstTimeMs(wall());
    this.#clock ??= this.#begunBy(loggedMs) ?? new SteadyClock({ startMs: loggedMs, monotonic });
    // Read the clock before moving it forward: log time already includes the time since the last reading.
    const nowMs = this.#clock.nowMs(target);
    const passedMs = Math.max(loggedMs, this.#options.confirmedMs?.() ?? 0);
    this.#clock.reach(passedMs);
    return Math.max(nowMs, passedMs);
  }

  /**
   * Returns the clock that gave the first commands their timestamps; undefined if another leader did that, which may
   * have started from another time.
   */
  #begunBy(loggedMs: number): SteadyClock | undefined {
    if (this.#first === undefined) return undefined;
    const { startMs, clock } = this.#first;
    return loggedMs >= startMs && loggedMs <= clock.nowMs() ? clock : undefined;
  }

  #target(): Parameters<SteadyClock['nowMs']>[0] {
    const { wall, monotonic } = this.#options;
    if (this.#agreed === undefined) return undefined;
    const { timeMs, readMs } = this.#agreed;
    const sinceMs = monotonic() - readMs;
    if (timeMs === undefined || sinceMs > agreedForMs) return undefined;
    if (timeMs === 'one machine') return { timeMs: wall(), pace: loneClockPace };
    return { timeMs: timeMs + sinceMs, pace: agreedPace };
  }

  async #compare(): Promise<void> {
    const { readClocks, monotonic } = this.#options;
    const readMs = monotonic();
    if (this.#comparing || readMs - (this.#agreed?.readMs ?? -Infinity) < compareEveryMs) return;
    this.#comparing = true;
    try {
      this.#agreed = { timeMs: agreedTimeMs(await readClocks()), readMs };
    } finally {
      this.#comparing = false;
    }
  }
}
