interface LearnedTimeOptions {
  /** Asks the database for its log time. Returns undefined if the database's version does not report it. */
  readonly ask: (timeoutMs: number, signal?: AbortSignal) => Promise<number | undefined>;
  /**
   * Returns the wall clock's time in milliseconds since 1970. Used for request IDs if the database does not report its
   * time.
   */
  readonly wall?: () => number;
  readonly monotonic?: () => number;
}

interface Reading {
  /** Log time in milliseconds since 1970; undefined if the database does not report it. */
  readonly timeMs: number | undefined;
  readonly readMs: number;
}

const refreshAfterMs = 10_000;
/**
 * How long a reading may be used. Even while log time catches up with real time (`log_clock.ts`), it advances by less
 * than the validity of a request ID in this period.
 */
const goodForMs = 30_000;
const refreshTimeoutMs = 5000;

/**
 * Log time as a client knows it: the last time that the database reported, plus the time since then by the monotonic
 * clock. Request IDs are judged by log time. So the IDs of this client are accepted even if its own wall clock is
 * wrong.
 */
export class LearnedTime {
  readonly #options: LearnedTimeOptions;
  readonly #wall: () => number;
  readonly #monotonic: () => number;
  #reading: Reading | undefined;
  #refreshing = false;
  #isDoubted = false;

  constructor(options: LearnedTimeOptions) {
    this.#options = options;
    this.#wall = options.wall ?? (() => Date.now());
    this.#monotonic = options.monotonic ?? (() => performance.now());
  }

  /** Returns milliseconds since 1970; undefined until the time is known, or if the database does not report it. */
  nowMs(): number | undefined {
    if (this.#reading?.timeMs === undefined) return undefined;
    return Math.floor(this.#reading.timeMs + this.#monotonic() - this.#reading.readMs);
  }

  /** Returns whether the last reading may still be used. Renews an old one in the background. */
  keepRecent(): boolean {
    const ageMs = this.#monotonic() - (this.#reading?.readMs ?? -Infinity);
    if (ageMs > goodForMs || this.#isDoubted) return false;
    if (ageMs > refreshAfterMs) void this.#refresh();
    return true;
  }

  /**
   * Returns the time for a new request ID. Asks the database first if the last reading is too old.
   * @throws the errors of `ask`
   */
  async forRequestId(timeoutMs: number, signal?: AbortSignal): Promise<number> {
    if (!this.keepRecent()) await this.ask(timeoutMs, signal);
    return this.nowMs() ?? this.#wall();
  }

  /**
   * Asks the database for its time.
   * @throws the errors of the database's client
   */
  async ask(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    const timeMs = await this.#options.ask(timeoutMs, signal);
    this.#reading = { timeMs, readMs: this.#monotonic() };
    this.#isDoubted = false;
  }

  /** Ends the use of the last reading. Call it when a request ID has expired, because a confirmed time moves log time at once. */
  doubt(): void {
    this.#isDoubted = true;
    void this.#refresh();
  }

  async #refresh(): Promise<void> {
    if (this.#refreshing) return;
    this.#refreshing = true;
    try {
      await this.ask(refreshTimeoutMs);
    } catch {
      // Ignore the error: the last reading is still valid. When it is not, creating a request ID asks again and reports
      // the error.
    } finally {
      this.#refreshing = false;
    }
  }
}
