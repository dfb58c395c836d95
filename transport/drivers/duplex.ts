import { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import type { ByteStream, ByteStreamEvents } from '../driver.ts';

/** Time limit for the other side to close a stream that was ended here. */
const lingerMs = 1000;

/**
 * A Node.js stream as a `ByteStream`. `abort` must end the stream at once and inform the other side, in the way that
 * the stream's library requires.
 */
export class DuplexByteStream implements ByteStream {
  readonly binding: Uint8Array | undefined;
  readonly #duplex: Duplex;
  readonly #abort: () => void;
  #events: ByteStreamEvents | undefined;
  #error: Error | undefined;
  #closed = false;
  #linger: NodeJS.Timeout | undefined;

  constructor(duplex: Duplex, abort: () => void, binding?: Uint8Array) {
    this.binding = binding;
    this.#duplex = duplex;
    this.#abort = abort;
    duplex.on('error', (error: Error) => {
      this.#error ??= error;
      this.#close();
    });
    duplex.on('close', () => this.#close());
  }

  start(events: ByteStreamEvents): void {
    this.#events = events;
    if (this.#closed) {
      setImmediate(() => events.onClose(this.#error));
      return;
    }
    this.#duplex.on('data', (chunk: Buffer) => this.received(chunk));
    this.#duplex.on('drain', () => this.drained());
    this.#duplex.on('end', () => this.destroy());
    this.#duplex.resume();
  }

  write(chunk: Uint8Array): boolean {
    if (this.#closed || this.#duplex.writableEnded || this.#duplex.destroyed) return true;
    return this.send(chunk);
  }

  protected send(chunk: Uint8Array): boolean {
    return this.#duplex.write(chunk);
  }

  protected received(chunk: Buffer): void {
    if (!this.#closed) this.#events?.onData(chunk);
  }

  /** Like `received`, for bytes that are valid only during the call. */
  protected receivedTransient(bytes: Buffer): void {
    this.received(this.#events?.copies?.(bytes.length) === true ? bytes : Buffer.from(bytes));
  }

  protected drained(): void {
    if (!this.#closed) this.#events?.onDrain();
  }

  end(): void {
    if (this.#closed || this.#linger !== undefined) return;
    this.#linger = setTimeout(() => this.destroy(), lingerMs);
    this.#linger.unref();
    this.endDuplex();
  }

  protected endDuplex(): void {
    this.#duplex.end();
  }

  destroy(): void {
    if (this.#closed) return;
    this.#close();
    this.#abort();
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#linger);
    const events = this.#events;
    if (events !== undefined) setImmediate(() => events.onClose(this.#error));
  }
}
