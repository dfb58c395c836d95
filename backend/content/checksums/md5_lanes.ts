import assert from 'node:assert/strict';
import { readProgramFile } from '../../../base/program_files.ts';
import { webAssembly } from '../../../base/bytes/webassembly.ts';

/** Exports of the module that is built from `assembly/md5.ts`. */
interface Md5Exports {
  readonly memory: { readonly buffer: ArrayBuffer; readonly grow: (pages: number) => number };
  readonly LANES: { readonly value: number };
  readonly hashOne: (state: number, data: number, blocks: number) => void;
  readonly hashEight: (blocks: number) => void;
}

/** State and buffer of one stream in the memory of the module. */
export interface Lane {
  readonly stateAt: number;
  /** Address of the buffer, which is used as a ring. */
  readonly bufferAt: number;
  /** Place in the buffer of the first byte that is not hashed yet; always the beginning of a block. */
  first: number;
  waitingBytes: number;
}

const blockBytes = 64;
const stateBytes = 16;
const bufferBytes = 128 * 1024;
/** The state's place, and more, so that the buffers don't compete for the same cache lines. */
const gapBytes = 3 * blockBytes;
const pageBytes = 65_536;
/** Number of streams that the module hashes at once. */
const width = 8;
/** Other streams take part only with this much, because each call of the module has a cost of its own. */
const worthwhileBlocks = 16;
const initialState = Uint32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476);

/**
 * Computes MD5 of several streams at once. What arrives is collected in the buffers of the lanes. When one of them has to
 * be hashed, because it is full or its stream ends, the lanes with the most data are hashed along with it in the same
 * instructions.
 */
export class Md5Lanes {
  readonly #exports: Md5Exports;
  readonly #bytes: Uint8Array;
  readonly #words: Uint32Array;
  /** State that the module computes for places without a stream. */
  readonly #spareAt: number;
  readonly #free: Lane[] = [];
  readonly #taken = new Set<Lane>();

  private constructor(exports: Md5Exports, lanes: number) {
    this.#exports = exports;
    const { memory } = exports;
    this.#spareAt = memory.buffer.byteLength;
    const strideBytes = gapBytes + bufferBytes;
    memory.grow(Math.ceil((blockBytes + lanes * strideBytes) / pageBytes));
    this.#bytes = new Uint8Array(memory.buffer);
    this.#words = new Uint32Array(memory.buffer);
    for (let i = lanes - 1; i >= 0; i -= 1) {
      const stateAt = this.#spareAt + blockBytes + i * strideBytes;
      this.#free.push({ stateAt, bufferAt: stateAt + gapBytes, first: 0, waitingBytes: 0 });
    }
  }

  /**
   * Reads and compiles the WebAssembly file next to this one. Returns undefined if the processor lacks SIMD.
   * @param lanes number of streams at a time; each can take 128 KiB of memory
   */
  static async load(lanes: number): Promise<Md5Lanes | undefined> {
    const bytes = await readProgramFile(new URL('./md5_simd.wasm', import.meta.url));
    if (!webAssembly.validate(bytes)) return undefined;
    const { exports } = new webAssembly.Instance(await webAssembly.compile(bytes), {});
    return new Md5Lanes(exports as unknown as Md5Exports, lanes);
  }

  /** Returns a lane for a new stream, or undefined if all are taken. */
  take(): Lane | undefined {
    const lane = this.#free.pop();
    if (lane === undefined) return undefined;
    this.#taken.add(lane);
    lane.first = 0;
    lane.waitingBytes = 0;
    this.#words.set(initialState, lane.stateAt / 4);
    return lane;
  }

  /** Gives a lane back, whatever is in it. */
  release(lane: Lane): void {
    assert(this.#taken.delete(lane), 'a lane was released twice');
    this.#free.push(lane);
  }

  /** Copies `data` into the lane's buffer, and hashes what has no room there. */
  append(lane: Lane, data: Uint8Array): void {
    for (let done = 0; done < data.length;) {
      const left = data.length - done;
      const missing = left - (bufferBytes - lane.waitingBytes);
      if (missing > 0) this.#hash(lane, Math.min(Math.ceil(missing / blockBytes), lane.waitingBytes >> 6));
      const end = (lane.first + lane.waitingBytes) % bufferBytes;
      const count = Math.min(left, bufferBytes - lane.waitingBytes, bufferBytes - end);
      this.#bytes.set(count === data.length ? data : data.subarray(done, done + count), lane.bufferAt + end);
      lane.waitingBytes += count;
      done += count;
    }
  }

  /** Hashes the lane's last data, which must end with a whole block, and returns the state. */
  finish(lane: Lane): Uint8Array {
    assert(lane.waitingBytes % blockBytes === 0, 'the last block is not whole');
    this.#hash(lane, lane.waitingBytes / blockBytes);
    return this.#bytes.slice(lane.stateAt, lane.stateAt + stateBytes);
  }

  /**
   * Returns whether the buffer has no room for more data like the last, and there are other streams that could be hashed
   * along with this one once they have data.
   */
  isWorthWaiting(lane: Lane, lastBytes: number): boolean {
    return this.#taken.size > 1 && lane.waitingBytes + lastBytes > bufferBytes;
  }

  /** Hashes at least so many blocks of the lane, and as many as it has in common with others. */
  #hash(lane: Lane, blocks: number): void {
    for (let left = blocks; left > 0;) {
      let count = blocksInOnePiece(lane);
      const others = this.#othersFor(lane, Math.min(count, worthwhileBlocks));
      if (others.length === 0) {
        count = Math.min(count, left);
        this.#exports.hashOne(lane.stateAt, lane.bufferAt + lane.first, count);
      } else {
        for (const other of others) count = Math.min(count, blocksInOnePiece(other));
        this.#hashTogether(lane, others, count);
        for (const other of others) advance(other, count);
      }
      advance(lane, count);
      left -= count;
    }
  }

  /** Returns the other lanes with the most data, as many as fit, and only those with at least so many blocks. */
  #othersFor(lane: Lane, blocks: number): Lane[] {
    const others: Lane[] = [];
    for (const other of this.#taken) {
      if (other !== lane && blocksInOnePiece(other) >= blocks) others.push(other);
    }
    if (others.length < width) return others;
    return others.sort((a, b) => blocksInOnePiece(b) - blocksInOnePiece(a)).slice(0, width - 1);
  }

  #hashTogether(lane: Lane, others: readonly Lane[], blocks: number): void {
    const table = this.#exports.LANES.value / 4;
    for (let i = 0; i < width; i += 1) {
      const member = i === 0 ? lane : others[i - 1];
      this.#words[table + i] = member?.stateAt ?? this.#spareAt;
      // A place without a stream reads the data of the first one.
      const { bufferAt, first } = member ?? lane;
      this.#words[table + width + i] = bufferAt + first;
    }
    this.#exports.hashEight(blocks);
  }
}

/** Returns the number of whole blocks up to the end of the data or of the buffer. */
function blocksInOnePiece(lane: Lane): number {
  return Math.min(lane.waitingBytes, bufferBytes - lane.first) >> 6;
}

function advance(lane: Lane, blocks: number): void {
  lane.first = (lane.first + blocks * blockBytes) % bufferBytes;
  lane.waitingBytes -= blocks * blockBytes;
}
