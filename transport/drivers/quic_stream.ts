import type { Duplex } from 'node:stream';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { joinChunks } from '../bodies.ts';
import { kib } from '../limits.ts';
import { DuplexByteStream } from './duplex.ts';

/** Size from which a write of its own costs less than a copy. */
const gatherBytes = 128 * kib;

/**
 * A stream of the HTTP/3 library. Each write to the library wakes its thread and becomes a packet, which wakes two threads
 * of the peer and is acknowledged. So the chunks of one turn of the event loop are joined into one write.
 */
export class QuicByteStream extends DuplexByteStream {
  readonly givesChunks = true;
  readonly #stream: Duplex;
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;

  constructor(stream: Duplex, abort: () => void) {
    super(stream, abort);
    this.#stream = stream;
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
    const [first, second] = this.#gathered;
    if (first === undefined) return;
    const bytes = second === undefined ? first : joinChunks(this.#gathered, this.#gatheredBytes);
    this.#gathered = [];
    this.#gatheredBytes = 0;
    if (!this.#stream.writable) return;
    this.#stream.write(bytes, (error) => {
      // The library has copied the bytes by now.
      if (!error) bufferPool.sent(bytes);
    });
  }
}
