import { Violation } from '../operators/violation.ts';
import { pause } from './pause.ts';
import type { Program } from './program.ts';
import type { Store } from './store.ts';

/** Runs the steps of a program at its pace, and counts them. */
export class Worker {
  readonly name: string;
  readonly #program: Program;
  readonly #store: Pick<Store, 'hasRestartedSince'>;
  #steps = 0;
  #repeated = 0;
  #slowestMs = 0;

  constructor(
    name: string,
    { program, store }: { program: Program; store: Pick<Store, 'hasRestartedSince'> },
  ) {
    this.name = name;
    this.#program = program;
    this.#store = store;
  }

  /**
   * Works until the signal, and finishes the step that it has begun.
   * @throws Violation if a step fails while no restart is under way, or gets a wrong answer
   */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const nextMs = performance.now() + this.#program.paceMs;
      while (!(await this.#attempt())) this.#repeated++;
      this.#steps++;
      await pause(nextMs, signal);
    }
  }

  /** Runs the program's own check, and returns its line of the report. */
  async check(): Promise<string> {
    const checked = await this.#program.check();
    const slowest = (this.#slowestMs / 1000).toFixed(1);
    return `${this.#steps} steps, ${this.#repeated} repeated, slowest ${slowest} s; ${checked}`;
  }

  async #attempt(): Promise<boolean> {
    const beginMs = performance.now();
    try {
      await this.#program.step(this.#steps);
    } catch (cause) {
      if (!(cause instanceof Violation) && (await this.#store.hasRestartedSince(beginMs))) return false;
      throw new Violation(`step ${this.#steps} of ${this.name} has failed`, { cause });
    }
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - beginMs);
    return true;
  }
}
