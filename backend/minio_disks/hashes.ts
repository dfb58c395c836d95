import { createXXHash64, type IHasher } from 'hash-wasm';
import { readProgramFile } from '../../base/program_files.ts';
import { webAssembly } from '../../base/bytes/webassembly.ts';
import { MinioDisksError } from './errors.ts';

/** Exports of the module that is built from `assembly/minio_hashes.ts`. */
interface HashExports {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly begin: () => void;
  readonly update: (length: number) => void;
  readonly finish: () => void;
  readonly sipModulo: (length: number, modulus: number) => number;
}

const keyAt = 1024;
const digestAt = 1056;
const windowAt = 65_536;
const windowBytes = 32_768;
/** The key with which every MinIO hashes shards. */
const shardKey = '4be734fa8e238acd263e83e6bb968552040f935da39f441497e09d1322de36a0';

export const digestBytes = 32;

/** The hash functions of MinIO's disks. */
export class Hashes {
  readonly #exports: HashExports;
  readonly #memory: Buffer;
  readonly #xxHash: IHasher;

  private constructor(exports: HashExports, xxHash: IHasher) {
    this.#exports = exports;
    this.#xxHash = xxHash;
    this.#memory = Buffer.from(exports.memory.buffer);
    this.#memory.write(shardKey, keyAt, 'hex');
  }

  static async load(): Promise<Hashes> {
    const bytes = await readProgramFile(new URL('./minio_hashes_simd.wasm', import.meta.url));
    if (!webAssembly.validate(bytes))
      throw new MinioDisksError('Unsupported', "reading MinIO's disks needs a processor with SSE4.1 or NEON");
    const { exports } = new webAssembly.Instance(await webAssembly.compile(bytes), {});
    return new Hashes(exports as unknown as HashExports, await createXXHash64());
  }

  /** Returns the HighwayHash-256 of a block of a shard. The next call overwrites it. */
  ofShard(bytes: Uint8Array): Buffer {
    this.#exports.begin();
    for (let at = 0; at < bytes.length; at += windowBytes) {
      const piece = bytes.subarray(at, at + windowBytes);
      this.#memory.set(piece, windowAt);
      this.#exports.update(piece.length);
    }
    this.#exports.finish();
    return this.#memory.subarray(digestAt, digestAt + digestBytes);
  }

  /** Returns the checksum of the versions in an `xl.meta`: the low half of their xxHash64. */
  ofMetadata(bytes: Uint8Array): number {
    return Number.parseInt(this.#xxHash.init().update(bytes).digest('hex').slice(8), 16);
  }

  /** Returns the SipHash-2-4 of a text of up to 32 KiB, modulo a number. */
  sipModulo(text: string, { key, modulus }: { readonly key: Uint8Array; readonly modulus: number }): number {
    this.#memory.set(key, windowAt);
    return this.#exports.sipModulo(this.#memory.write(text, windowAt + 16, windowBytes), modulus);
  }
}
