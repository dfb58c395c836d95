import type { IncomingMessage } from 'node:http';
import { endOfTurn } from '../../base/async/end_of_turn.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { readDirectly } from '../../base/runtime/direct_reads.ts';
import type { Release, TransferMemory } from '../transfer_memory.ts';
import { gatherBody } from './gather_body.ts';

const chunkBytes = 1024 * 1024;
/** A shorter rest of a body isn't worth a large chunk. */
export const minLargeBytes = chunkBytes / 2;
/** The last chunk may be this long, so that the framing of `aws-chunked` makes no further one. */
const lastChunkBytes = 1.125 * chunkBytes;
/** One chunk is being filled, one waits, one is being stored, and two may wait for their hash. */
const heldBytes = 5 * chunkBytes;
/** A client that needs longer for a chunk counts as slow. Its bytes are passed on as they come, so it holds little memory. */
const fillMs = 250;

/**
 * Makes the stream of an upload deliver chunks of 1 MiB, which the buffer pool lends. While the client is slow or memory is
 * short, it delivers the small chunks of `gatherBody` instead.
 */
export class LargeChunks {
  readonly #incoming: IncomingMessage;
  readonly #memory: Pick<TransferMemory, 'takeSpare'>;
  readonly #push: (chunk: Uint8Array | null) => boolean;
  readonly #small: ReturnType<typeof gatherBody>;
  /** Bytes of the body that have yet to arrive. Infinity if only the chunked transfer encoding tells its end. */
  #leftBytes: number;
  /** The chunk that is being filled. Undefined while chunks are small. */
  #chunk: Buffer | undefined;
  #filled = 0;
  #release: Release | undefined;
  #stopReading: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** What has arrived in small chunks, and since when. */
  #recent = { bytes: 0, sinceMs: 0 };
  #isStopped = false;

  /** @param incoming nobody may have read from it */
  constructor(incoming: IncomingMessage, memory: Pick<TransferMemory, 'takeSpare'>) {
    const early: Buffer[] = [];
    for (let piece; (piece = incoming.read() as Buffer | null) !== null;) early.push(piece);
    this.#incoming = incoming;
    this.#memory = memory;
    this.#leftBytes = Number(incoming.headers['content-length'] ?? Infinity);
    this.#push = incoming.push.bind(incoming);
    this.#small = gatherBody(incoming);
    incoming.push = (piece: Buffer | null): boolean => this.#add(piece);
    this.#enter();
    for (const piece of early) this.#add(piece);
  }

  /** Passes on what it holds. The rest of the body comes in small chunks. */
  stop(): void {
    this.#isStopped = true;
    this.#leave();
  }

  /** Takes a piece from the HTTP parser. Returns false if the parser should stop reading. */
  #add(piece: Buffer | null): boolean {
    if (piece === null) {
      this.stop();
      return this.#small.push(null);
    }
    let hasRoom = true;
    let rest = piece;
    while (this.#chunk !== undefined && rest.length > 0) {
      const count = rest.copy(this.#chunk, this.#filled);
      rest = rest.subarray(count);
      hasRoom = this.#advance(this.#chunk, count) && hasRoom;
    }
    if (rest.length === 0) {
      bufferPool.freeForeign(piece);
      return hasRoom;
    }
    const { length } = rest;
    this.#leftBytes -= length;
    hasRoom = this.#small.push(rest) && hasRoom;
    if (this.#isQuick(length)) this.#enter();
    return hasRoom;
  }

  #isQuick(moreBytes: number): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#recent.sinceMs > fillMs) this.#recent = { bytes: 0, sinceMs: nowMs };
    if ((this.#recent.bytes += moreBytes) < chunkBytes) return false;
    this.#recent.sinceMs = -Infinity;
    return true;
  }

  #enter(): void {
    if (this.#isStopped || this.#leftBytes < minLargeBytes || !this.#beginChunk()) return;
    this.#small.flush();
    this.#timer = setTimeout(() => this.#onLate(), fillMs);
    // The parser may be running now.
    if (Number.isFinite(this.#leftBytes)) void endOfTurn().then(() => this.#readDirectly());
  }

  #readDirectly(): void {
    if (this.#chunk === undefined) return;
    this.#stopReading ??= readDirectly(this.#incoming, this.#leftBytes, {
      space: () => this.#current().subarray(this.#filled),
      onBytes: (count) => {
        if (!this.#advance(this.#current(), count)) this.#incoming.socket.pause();
      },
    });
  }

  #current(): Buffer {
    if (this.#chunk === undefined) throw new TypeError('the socket is read without a chunk');
    return this.#chunk;
  }

  /** Reserves memory for one chunk at a time, so that an upload falls back to small chunks when memory gets short. */
  #beginChunk(): boolean {
    this.#release?.();
    this.#release = this.#memory.takeSpare(heldBytes);
    if (this.#release === undefined) return false;
    this.#chunk = bufferPool.take(this.#leftBytes <= lastChunkBytes ? this.#leftBytes : chunkBytes);
    return true;
  }

  /** Counts bytes that were put into the chunk. Returns whether the stream has room for more. */
  #advance(chunk: Buffer, count: number): boolean {
    this.#leftBytes -= count;
    if ((this.#filled += count) < chunk.length) return true;
    this.#chunk = undefined;
    this.#filled = 0;
    if (this.#leftBytes > 0 && this.#beginChunk()) this.#timer?.refresh();
    else this.#leave();
    return this.#push(bufferPool.lend(chunk));
  }

  #onLate(): void {
    if (this.#incoming.socket.destroyed) this.stop();
    // The client is not to blame while the stream is full.
    else if (this.#incoming.readableLength > 0) this.#timer?.refresh();
    else this.#leave();
  }

  #leave(): void {
    const [chunk, filled] = [this.#chunk, this.#filled];
    this.#stopReading?.();
    this.#release?.();
    clearTimeout(this.#timer);
    this.#chunk = this.#release = this.#stopReading = this.#timer = undefined;
    this.#filled = 0;
    if (chunk === undefined) return;
    if (filled > 0) {
      const copy = bufferPool.take(filled);
      chunk.copy(copy, 0, 0, filled);
      this.#push(bufferPool.lend(copy));
    }
    // TLS may still deliver records to a socket that was destroyed in this turn.
    void endOfTurn().then(() => bufferPool.give(chunk.buffer));
  }
}
