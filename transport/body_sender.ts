import { initialWindowBytes, readAheadBytes } from './limits.ts';
import type { DataSource, LaneWriter } from './lane_writer.ts';

interface BodySenderOptions {
  readonly id: number;
  readonly writer: LaneWriter;
  /** Called when bytes were sent, which shows that the call makes progress. */
  onProgress(): void;
  /** Called once, when the whole body was sent, or with the error of its source. Not called after `stop`. */
  onDone(error: { readonly cause: unknown } | undefined): void;
}

/** Sends one body, within the credit that the receiver grants. Reads ahead at most `readAheadBytes` and one chunk. */
export class BodySender implements DataSource {
  readonly id: number;
  readonly #options: BodySenderOptions;
  #iterator: AsyncIterator<Uint8Array> | undefined;
  #chunks: Uint8Array[] = [];
  #queuedBytes = 0;
  #credit = initialWindowBytes;
  #sourceEnded = false;
  #over = false;
  /** Whether this sender waits in the writer's queue. */
  #isQueued = false;
  #wake: (() => void) | undefined;

  constructor(options: BodySenderOptions) {
    this.id = options.id;
    this.#options = options;
  }

  start(body: AsyncIterable<Uint8Array>): void {
    void this.#run(body);
  }

  /** Allows `bytes` more bytes to be sent. */
  grant(bytes: number): void {
    this.#credit += bytes;
    this.#enqueue();
  }

  /** Stops sending and closes the iterator of the body. */
  stop(): void {
    if (this.#over) return;
    this.#finish();
    const iterator = this.#iterator;
    // Do not wait for `return`: a generator that is waiting for its own source returns only after that source has
    // answered.
    if (iterator?.return !== undefined) iterator.return().catch(() => undefined);
  }

  take(maxBytes: number): { readonly chunk: Uint8Array; readonly last: boolean } | undefined {
    this.#isQueued = false;
    if (this.#over) return undefined;
    const first = this.#chunks[0];
    if (first === undefined) {
      if (!this.#sourceEnded) return undefined;
      return this.#last(empty);
    }
    const isLast = this.#sourceEnded && this.#chunks.length === 1 && first.length <= maxBytes;
    const fits = isLast && first.length <= this.#credit + this.#options.writer.overdraftBytes;
    const size = fits ? first.length : Math.min(first.length, maxBytes, this.#credit);
    if (size === 0) return undefined;
    this.#credit -= size;
    this.#queuedBytes -= size;
    this.#options.onProgress();
    let chunk = first;
    if (size === first.length) {
      this.#chunks.shift();
    } else {
      chunk = first.subarray(0, size);
      this.#chunks[0] = first.subarray(size);
    }
    if (this.#chunks.length === 0 && this.#sourceEnded) return this.#last(chunk);
    if (this.#queuedBytes < readAheadBytes) this.#wakeSource();
    this.#enqueue();
    return { chunk, last: false };
  }

  #last(chunk: Uint8Array): { readonly chunk: Uint8Array; readonly last: boolean } {
    this.#finish();
    this.#options.onDone(undefined);
    return { chunk, last: true };
  }

  async #run(body: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      const iterator = body[Symbol.asyncIterator]();
      this.#iterator = iterator;
      while (!this.#over) {
        const step = await iterator.next();
        if (step.done === true) break;
        if (step.value.length === 0) continue;
        this.#chunks.push(step.value);
        this.#queuedBytes += step.value.length;
        this.#enqueue();
        while (this.#queuedBytes >= readAheadBytes && !this.#isOver()) {
          await new Promise<void>((resolve) => (this.#wake = resolve));
        }
      }
      this.#sourceEnded = true;
      this.#enqueue();
    } catch (cause) {
      if (this.#over) return;
      this.#finish();
      this.#options.onDone({ cause });
    }
  }

  #enqueue(): void {
    if (this.#isQueued || this.#over) return;
    const some = this.#chunks.length > 0;
    if (some ? this.#credit === 0 : !this.#sourceEnded) return;
    this.#isQueued = true;
    this.#options.writer.ready(this);
  }

  #isOver(): boolean {
    return this.#over;
  }

  #finish(): void {
    this.#over = true;
    this.#chunks = [];
    this.#queuedBytes = 0;
    this.#wakeSource();
  }

  #wakeSource(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}

const empty = new Uint8Array(0);
