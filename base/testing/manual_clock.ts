import type { Clock } from '../time/clock.ts';

/** A clock that a test moves. */
export class ManualClock implements Clock {
  readonly startMs = 1_700_000_000_000;
  #elapsedMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();

  nowMs(): number {
    return this.startMs + this.#elapsedMs;
  }

  monotonicMs(): number {
    return this.#elapsedMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.#elapsedMs + delayMs, callback };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  /** Advances the clock by `ms`, calls the timers that are due, and lets the resulting work run. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.#elapsedMs + ms;
    for (;;) {
      const due = [...this.#timers]
        .filter((timer) => timer.atMs <= untilMs)
        .sort((a, b) => a.atMs - b.atMs)[0];
      if (due === undefined) break;
      this.#timers.delete(due);
      this.#elapsedMs = due.atMs;
      due.callback();
      await new Promise(setImmediate);
    }
    this.#elapsedMs = untilMs;
    await new Promise(setImmediate);
  }
}
