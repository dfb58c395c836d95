import type { IncomingMessage, ServerResponse } from 'node:http';
import { S3Error } from '../errors.ts';
import type { TransferMemory } from '../transfer_memory.ts';
import type { BodySample } from './body_sample.ts';
import { gatherBody } from './gather_body.ts';
import { LargeChunks, minLargeBytes } from './large_chunks.ts';
import { type PaceLimits, PacedWait } from './pace.ts';

/**
 * A request's body as the client sends it, still with `aws-chunked` framing if it has any. It can be read only once.
 */
export interface ClientBody extends AsyncIterable<Uint8Array> {
  /** Whether reading the body has begun. */
  readonly started: boolean;
  /** Bytes read so far. */
  readonly receivedBytes: number;
  /** If this is set, it gets the bytes that are read. */
  sample?: BodySample;
  /** Says, before the first read, that it is content of this size, whose reader returns each chunk to the buffer pool. */
  expectContent?(sizeBytes: number): void;
}

/**
 * The body of a node:http request. The first read sends `100 Continue` if the client waits for it, so a client whose
 * request is refused earlier doesn't send the body. A client that stalls gets RequestTimeout; one that disconnects
 * causes IncompleteBody. Ending the iteration early doesn't close the connection, because the client must still get the
 * error.
 */
export class IncomingClientBody implements ClientBody {
  sample?: BodySample;
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  readonly #expectsContinue: boolean;
  readonly #client: PacedWait;
  readonly #memory: TransferMemory | undefined;
  #contentBytes = 0;
  #large: LargeChunks | undefined;
  #started = false;
  #receivedBytes = 0;

  constructor(
    exchange: { readonly incoming: IncomingMessage; readonly outgoing: ServerResponse },
    options: {
      readonly expectsContinue: boolean;
      readonly pace: PaceLimits;
      readonly memory?: TransferMemory | undefined;
    },
  ) {
    this.#incoming = exchange.incoming;
    this.#outgoing = exchange.outgoing;
    this.#expectsContinue = options.expectsContinue;
    this.#client = new PacedWait(options.pace);
    this.#memory = options.memory;
  }

  expectContent(sizeBytes: number): void {
    this.#contentBytes = sizeBytes;
  }

  get started(): boolean {
    return this.#started;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    if (this.#started) throw new Error('A request body can be read only once.');
    this.#start();
    return {
      next: () => this.#next(),
      return: () => {
        this.#stop();
        return Promise.resolve({ done: true, value: undefined });
      },
    };
  }

  #start(): void {
    this.#started = true;
    if (!this.#incoming.complete) this.#gather();
    for (const event of events) this.#incoming.on(event, this.#client.wake);
    if (this.#expectsContinue && !this.#outgoing.headersSent) this.#outgoing.writeContinue();
  }

  #gather(): void {
    if (this.#memory === undefined || this.#contentBytes < minLargeBytes || this.#incoming.readableDidRead)
      gatherBody(this.#incoming);
    else this.#large = new LargeChunks(this.#incoming, this.#memory);
  }

  #stop(): void {
    this.#large?.stop();
    this.#client.release();
    for (const event of events) if (event !== 'error') this.#incoming.off(event, this.#client.wake);
  }

  async #next(): Promise<IteratorResult<Uint8Array>> {
    const incoming = this.#incoming;
    for (;;) {
      const chunk = incoming.read() as Buffer | null;
      if (chunk !== null) {
        this.#receivedBytes += chunk.length;
        this.sample?.add(chunk);
        this.#client.progress(chunk.length);
        return { done: false, value: chunk };
      }
      if (incoming.readableEnded || (incoming.complete && incoming.readableLength === 0)) {
        this.#stop();
        return { done: true, value: undefined };
      }
      if (incoming.destroyed) {
        this.#stop();
        throw new S3Error('IncompleteBody', 'The connection was closed before the whole body had come.');
      }
      if (!(await this.#client.wait())) {
        this.#stop();
        throw new S3Error('RequestTimeout');
      }
    }
  }
}

/**
 * Events that wake the reader. The listener for `error` is never removed, because an `error` event without a listener
 * would end the process.
 */
const events = ['readable', 'end', 'error', 'close'] as const;

/** The body of a fetch request, for calls in process. */
export class WebClientBody implements ClientBody {
  sample?: BodySample;
  readonly #request: Request;
  #started = false;
  #receivedBytes = 0;

  constructor(request: Request) {
    this.#request = request;
  }

  get started(): boolean {
    return this.#started;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    this.#started = true;
    if (this.#request.body === null) return;
    for await (const chunk of this.#request.body as AsyncIterable<Uint8Array>) {
      this.#receivedBytes += chunk.length;
      this.sample?.add(chunk);
      yield chunk;
    }
  }
}
