import { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { joinChunks } from '../bodies.ts';
import type { ByteStreamEvents } from '../driver.ts';
import { kib } from '../limits.ts';
import { DuplexByteStream } from './duplex.ts';

/** Size from which a write of its own costs less than a copy. */
const gatherBytes = 128 * kib;
/** Holds joined chunks until the library has copied them, which it does within the call. */
const joined = Buffer.allocUnsafeSlow(gatherBytes);

interface QuicStreamOptions {
  /** Ends the stream at once, and informs the other side. */
  readonly abort: () => void;
  /** Gives bytes to the library's thread, past the Node.js stream. Returns how many it has copied: 0 if it has no room. */
  readonly sendNow: (bytes: Buffer) => number;
}

/**
 * A stream of the HTTP/3 library. Each write to the library wakes its thread and becomes a packet, which wakes two threads
 * of the peer and is acknowledged. So the chunks of one turn of the event loop are joined into one write.
 *
 * Received chunks and small writes go past the buffers of the Node.js stream while those are empty.
 */
export class QuicByteStream extends DuplexByteStream {
  readonly givesChunks = true;
  readonly #stream: Duplex;
  readonly #sendNow: QuicStreamOptions['sendNow'];
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;

  constructor(stream: Duplex, { abort, sendNow }: QuicStreamOptions) {
    super(stream, abort);
    this.#stream = stream;
    this.#sendNow = sendNow;
  }

  override start(events: ByteStreamEvents): void {
    super.start(events);
    const stream = this.#stream;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Buffer | null) => {
      if (chunk === null || stream.readableLength > 0) return push(chunk);
      stream.emit('data', chunk);
      return true;
    };
  }

  protected override send(chunk: Uint8Array): boolean {
    if (chunk.length >= gatherBytes) this.#flush();
    this.#gathered.push(chunk);
    this.#gatheredBytes += chunk.length;
    if (this.#gatheredBytes >= gatherBytes) this.#flush();
    else if (this.#gathered.length === 1) setImmediate(() => this.#flush());
    return !this.#stream.writableNeedDrain;
  }

  override end(): void {
    this.#flush();
    super.end();
  }

  #flush(): void {
    const chunks = this.#gathered;
    const sizeBytes = this.#gatheredBytes;
    const first = chunks[0];
    if (first === undefined) return;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    if (!this.#stream.writable) return;
    // After a large write, the stream waits for the next turn. That is the back-pressure for bodies.
    const isDirect = sizeBytes < gatherBytes && this.#stream.writableLength === 0;
    const sentBytes = isDirect ? this.#sendNow(join(chunks)) : 0;
    if (sentBytes === sizeBytes) {
      for (const chunk of chunks) bufferPool.sent(chunk);
      return;
    }
    const bytes = chunks.length === 1 ? first : joinChunks(chunks, sizeBytes);
    this.#stream.write(bytes.subarray(sentBytes), (error) => {
      // The library has copied the bytes by now.
      if (!error) bufferPool.sent(bytes);
    });
  }
}

function join(chunks: readonly Uint8Array[]): Buffer {
  let offset = 0;
  for (const chunk of chunks) {
    joined.set(chunk, offset);
    offset += chunk.length;
  }
  return joined.subarray(0, offset);
}
