import { Buffer } from 'node:buffer';
import { bufferPool } from '../base/bytes/buffer_pool.ts';
import { kib } from './limits.ts';

/** The pool has no smaller buffers. */
const minBytes = 32 * kib;
/** Longest time for which bytes are held while more arrive. On a slow link, a body must show progress before its frame ends. */
const holdMs = 100;

/**
 * Joins the parts of a large DATA frame in one lent buffer of the pool. TLS delivers 16 KiB at a time, and each part would
 * cost every later step a call and a promise. The buffer also begins at a page, so the log can write it without a copy.
 */
export class DataGatherer {
  #buffer: Buffer | undefined;
  #filled = 0;
  #sinceMs = 0;
  #isBetweenFrames = true;

  /** Whether it copies the next part. */
  get isGathering(): boolean {
    return this.#buffer !== undefined;
  }

  /**
   * Returns the bytes to pass on, or undefined while it holds them.
   * @param leftBytes number of the frame's bytes that follow this part
   */
  add(part: Buffer, leftBytes: number): Buffer | undefined {
    if (this.#isBetweenFrames && leftBytes > 0 && part.length + leftBytes >= minBytes) {
      this.#buffer = bufferPool.take(part.length + leftBytes);
      this.#filled = 0;
      this.#sinceMs = performance.now();
    }
    this.#isBetweenFrames = leftBytes === 0;
    const buffer = this.#buffer;
    if (buffer === undefined) return part;
    buffer.set(part, this.#filled);
    this.#filled += part.length;
    if (leftBytes > 0 && performance.now() - this.#sinceMs < holdMs) return undefined;
    this.#buffer = undefined;
    if (leftBytes === 0) return bufferPool.lend(buffer) as Buffer;
    // A few bytes must not keep the whole buffer in memory.
    const copy = Buffer.from(buffer.subarray(0, this.#filled));
    bufferPool.give(buffer.buffer);
    return copy;
  }
}
