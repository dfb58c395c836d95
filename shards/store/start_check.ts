import { sleep } from '../../base/time/clock.ts';
import { isNoDescriptor } from '../../base/system_errors.ts';
import { StoreClosedError } from '../errors.ts';

/** One part of the check. It may be run again, and ends soon after the signal aborts. */
type Step = (signal: AbortSignal) => Promise<void>;

const retryMs = 1000;
const maxRetries = 60;

/** The work of a start that grows with the store's data, and so runs while the store already serves. */
export class StartCheck {
  readonly #steps: readonly Step[];
  readonly #stop = new AbortController();
  #running: Promise<void> | undefined;
  #failure: Error | undefined;

  constructor(steps: readonly Step[]) {
    this.#steps = steps;
  }

  /** The error of the step that failed. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  start(): void {
    // `failure` keeps the error.
    this.passed().catch(() => undefined);
  }

  /**
   * Resolves when all steps are done.
   * @throws the error of a step, StoreClosedError
   */
  passed(): Promise<void> {
    return (this.#running ??= this.#run());
  }

  /** Ends the check. Resolves when no step runs any more. */
  async stop(): Promise<void> {
    this.#stop.abort(new StoreClosedError());
    await Promise.allSettled([this.#running]);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    try {
      for (const step of this.#steps) await runStep(step, signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#failure = error instanceof Error ? error : new Error(String(error));
      throw error;
    }
  }
}

async function runStep(step: Step, signal: AbortSignal): Promise<void> {
  for (let retries = 0; ; retries += 1) {
    signal.throwIfAborted();
    try {
      await step(signal);
      return;
    } catch (error) {
      // Clients can use up the descriptors of the process for a while. That says nothing about the disk.
      if (!isNoDescriptor(error) || retries === maxRetries) throw error;
    }
    await sleep(retryMs, { signal });
  }
}
