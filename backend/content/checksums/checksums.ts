import { createHash } from 'node:crypto';
import { crc32, crc32c } from '../../../base/bytes/crc32.ts';
import type { ChecksumAlgorithm, ChecksumType } from '../../backend.ts';
import {
  CrcCombiner,
  CRC32,
  CRC32C,
  CRC64NVME,
  type CrcPolynomial,
} from '../../../base/bytes/crc_combine.ts';
import type { Logger } from '../../../base/logger.ts';
import { Crc64Nvme } from './crc64nvme.ts';
import { Md5Thread, type Md5Beside } from './md5_beside.ts';
import { Md5Pool, type Md5 } from './md5_pool.ts';
import { loadXxHashers, RunningXxHash, type XxHashers } from './xxhash.ts';

/** Running computation of a checksum. Pass the data in order, then call `digest` once. */
export interface Checksummer {
  readonly algorithm: ChecksumAlgorithm;
  update(data: Uint8Array): void;
  /** Returns the raw checksum. CRCs are in big-endian order, as S3 encodes them in base64. */
  digest(): Uint8Array;
}

/** Length of each raw checksum in bytes. */
export const CHECKSUM_BYTES: Readonly<Record<ChecksumAlgorithm, number>> = {
  CRC32: 4,
  CRC32C: 4,
  CRC64NVME: 8,
  MD5: 16,
  SHA1: 20,
  SHA256: 32,
  SHA512: 64,
  XXHASH64: 8,
  XXHASH3: 8,
  XXHASH128: 16,
};

export const checksumAlgorithms = Object.keys(CHECKSUM_BYTES) as readonly ChecksumAlgorithm[];

const POLYNOMIALS: Readonly<Partial<Record<ChecksumAlgorithm, CrcPolynomial>>> = { CRC32, CRC32C, CRC64NVME };

/** S3's checksum algorithms, and MD5 for ETags. Streams of one instance can share the work of MD5. */
export class Checksums {
  readonly #crc64: Crc64Nvme;
  readonly #md5: Md5Pool;
  readonly #md5Thread: Md5Thread;
  readonly #xxHashers: XxHashers;

  private constructor(
    kernels: { crc64: Crc64Nvme; md5: Md5Pool; xxHashers: XxHashers },
    logger: Logger | undefined,
  ) {
    this.#crc64 = kernels.crc64;
    this.#md5 = kernels.md5;
    this.#md5Thread = new Md5Thread(logger);
    this.#xxHashers = kernels.xxHashers;
  }

  static async load(logger?: Logger): Promise<Checksums> {
    return new Checksums(
      { crc64: await Crc64Nvme.load(), md5: await Md5Pool.load(), xxHashers: await loadXxHashers() },
      logger,
    );
  }

  /** Begins an MD5 on another core, if one is free. That pays only for large chunks in the pool's shared memory. */
  createMd5Beside(sizeBytes: number): Promise<Md5Beside | undefined> {
    return this.#md5Thread.open(sizeBytes);
  }

  /** Begins an MD5. End it with `digest` or `close`, because the memory for fast ones is limited. */
  createMd5(): Md5 {
    return this.#md5.create();
  }

  create(algorithm: ChecksumAlgorithm): Checksummer {
    switch (algorithm) {
      case 'CRC32':
        return new RunningCrc32(algorithm, crc32);
      case 'CRC32C':
        return new RunningCrc32(algorithm, crc32c);
      case 'CRC64NVME':
        return new RunningCrc64(this.#crc64);
      case 'XXHASH64':
      case 'XXHASH3':
      case 'XXHASH128':
        return new RunningXxHash(algorithm, this.#xxHashers);
      default:
        return new RunningHash(algorithm);
    }
  }

  /**
   * Computes the checksum of concatenated pieces of data from the checksums of the pieces.
   * @throws RangeError for hashes, whose checksums can't be combined
   */
  combine(
    algorithm: ChecksumAlgorithm,
    pieces: readonly { readonly checksum: Uint8Array; readonly lengthBytes: number }[],
  ): Uint8Array {
    const polynomial = POLYNOMIALS[algorithm];
    if (polynomial === undefined) throw new RangeError(`${algorithm} of pieces can't be combined`);
    const combiner = new CrcCombiner(polynomial);
    let crc = 0n;
    for (const piece of pieces) {
      crc = combiner.combine(crc, { crc: bigintOf(piece.checksum), lengthBytes: piece.lengthBytes });
    }
    return bytesOf(crc, polynomial.widthBits / 8);
  }

  /** Computes S3's composite checksum: the checksum of the parts' raw checksums. Its text form ends with `-N`. */
  compose(algorithm: ChecksumAlgorithm, checksums: readonly Uint8Array[]): Uint8Array {
    const summer = this.create(algorithm);
    for (const checksum of checksums) summer.update(checksum);
    return summer.digest();
  }
}

/** Returns the checksum type that S3 uses for a multipart object if the client names only the algorithm. */
export function defaultChecksumType(algorithm: ChecksumAlgorithm): ChecksumType {
  return algorithm === 'CRC64NVME' ? 'FULL_OBJECT' : 'COMPOSITE';
}

/**
 * Returns whether S3 allows this checksum type for the algorithm. Hashes can only be `COMPOSITE`, because that
 * of an object can't be computed from those of its parts. CRC64NVME exists only for whole objects.
 */
export function isChecksumTypeAllowed(algorithm: ChecksumAlgorithm, type: ChecksumType): boolean {
  if (algorithm === 'CRC64NVME') return type === 'FULL_OBJECT';
  return type === 'COMPOSITE' || POLYNOMIALS[algorithm] !== undefined;
}

class RunningCrc32 implements Checksummer {
  readonly algorithm: ChecksumAlgorithm;
  readonly #function: (data: Uint8Array, previous: number) => number;
  #crc = 0;

  constructor(algorithm: ChecksumAlgorithm, next: (data: Uint8Array, previous: number) => number) {
    this.algorithm = algorithm;
    this.#function = next;
  }

  update(data: Uint8Array): void {
    this.#crc = this.#function(data, this.#crc);
  }

  digest(): Uint8Array {
    return bytesOf(BigInt(this.#crc), 4);
  }
}

class RunningCrc64 implements Checksummer {
  readonly algorithm = 'CRC64NVME';
  readonly #crc64: Crc64Nvme;
  #crc = 0n;

  constructor(crc64: Crc64Nvme) {
    this.#crc64 = crc64;
  }

  update(data: Uint8Array): void {
    this.#crc = this.#crc64.update(this.#crc, data);
  }

  digest(): Uint8Array {
    return bytesOf(this.#crc, 8);
  }
}

class RunningHash implements Checksummer {
  readonly algorithm: ChecksumAlgorithm;
  readonly #hash: ReturnType<typeof createHash>;

  constructor(algorithm: 'MD5' | 'SHA1' | 'SHA256' | 'SHA512') {
    this.algorithm = algorithm;
    this.#hash = createHash(algorithm.toLowerCase());
  }

  update(data: Uint8Array): void {
    this.#hash.update(data);
  }

  digest(): Uint8Array {
    return this.#hash.digest();
  }
}

function bytesOf(value: bigint, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let left = value;
  for (let i = length - 1; i >= 0; i--) {
    bytes[i] = Number(left & 0xffn);
    left >>= 8n;
  }
  return bytes;
}

function bigintOf(bytes: Uint8Array): bigint {
  let value = 0n;
  for (const byte of bytes) value = (value << 8n) | BigInt(byte);
  return value;
}
