import { exitNow } from '../../base/files/exit_now.ts';
import type { Logger } from '../../base/logger.ts';
import { withTimeout } from '../../base/async/waiting.ts';

/**
 * Time that every part gets to close, even after the deadline. So the shard stores and databases, which are closed
 * last, are flushed even if an earlier part was stuck.
 */
const minPartMs = 1000;

/** Closes the parts of the process, in the reverse order in which they were opened. */
export class Shutdown {
  readonly #closers: {
    readonly name: string;
    readonly close: () => Promise<void>;
    readonly drainsRequests: boolean;
  }[] = [];
  readonly #drained = new AbortController();
  readonly #logger: Logger;
  #closing = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Aborts when the shutdown has begun and the parts that drain the requests of clients are closed. */
  get drained(): AbortSignal {
    return this.#drained.signal;
  }

  /** Registers the function that closes a part. If the shutdown has already begun, the part is closed at once. */
  add(name: string, close: () => Promise<void>, { drainsRequests = false } = {}): void {
    if (!this.#closing) {
      this.#closers.push({ name, close, drainsRequests });
      return;
    }
    close().catch((error: unknown) =>
      this.#logger.error({ part: name, err: error }, 'did not close cleanly'),
    );
  }

  /**
   * Closes all parts within about `limitMs`. If a part fails or takes too long, that is logged, and the next part is
   * closed.
   * @returns whether all parts closed cleanly
   */
  async close(limitMs: number): Promise<boolean> {
    this.#closing = true;
    const deadlineMs = performance.now() + limitMs;
    let clean = true;
    const closers = this.#closers.splice(0).reverse();
    const lastDraining = closers.findLastIndex(({ drainsRequests }) => drainsRequests);
    for (const [position, { name, close }] of closers.entries()) {
      if (position > lastDraining) this.#drained.abort();
      const startMs = performance.now();
      const ms = Math.max(minPartMs, deadlineMs - startMs);
      try {
        await withTimeout(close(), {
          ms,
          late: () => {
            throw new Error(`took longer than ${Math.round(ms)} ms`);
          },
        });
        this.#logger.debug({ part: name, ms: Math.round(performance.now() - startMs) }, 'closed');
      } catch (error) {
        clean = false;
        this.#logger.error({ part: name, err: error }, 'did not close cleanly');
      }
    }
    return clean;
  }
}

/**
 * Ends the process with its current exit code if it is still running after `limitMs`, for example because of an open
 * socket. Otherwise, a service manager would wait forever before it restarts a failed server. `report` gets the names
 * of the resources that kept the process running.
 */
export function exitWithin(limitMs: number, report: (held: readonly string[]) => void): void {
  const end = (): void => {
    report([...new Set(process.getActiveResourcesInfo())]);
    exitNow();
  };
  // The timer itself must not keep the process running.
  setTimeout(end, limitMs).unref();
}
