import { compressFrame } from './codecs.ts';
import type { Compression } from './rules.ts';

/** Smaller frames are not compressed, because that would save almost nothing. */
const minFrameBytes = 256;
/** Minimum saving for which a compressed frame is used, because decompression takes time too. */
const leastSaving = 1 / 16;
/** Number of consecutive incompressible frames after which the rest of the content is not compressed. */
const patience = 4;

/**
 * Compresses the frames of a single object or part where that saves enough. If the first frame can't be compressed, the
 * content is assumed to be compressed already.
 */
export class Compressor {
  readonly #compression: Compression;
  #incompressible = 0;
  #everShrank = false;

  constructor(compression: Compression) {
    this.#compression = compression;
  }

  /** Returns the compressed frame, or undefined if it should be stored unchanged. */
  async shrink(frame: Uint8Array): Promise<Uint8Array | undefined> {
    if (frame.length < minFrameBytes || this.#gaveUp()) return undefined;
    const compressed = await compressFrame(frame, this.#compression);
    if (compressed.length <= frame.length * (1 - leastSaving)) {
      this.#everShrank = true;
      this.#incompressible = 0;
      return compressed;
    }
    this.#incompressible++;
    return undefined;
  }

  #gaveUp(): boolean {
    return this.#incompressible >= (this.#everShrank ? patience : 1);
  }
}
