import type { Logger } from '../../../base/logger.ts';

const maxLinesPerMinute = 20;
const maxNamesPerLine = 100;
/** Maximum number of folders and names to remember. Beyond it, nothing more is logged until the next start. */
const maxRemembered = 10_000;

/**
 * Logs what listings of a served directory leave out. Every listing finds the same gaps again, so each is logged once.
 * A later listing logs the entries that exceed the rate limit.
 */
export class Omissions {
  readonly #logger: Logger;
  readonly #bucket: string;
  readonly #logged = new Set<string>();
  #minute = 0;
  #lines = 0;

  constructor(logger: Logger, bucket: string) {
    this.#logger = logger;
    this.#bucket = bucket;
  }

  /** @param folder path that ends with a slash */
  folder(folder: string, error: unknown): void {
    if (!this.#mayLog([folder])) return;
    this.#logger.warn(
      { bucket: this.#bucket, folder, err: error },
      'a folder cannot be read, so listings leave it out',
    );
  }

  /** Logs a file that can't be read. Other such files of its folder are not logged. */
  file(key: string, error: unknown): void {
    if (!this.#mayLog([`files of ${key.slice(0, key.lastIndexOf('/') + 1)}`])) return;
    this.#logger.warn(
      { bucket: this.#bucket, key, err: error },
      'a file cannot be read, so listings leave it out; other files of its folder may be affected too',
    );
  }

  /**
   * Logs names that aren't valid UTF-8. S3 keys are, so no key could name these files and folders.
   * @param folder path that ends with a slash, or empty
   */
  invalidNames(folder: string, all: readonly Uint8Array[]): void {
    const names = all
      .map(escaped)
      .filter((name) => !this.#logged.has(`${folder}${name}`))
      .slice(0, maxNamesPerLine);
    if (names.length === 0 || !this.#mayLog(names.map((name) => `${folder}${name}`))) return;
    this.#logger.warn(
      { bucket: this.#bucket, folder, names },
      'names that are not valid UTF-8 cannot be S3 keys, so listings leave them out: rename them',
    );
  }

  /** Returns whether a line about these gaps may be logged, and remembers them then. */
  #mayLog(gaps: readonly string[]): boolean {
    if (this.#logged.size >= maxRemembered || gaps.every((gap) => this.#logged.has(gap))) return false;
    const minute = Math.floor(performance.now() / 60_000);
    if (minute !== this.#minute) this.#lines = 0;
    this.#minute = minute;
    if (this.#lines >= maxLinesPerMinute) return false;
    this.#lines++;
    for (const gap of gaps) this.#logged.add(gap);
    return true;
  }
}

/** Writes all bytes other than printable ASCII, and the backslash, as `\xNN`. */
function escaped(name: Uint8Array): string {
  return Array.from(name, (byte) =>
    byte < 0x20 || byte > 0x7e || byte === 0x5c
      ? `\\x${byte.toString(16).padStart(2, '0')}`
      : String.fromCharCode(byte),
  ).join('');
}
