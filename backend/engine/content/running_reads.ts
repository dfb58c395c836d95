/** The reads of content that are under way in this process. */
export class RunningReads {
  readonly #monotonicMs: () => number;
  /** Start times, oldest first. */
  readonly #startsMs = new Map<symbol, number>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Notes that a read begins. Returns the function to call at its end. */
  begin(): () => void {
    const read = Symbol('read');
    this.#startsMs.set(read, this.#monotonicMs());
    return () => void this.#startsMs.delete(read);
  }

  /** Returns for how many milliseconds the oldest read has been under way. 0 if there is none. */
  longestMs(): number {
    const [startMs] = this.#startsMs.values();
    return startMs === undefined ? 0 : this.#monotonicMs() - startMs;
  }
}
