import type { Logger } from '../../../base/logger.ts';
import { UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';

const retryMs = 2000;

interface StartCheckOptions {
  /**
   * Checks the configured encryption keys against those that stored content needs.
   * @throws UnavailableError when the metadata store doesn't answer
   */
  readonly verify: () => Promise<void>;
  readonly logger: Pick<Logger, 'warn'>;
  /** Resolves after this many milliseconds, or rejects when the signal aborts. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>;
}

/**
 * Check of the encryption keys that must succeed before anything is written. A gateway in a cluster may start before
 * its database answers, so the check continues in the background, and each write waits for it.
 */
export class StartCheck {
  readonly #options: StartCheckOptions;
  readonly #stopping = new AbortController();
  #attempt: Promise<void> | undefined;
  #passed = false;

  constructor(options: StartCheckOptions) {
    this.#options = options;
  }

  get closed(): boolean {
    return this.#stopping.signal.aborted;
  }

  /**
   * Runs the check, and repeats it until the metadata store answers.
   * @throws what `verify` throws; UnavailableError only after `close`
   */
  async run(): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      try {
        await this.passed();
        return;
      } catch (error) {
        if (!(error instanceof UnavailableError) || signal.aborted) throw error;
        this.#options.logger.warn({ err: error }, 'could not check the encryption keys; will retry');
        await this.#options.sleep(retryMs, signal);
      }
    }
  }

  /**
   * Resolves if the check has passed. If it hasn't yet, runs it once.
   * @throws what `verify` throws
   */
  passed(): Promise<void> {
    if (this.#passed) return Promise.resolve();
    this.#attempt ??= this.#verify().finally(() => {
      this.#attempt = undefined;
    });
    return this.#attempt;
  }

  /** Stops a check that is still waiting for the state. */
  close(): void {
    this.#stopping.abort();
  }

  async #verify(): Promise<void> {
    try {
      await this.#options.verify();
    } catch (error) {
      // The check records the keys in use. That write is conditional, so it is safe to repeat whatever became of it.
      if (error instanceof UnknownOutcomeError) throw new UnavailableError(error.message, { cause: error });
      throw error;
    }
    this.#passed = true;
  }
}
