import { write, writeSync } from 'node:fs';
import { performance } from 'node:perf_hooks';

const maxQueuedBytes = 4 * 1024 * 1024;
const maxWriteBytes = 64 * 1024;
/** Writes of this size to a pipe are never mixed with those of other threads (`PIPE_BUF`, at least on Linux). */
const maxSharedWriteBytes = 4096;
/** Pause after an error, such as a full disk or a pipe that nobody reads. */
const retryMs = 200;
/** Pause after a write, in which further lines gather. A write costs more CPU time than the line of a request. */
const gatherMs = 10;
/** Maximum time for writing what is queued when the process ends. */
const flushMs = 500;

/**
 * Writes log lines to a file descriptor. A log that can't be written, because its disk is full or nobody reads the pipe,
 * must not stop the server: the queue is limited, and lines beyond the limit are dropped and counted.
 */
export class LogWriter {
  readonly #fd: number;
  readonly #maxWriteBytes: number;
  #queue: string[] = [];
  #queuedBytes = 0;
  #dropped = 0;
  /** Bytes of the first lines that are being written. */
  #rest: Buffer = Buffer.alloc(0);
  /** Whether a write is under way or will be repeated. */
  #isWriting = false;
  /** Whether the system is writing `#rest` at this moment. */
  #isUnderWay = false;

  /** @param options.isShared whether other threads write to the same file or pipe */
  constructor(fd: number, { isShared = false }: { readonly isShared?: boolean } = {}) {
    this.#fd = fd;
    this.#maxWriteBytes = isShared ? maxSharedWriteBytes : maxWriteBytes;
  }

  /** Queues a line, which ends with a line feed. Called by pino. */
  write(line: string): void {
    if (this.#queuedBytes + line.length > maxQueuedBytes) {
      this.#dropped++;
      return;
    }
    this.#queue.push(line);
    this.#queuedBytes += line.length;
    if (!this.#isWriting) this.#writeNext();
  }

  /** Writes the queue before the process ends, but for a limited time. */
  flush(): void {
    const endMs = performance.now() + flushMs;
    // The system writes these bytes itself. Writing them again would print them twice.
    if (this.#isUnderWay) this.#rest = Buffer.alloc(0);
    while (this.#fill() && performance.now() < endMs) {
      try {
        this.#rest = this.#rest.subarray(writeSync(this.#fd, this.#rest));
      } catch {
        // Nobody can be told. Try again until the time is over, because a pipe may be read in the meantime.
      }
    }
  }

  /** Takes the next lines from the queue. Returns whether there is anything to write. */
  #fill(): boolean {
    if (this.#rest.length > 0) return true;
    if (this.#dropped > 0 && this.#queuedBytes < maxQueuedBytes / 2) {
      const time = new Date().toISOString();
      this.#queue.push(
        `${JSON.stringify({ level: 'warn', time, dropped: this.#dropped, msg: 'log lines were dropped' })}\n`,
      );
      this.#dropped = 0;
    }
    const lines: string[] = [];
    let length = 0;
    let bytes = 0;
    while (lines.length < this.#queue.length) {
      const line = this.#queue[lines.length] ?? '';
      bytes += Buffer.byteLength(line);
      if (lines.length > 0 && bytes > this.#maxWriteBytes) break;
      lines.push(line);
      length += line.length;
    }
    this.#queue.splice(0, lines.length);
    this.#queuedBytes = Math.max(0, this.#queuedBytes - length);
    this.#rest = Buffer.from(lines.join(''));
    return this.#rest.length > 0;
  }

  #writeNext(): void {
    this.#isWriting = this.#fill();
    if (!this.#isWriting) return;
    this.#isUnderWay = true;
    write(this.#fd, this.#rest, (error, written) => {
      this.#isUnderWay = false;
      if (error === null) {
        this.#rest = this.#rest.subarray(written);
        if (this.#rest.length > 0 || this.#queuedBytes >= this.#maxWriteBytes) this.#writeNext();
        else setTimeout(() => this.#writeNext(), gatherMs);
      } else setTimeout(() => this.#writeNext(), retryMs).unref();
    });
  }
}
