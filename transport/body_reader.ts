import { Buffer } from 'node:buffer';
import type { TransportError } from './errors.ts';
import { initialWindowBytes, overdraftBytes } from './limits.ts';

/**
 * Flow-control credit (number of bytes that senders may send) that all incoming bodies share, in addition to the
 * initial window of each body. Each body gets an equal share, so that many bodies do not wait behind a few. The total
 * is small, so that a small request does not wait behind too much data. Bodies that pause lend their share to the others.
 */
export class CreditBudget {
  readonly #totalBytes: number;
  #freeBytes: number;
  #readers = 0;
  /** Bodies that hold credit. */
  readonly #borrowers = new Set<Borrower>();
  #reclaimedMs = 0;

  constructor(bytes: number) {
    this.#totalBytes = bytes;
    this.#freeBytes = bytes;
  }

  /** Maximum credit that each body may take: an equal share of the total. */
  get shareBytes(): number {
    return Math.floor(this.#totalBytes / Math.max(1, this.#readers));
  }

  join(): void {
    this.#readers++;
  }

  leave(): void {
    this.#readers--;
  }

  /** Takes up to `bytes` from the budget for a body. Returns how much was available. */
  take(bytes: number, borrower?: Borrower): number {
    if (this.#freeBytes < bytes) this.#reclaim();
    if (borrower !== undefined) this.#borrowers.add(borrower);
    const got = Math.min(bytes, this.#freeBytes);
    this.#freeBytes -= got;
    return got;
  }

  giveBack(bytes: number): void {
    this.#freeBytes += bytes;
  }

  /** Takes the credit back from bodies that make no use of it, at most once in a while. */
  #reclaim(): void {
    const now = performance.now();
    if (now - this.#reclaimedMs < idleAfterMs / 2) return;
    this.#reclaimedMs = now;
    for (const borrower of this.#borrowers) {
      if (now - borrower.progressMs < idleAfterMs) continue;
      this.#borrowers.delete(borrower);
      borrower.returnCredit();
    }
  }
}

/** A body that uses credit of the budget. */
interface Borrower {
  /** Time when it last received something. */
  readonly progressMs: number;
  /** Gives all credit back to the budget. What the sender was granted stays valid. */
  returnCredit(): void;
}

/** Time after which a body without new data counts as paused. */
const idleAfterMs = 100;

interface BodyReaderOptions {
  /** Flow-control window: maximum number of bytes that are under way or buffered. */
  readonly windowBytes: number;
  readonly budget: CreditBudget;
  /** Tells the sender that it may send more. */
  grant(bytes: number): void;
  /** Called when bytes were consumed. */
  onProgress(): void;
  /** Called when the reader stops before the end of the body. */
  onReturn(): void;
  /** Called once, when the reader holds no data and expects none, however the body ended. */
  onFinished(): void;
}

/**
 * Size below which the received parts of a body are merged if many are buffered, so that memory depends on bytes and
 * not on the number of parts.
 */
const smallPartBytes = 2048;
const smallPartsHeld = 64;

/**
 * Receives a body. It buffers only bytes for which it has granted credit to the sender. It grants more credit as bytes
 * are consumed, up to the window and as far as the budget allows, but at least the initial window, so that every body
 * makes progress.
 */
export class BodyReader implements AsyncIterable<Uint8Array>, AsyncIterator<Uint8Array, undefined> {
  readonly #options: BodyReaderOptions;
  #parts: Buffer[] = [];
  /** Credit that the sender was granted, minus the bytes that were consumed. */
  #outstandingBytes = initialWindowBytes;
  #heldBytes = 0;
  #borrowedBytes = 0;
  #joined = false;
  #left = false;
  #released = false;
  #isEnding = false;
  #ended = false;
  #error: TransportError | undefined;
  #returned = false;
  #waiting: Waiting | undefined;
  #progressMs = performance.now();

  constructor(options: BodyReaderOptions) {
    this.#options = options;
  }

  /** Notes that the last frame has begun to arrive. It may exceed the credit a little, and the sender needs no more. */
  expectEnd(): void {
    if (!this.#isEnding) this.#outstandingBytes += overdraftBytes;
    this.#isEnding = true;
  }

  /** Adds received data. Returns false if the sender has sent more than it was granted, or something after the end. */
  push(part: Buffer, last: boolean): boolean {
    if (this.#ended) return false;
    this.#progressMs = performance.now();
    if (this.#heldBytes + part.length > this.#outstandingBytes) return false;
    if (last) {
      this.#ended = true;
      this.#leave();
    }
    if (this.#returned || this.#error !== undefined) return true;
    const waiting = this.#waiting;
    if (part.length > 0) {
      if (waiting !== undefined) {
        this.#waiting = undefined;
        this.#consumed(part.length);
        waiting.resolve({ done: false, value: part });
        return true;
      }
      this.#heldBytes += part.length;
      this.#hold(part);
    }
    if (last && this.#parts.length === 0) {
      this.#release();
      this.#waiting = undefined;
      waiting?.resolve({ done: true, value: undefined });
    }
    return true;
  }

  /**
   * Drops the buffered data and makes the current or next read fail with the error. Has no effect once the whole body
   * was read, or after `return`.
   */
  fail(error: TransportError): void {
    if (this.finished) {
      this.#release();
      return;
    }
    this.#error = error;
    this.#parts = [];
    this.#heldBytes = 0;
    this.#release();
    const waiting = this.#waiting;
    this.#waiting = undefined;
    waiting?.reject(error);
  }

  /** Whether nothing is left to read: the whole body was consumed, it failed, or its consumer stopped early. */
  get finished(): boolean {
    return this.#returned || this.#error !== undefined || (this.#ended && this.#parts.length === 0);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Uint8Array, undefined>> {
    const part = this.#parts.shift();
    if (part !== undefined) {
      this.#heldBytes -= part.length;
      this.#consumed(part.length);
      return Promise.resolve({ done: false, value: part });
    }
    if (this.#error !== undefined) return Promise.reject(this.#error);
    if (this.#ended || this.#returned) {
      return Promise.resolve({ done: true, value: undefined });
    }
    if (this.#waiting !== undefined) return Promise.reject(new TypeError('a body has one reader at a time'));
    // Before its first bytes, a body has the initial window, and may well end within it.
    if (this.#joined) this.#grant();
    return new Promise((resolve, reject) => (this.#waiting = { resolve, reject }));
  }

  return(): Promise<IteratorResult<Uint8Array, undefined>> {
    if (!this.#returned && this.#error === undefined) {
      const early = !this.#ended || this.#parts.length > 0;
      this.#returned = true;
      this.#parts = [];
      this.#heldBytes = 0;
      this.#release();
      const waiting = this.#waiting;
      this.#waiting = undefined;
      waiting?.resolve({ done: true, value: undefined });
      if (early) this.#options.onReturn();
    }
    return Promise.resolve({ done: true, value: undefined });
  }

  #hold(part: Buffer): void {
    const last = this.#parts.length - 1;
    const before = this.#parts[last];
    if (last < smallPartsHeld || before === undefined || part.length >= smallPartBytes) {
      this.#parts.push(part);
    } else if (before.length < 2 * smallPartBytes) {
      this.#parts[last] = Buffer.concat([before, part]);
    } else {
      // Copy the part, so that a few bytes do not keep a whole packet's buffer in memory.
      this.#parts.push(Buffer.from(part));
    }
  }

  #consumed(bytes: number): void {
    this.#outstandingBytes -= bytes;
    this.#options.onProgress();
    if (!this.#ended) this.#grant();
    else if (this.#parts.length === 0) this.#release();
  }

  #grant(): void {
    if (this.#isEnding) return;
    const { budget, windowBytes } = this.#options;
    if (!this.#joined) {
      this.#joined = true;
      budget.join();
    }
    const share = Math.min(windowBytes - initialWindowBytes, budget.shareBytes);
    if (share > this.#borrowedBytes) {
      this.#borrowedBytes += budget.take(share - this.#borrowedBytes, this);
    } else {
      // Credit that was granted cannot be revoked. It shrinks as bytes are consumed and not granted again.
      this.#borrow(Math.max(share, this.#outstandingBytes - initialWindowBytes));
    }
    const whole = initialWindowBytes + this.#borrowedBytes;
    const grant = whole - this.#outstandingBytes;
    // Grant at least a quarter of the window at a time: a credit frame for every packet would be wasteful.
    if (grant < whole / 4) return;
    this.#outstandingBytes += grant;
    this.#options.grant(grant);
  }

  get progressMs(): number {
    return this.#progressMs;
  }

  returnCredit(): void {
    this.#borrow(0);
  }

  #borrow(bytes: number): void {
    if (bytes >= this.#borrowedBytes) return;
    this.#options.budget.giveBack(this.#borrowedBytes - bytes);
    this.#borrowedBytes = bytes;
  }

  /** Returns the credit to the budget, because no more data will arrive. */
  #leave(): void {
    if (this.#left) return;
    this.#left = true;
    this.#borrow(0);
    if (this.#joined) this.#options.budget.leave();
  }

  #release(): void {
    if (this.#released) return;
    this.#released = true;
    this.#leave();
    this.#options.onFinished();
  }
}

interface Waiting {
  resolve(result: IteratorResult<Uint8Array, undefined>): void;
  reject(error: unknown): void;
}
