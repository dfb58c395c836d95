import { createHash, type Hash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { Md5Lanes, type Lane } from './md5_lanes.ts';

/** Running computation of an MD5. Pass the data in order, then call `digest` or `close` once. */
export interface Md5 {
  /** Adds data, which may be changed or reused afterwards. Does nothing after `close`. */
  update(data: Uint8Array): void;
  /**
   * Returns a promise when it is worth letting other streams bring their data before the next `update`: a connection
   * delivers up to 2 MB in one turn of the event loop, so they would hardly ever be hashed together.
   */
  yieldToOthers(): Promise<void> | undefined;
  /** Returns the 16 bytes of the MD5, and closes. */
  digest(): Uint8Array;
  /** Gives up a computation that will not be finished. May be called at any time, and more than once. */
  close(): void;
}

/** A slice stays in the processor's cache for all its hashes, and fits into a lane of the MD5 beside the one before. */
export const sliceBytes = 64 * 1024;
/** Number of streams that are hashed together. Each may hold 128 KiB, so this bounds the memory to 4 MiB. */
const maxStreams = 32;

/**
 * Computes the MD5 of concurrent uploads together, which takes a fraction of the time that they take one after the other.
 * Node hashes a stream that is likely to stay alone, because it is faster then. It also hashes streams beyond a
 * fixed number, and all streams on processors without SIMD.
 */
export class Md5Pool {
  readonly #lanes: Md5Lanes | undefined;
  #open = 0;
  /** Whether the last stream began beside another. Parallel uploads often end together, and then begin together again. */
  #wasShared = false;

  private constructor(lanes: Md5Lanes | undefined) {
    this.#lanes = lanes;
  }

  static async load(): Promise<Md5Pool> {
    return new Md5Pool(await Md5Lanes.load(maxStreams));
  }

  create(): Md5 {
    const lane = this.#open === 0 && !this.#wasShared ? undefined : this.#lanes?.take();
    this.#wasShared = this.#open > 0;
    this.#open += 1;
    const onClose = (): void => {
      this.#open -= 1;
    };
    return this.#lanes === undefined || lane === undefined
      ? new NodeMd5(onClose)
      : new LaneMd5({ lanes: this.#lanes, lane, onClose });
  }
}

class LaneMd5 implements Md5 {
  readonly #lanes: Md5Lanes;
  readonly #onClose: () => void;
  #lane: Lane | undefined;
  #sizeBytes = 0;
  #lastBytes = 0;

  constructor(options: { readonly lanes: Md5Lanes; readonly lane: Lane; readonly onClose: () => void }) {
    this.#lanes = options.lanes;
    this.#lane = options.lane;
    this.#onClose = options.onClose;
  }

  update(data: Uint8Array): void {
    if (this.#lane === undefined) return;
    this.#lanes.append(this.#lane, data);
    this.#sizeBytes += data.length;
    this.#lastBytes = data.length;
  }

  yieldToOthers(): Promise<void> | undefined {
    if (this.#lane === undefined || !this.#lanes.isWorthWaiting(this.#lane, this.#lastBytes))
      return undefined;
    return setImmediate();
  }

  digest(): Uint8Array {
    const lane = this.#lane;
    if (lane === undefined) throw new Error('the MD5 is closed');
    this.#lanes.append(lane, padding(this.#sizeBytes));
    const result = this.#lanes.finish(lane);
    this.close();
    return result;
  }

  close(): void {
    if (this.#lane === undefined) return;
    this.#lanes.release(this.#lane);
    this.#lane = undefined;
    this.#onClose();
  }
}

/** Returns what MD5 adds to the data: a bit, zeros up to the end of a block, and the number of bits. */
function padding(sizeBytes: number): Uint8Array {
  const bytes = new Uint8Array(72 - ((sizeBytes + 8) % 64));
  bytes[0] = 0x80;
  new DataView(bytes.buffer).setBigUint64(bytes.length - 8, BigInt(sizeBytes) * 8n, true);
  return bytes;
}

class NodeMd5 implements Md5 {
  readonly #onClose: () => void;
  #hash: Hash | undefined = createHash('md5');

  constructor(onClose: () => void) {
    this.#onClose = onClose;
  }

  update(data: Uint8Array): void {
    this.#hash?.update(data);
  }

  yieldToOthers(): undefined {
    return undefined;
  }

  digest(): Uint8Array {
    if (this.#hash === undefined) throw new Error('the MD5 is closed');
    const result = new Uint8Array(this.#hash.digest());
    this.close();
    return result;
  }

  close(): void {
    if (this.#hash === undefined) return;
    this.#hash = undefined;
    this.#onClose();
  }
}
