import { sleep, systemClock, type Clock } from '../time/clock.ts';
import type { Job } from './job.ts';

/** A job wakes its loop when it learns its order, so this is only an upper limit. */
const awaitOrderMs = 60_000;

export interface WorkLoopOptions {
  /** Name of the loop, for the error message when it is closed. */
  readonly name: string;
  /**
   * Does one round of work.
   * @returns the pause until the next one in milliseconds; 0 for no pause
   */
  readonly turn: (signal: AbortSignal) => Promise<number>;
  /**
   * Called with the error of a failed round, unless the loop was closed.
   * @returns the pause until the next round in milliseconds; 0 for no pause
   */
  readonly failed: (error: unknown) => number;
  /** Jobs that the rounds work on. The first round waits until they know whether they are paused. */
  readonly jobs?: readonly Job[] | undefined;
  /** Clock for the pauses. Default: the machine's. */
  readonly clock?: Clock;
}

/** Runs background work in rounds with pauses in between, until it is closed. Does not keep the process alive. */
export class WorkLoop {
  readonly #options: WorkLoopOptions;
  readonly #stopping = new AbortController();
  #pause = new AbortController();
  #woken = false;
  #running: Promise<void> | undefined;

  constructor(options: WorkLoopOptions) {
    this.#options = options;
    for (const job of options.jobs ?? []) job.drivenBy(this);
  }

  /** Aborted when the loop is closed. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /** Reports that there may be work. Ends the current pause, or skips the one after the current round. */
  wake(): void {
    this.#woken = true;
    this.#pause.abort();
  }

  /** Closes the loop. Resolves when the current round has ended. */
  async close(): Promise<void> {
    this.#stopping.abort(new Error(`${this.#options.name} is closed`));
    this.#pause.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.signal.aborted) {
      this.#woken = false;
      await this.#rest(await this.#turn());
    }
  }

  async #rest(pauseMs: number): Promise<void> {
    if (this.#woken || this.signal.aborted || pauseMs === 0) return;
    const { clock = systemClock } = this.#options;
    this.#pause = new AbortController();
    await sleep(pauseMs, { clock, signal: this.#pause.signal });
  }

  async #turn(): Promise<number> {
    const { turn, failed, jobs = [] } = this.#options;
    if (jobs.some((job) => job.awaitsOrder)) return awaitOrderMs;
    try {
      return await turn(this.signal);
    } catch (error) {
      return this.signal.aborted ? 0 : failed(error);
    }
  }
}
