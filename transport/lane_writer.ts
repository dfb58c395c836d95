import { Buffer } from 'node:buffer';
import { bufferPool } from '../base/bytes/buffer_pool.ts';
import type { ByteStream } from './driver.ts';
import { flagEnd, frameHeaderBytes, frameType, writeFrameHeader } from './frame.ts';
import { maxQueuedControlBytes } from './limits.ts';

const slabBytes = 64 * 1024;
/** Payloads below this size are copied next to their frame header, so that one write is enough for both. */
const copyBelowBytes = 8 * 1024;

/** A body to be sent. The writer asks it for the next chunk when the stream has room. */
export interface DataSource {
  readonly id: number;
  /**
   * Returns the next chunk of at most `maxBytes`, or undefined if nothing can be sent now. In that case, the source
   * calls `ready` again later.
   */
  take(maxBytes: number): { readonly chunk: Uint8Array; readonly last: boolean } | undefined;
}

interface LaneWriterOptions {
  readonly stream: ByteStream;
  /** Called when too much data waits for a peer that does not read. */
  onOverflow(): void;
}

/**
 * Sends the frames of a lane. Small frames are collected in a buffer (slab) and sent together at the end of the event
 * loop's current turn. Bodies alternate, one frame each, and are asked for data only while the stream accepts it. So
 * the waiting data is limited: control frames to `maxQueuedControlBytes`, bodies to one frame.
 */
export class LaneWriter {
  /** Number of bytes by which the other side lets the last frame of a body exceed its credit. */
  overdraftBytes = 0;
  readonly #stream: ByteStream;
  readonly #onOverflow: () => void;
  #maxDataBytes = 0;
  /**
   * Buffer for small frames; the bytes from `#from` to `#to` are waiting. Sent bytes are never overwritten, because the
   * stream may still use them.
   */
  #slab = Buffer.allocUnsafeSlow(slabBytes);
  #from = 0;
  #to = 0;
  /** Chunks to send before the waiting bytes in `#slab`. */
  #out: Uint8Array[] = [];
  #outBytes = 0;
  #ready: DataSource[] = [];
  #blocked = false;
  #scheduled = false;
  #closed = false;

  constructor(options: LaneWriterOptions) {
    this.#stream = options.stream;
    this.#onOverflow = () => options.onOverflow();
  }

  /** Maximum payload of a DATA frame. Set once the lane's kind is known. */
  set maxDataBytes(bytes: number) {
    this.#maxDataBytes = bytes;
  }

  /** Number of bytes that wait to be sent. */
  get queuedBytes(): number {
    return this.#outBytes + this.#to - this.#from;
  }

  /**
   * Queues one frame whose payload consists of `parts`. Large parts are not copied, so they must not be modified
   * afterwards.
   */
  frame(
    type: number,
    options: { readonly flags?: number; readonly id?: number },
    ...parts: Uint8Array[]
  ): void {
    if (this.#closed) return;
    let length = 0;
    for (const part of parts) length += part.length;
    const offset = this.#reserve(frameHeaderBytes);
    writeFrameHeader(this.#slab, offset, { type, flags: options.flags ?? 0, id: options.id ?? 0, length });
    for (const part of parts) this.#append(part);
    if (this.queuedBytes > maxQueuedControlBytes) this.#onOverflow();
    this.#schedule();
  }

  credit(id: number, bytes: number): void {
    if (this.#closed) return;
    const offset = this.#reserve(frameHeaderBytes + 4);
    writeFrameHeader(this.#slab, offset, { type: frameType.credit, flags: 0, id, length: 4 });
    this.#slab.writeUInt32BE(bytes, offset + frameHeaderBytes);
    this.#schedule();
  }

  /** Called when a source has data. The writer calls `take` when it is the source's turn. */
  ready(source: DataSource): void {
    if (this.#closed) return;
    this.#ready.push(source);
    this.#schedule();
  }

  onDrain(): void {
    this.#blocked = false;
    this.#flush();
  }

  /** Writes all waiting data that the stream accepts, then ends the stream. */
  end(): void {
    if (this.#closed) return;
    this.#seal();
    for (const chunk of this.#out) this.#stream.write(chunk);
    this.close();
    this.#stream.end();
  }

  /** Drops all waiting data. */
  close(): void {
    this.#closed = true;
    this.#out = [];
    this.#outBytes = 0;
    this.#from = this.#to;
    this.#ready = [];
  }

  #reserve(bytes: number): number {
    if (this.#slab.length - this.#to < bytes) {
      this.#seal();
      this.#slab = Buffer.allocUnsafeSlow(Math.max(slabBytes, bytes));
      this.#from = 0;
      this.#to = 0;
    }
    const offset = this.#to;
    this.#to += bytes;
    return offset;
  }

  #append(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    if (bytes.length >= copyBelowBytes) {
      this.#seal();
      this.#out.push(bytes);
      this.#outBytes += bytes.length;
      return;
    }
    const offset = this.#reserve(bytes.length);
    this.#slab.set(bytes, offset);
  }

  /** Moves the waiting bytes of the slab to the end of the queue. */
  #seal(): void {
    if (this.#to === this.#from) return;
    this.#out.push(this.#slab.subarray(this.#from, this.#to));
    this.#outBytes += this.#to - this.#from;
    this.#from = this.#to;
  }

  /** Sends the queue at the end of the event loop's current turn, so that all frames of this turn are sent together. */
  #schedule(): void {
    if (this.#scheduled || this.#blocked) return;
    this.#scheduled = true;
    process.nextTick(() => {
      this.#scheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (!this.#blocked && !this.#closed) {
      this.#seal();
      if (this.#out.length > 0) this.#writeOut();
      else if (!this.#nextData()) return;
    }
  }

  #writeOut(): void {
    const out = this.#out;
    let written = 0;
    while (written < out.length && !this.#blocked) {
      const chunk = out[written++];
      if (chunk === undefined) break;
      this.#outBytes -= chunk.length;
      if (!this.#stream.write(chunk)) this.#blocked = true;
    }
    this.#out = written === out.length ? [] : out.slice(written);
  }

  /** Queues one frame of the next body. Returns false if no body has data. */
  #nextData(): boolean {
    const source = this.#ready.shift();
    if (source === undefined) return false;
    const piece = source.take(this.#maxDataBytes);
    if (piece === undefined) return true;
    const offset = this.#reserve(frameHeaderBytes);
    writeFrameHeader(this.#slab, offset, {
      type: frameType.data,
      flags: piece.last ? flagEnd : 0,
      id: source.id,
      length: piece.chunk.length,
    });
    this.#append(piece.chunk);
    // The stream sees only the copy, so it can't return these bytes.
    if (piece.chunk.length < copyBelowBytes) bufferPool.sent(piece.chunk);
    return true;
  }
}
