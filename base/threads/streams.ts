/** The two ends of a stream of bytes between threads. */
import { bufferPool } from '../bytes/buffer_pool.ts';
import { withTimeout } from '../async/waiting.ts';

/** Time after which the sender gives up a stream that is neither read nor closed. */
const unreadMs = 600_000;

export class StreamSender {
  readonly #windowBytes: number;
  #unreadBytes = 0;
  #isCancelled = false;
  #wake: (() => void) | undefined;

  constructor(windowBytes: number) {
    this.#windowBytes = windowBytes;
  }

  /** Passes the chunks to `send` until the end, or until the reader cancels. */
  async run(source: AsyncIterable<Uint8Array>, send: (chunk: Uint8Array) => void): Promise<void> {
    for await (const chunk of source) {
      if (!this.#isCancelled) {
        this.#unreadBytes += chunk.length;
        send(chunk);
      }
      while (this.#unreadBytes >= this.#windowBytes && !this.#isCancelled) await this.#change();
      if (this.#isCancelled) return;
    }
  }

  wasRead(bytes: number): void {
    this.#unreadBytes -= bytes;
    this.#wake?.();
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#wake?.();
  }

  #change(): Promise<void> {
    return withTimeout(new Promise<void>((resolve) => (this.#wake = resolve)), {
      ms: unreadMs,
      late: () => {
        throw new Error('the other thread does not read the stream');
      },
    });
  }
}

/** The sender, as a reader sees it. */
interface ToSender {
  readonly windowBytes: number;
  readonly wasRead: (bytes: number) => void;
  readonly cancel: () => void;
}

export class StreamReader implements AsyncIterableIterator<Uint8Array> {
  readonly #sender: ToSender;
  readonly #chunks: Uint8Array[] = [];
  #unreportedBytes = 0;
  #end: 'complete' | Error | undefined;
  #change: PromiseWithResolvers<undefined> | undefined;

  constructor(sender: ToSender) {
    this.#sender = sender;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array, undefined>> {
    while (this.#chunks.length === 0 && this.#end === undefined)
      await (this.#change ??= Promise.withResolvers()).promise;
    const chunk = this.#chunks.shift();
    if (chunk === undefined) {
      if (this.#end instanceof Error) throw this.#end;
      return { done: true, value: undefined };
    }
    this.#unreportedBytes += chunk.length;
    if (this.#end === undefined && this.#unreportedBytes >= this.#sender.windowBytes / 2) {
      this.#sender.wasRead(this.#unreportedBytes);
      this.#unreportedBytes = 0;
    }
    return { done: false, value: chunk };
  }

  async return(): Promise<IteratorResult<Uint8Array, undefined>> {
    this.cancel();
    return { done: true, value: undefined };
  }

  /** Drops the rest. A read that waits then fails, so that nobody takes a part of the stream for all of it. */
  cancel(): void {
    if (this.#end === undefined) this.#sender.cancel();
    else if (this.#chunks.length === 0) return;
    for (const chunk of this.#chunks.splice(0)) bufferPool.sent(chunk);
    this.end(new Error('the stream was closed before its end'));
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#changed();
  }

  end(error?: Error): void {
    this.#end = error ?? 'complete';
    this.#changed();
  }

  #changed(): void {
    this.#change?.resolve(undefined);
    this.#change = undefined;
  }
}
