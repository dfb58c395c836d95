import type { Logger } from '../../base/logger.ts';

/** Function that reads files again, such as certificates or keys, and uses what it has read. */
type Reload = () => Promise<void>;

/**
 * Reads the certificates and keys of all parts of a process again. A part never reads its files twice at the same time:
 * the slower of two readings could otherwise put an old certificate back in place of a new one.
 */
export class Reloads {
  readonly #parts = new Map<string, Part>();
  readonly #logger: Logger;
  #wasRequested = false;
  #isClosed = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  add(name: string, reload: Reload): void {
    const part = new Part(name, reload, this.#logger);
    this.#parts.set(name, part);
    // A part is added once it has started. A request during its start may have come after it had read its files.
    if (this.#wasRequested) part.request();
  }

  /** Makes all parts read their files. What the files contain at the time of this call, or later, is then in use. */
  request(): void {
    if (this.#isClosed) return;
    this.#wasRequested = true;
    for (const part of this.#parts.values()) part.request();
  }

  /** Ignores all further requests, and those that haven't begun. */
  close(): void {
    this.#isClosed = true;
    this.#wasRequested = false;
    for (const part of this.#parts.values()) part.close();
  }
}

class Part {
  readonly #name: string;
  readonly #reload: Reload;
  readonly #logger: Logger;
  #isRunning = false;
  #isRequested = false;

  constructor(name: string, reload: Reload, logger: Logger) {
    this.#name = name;
    this.#reload = reload;
    this.#logger = logger;
  }

  request(): void {
    // The running reload may have read the files before they changed. So another one has to follow it. One is enough for
    // any number of requests, because it reads the files after all of them.
    this.#isRequested = true;
    if (!this.#isRunning) void this.#run();
  }

  close(): void {
    this.#isRequested = false;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#isRequested) {
      this.#isRequested = false;
      try {
        await this.#reload();
        this.#logger.info({ part: this.#name }, 'read again');
      } catch (error) {
        this.#logger.error(
          { part: this.#name, err: error },
          'could not be reloaded; the old one stays in use',
        );
      }
    }
    this.#isRunning = false;
  }
}
