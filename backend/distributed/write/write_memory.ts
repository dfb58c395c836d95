import { UnavailableError } from '../../../s3db/errors.ts';
import { Waiters } from '../../../base/async/waiting.ts';

const defaultLimitBytes = 512 * 1024 * 1024;
/** Time that a new write waits for memory before it is refused. */
const maxWaitMs = 10_000;

/**
 * Memory that all running writes of a process together use for shards that are not durable yet. If more than half of
 * the limit is used, writes queue less and keep nothing for another attempt. At the limit, new writes wait.
 */
export class WriteMemory {
  readonly #limitBytes: number;
  readonly #waiting = new Waiters();
  #usedBytes = 0;

  constructor(limitBytes: number = defaultLimitBytes) {
    this.#limitBytes = limitBytes;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get isTight(): boolean {
    return this.#usedBytes > this.#limitBytes / 2;
  }

  /** Content that a write may collect for one step. With its parity and those of others, memory is then still not tight. */
  get spareBytes(): number {
    return Math.max(0, this.#limitBytes / 2 - this.#usedBytes) / 4;
  }

  /** Records that a write uses more memory, or less if `bytes` is negative. */
  use(bytes: number): void {
    this.#usedBytes += bytes;
    if (this.#usedBytes < this.#limitBytes && this.#waiting.size > 0) this.#waiting.wakeAll();
  }

  /**
   * Waits until a new write may begin.
   * @throws UnavailableError if there is no memory for it in time
   */
  async admit(): Promise<void> {
    const deadlineMs = performance.now() + maxWaitMs;
    while (this.#usedBytes >= this.#limitBytes) {
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0) throw new UnavailableError('the running writes use all memory for shards');
      await this.#waiting.wait(leftMs);
    }
  }
}
