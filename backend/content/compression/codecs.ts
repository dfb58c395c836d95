import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { asBuffer } from '../../../s3db/key_bytes.ts';
import {
  defaultLevel,
  type Compression,
  type CompressionAlgorithm,
  type CompressionOptions,
} from './rules.ts';

/**
 * Compression of single frames. The first byte of a compressed frame names its algorithm (see ../frames/FORMAT.md). A
 * field of the content's row can't do that, because earlier versions drop unknown fields when they rewrite a row.
 */

/** The library of an algorithm can't be loaded on this machine. This says nothing about the content that needs it. */
export class MissingCodecError extends Error {
  override readonly name = 'MissingCodecError';
}

interface FrameCodec {
  readonly firstByte: number;
  /** Loads the library. Absent if Node.js has the algorithm. */
  readonly load?: () => Promise<unknown>;
  compress(plain: Buffer, level: number): Promise<Buffer>;
  /** Refuses a frame of more than `plainBytes` before it uses that much memory. */
  decompress(frame: Buffer, plainBytes: number): Promise<Buffer>;
}

const zstdCompress = promisify(zlib.zstdCompress);
const zstdDecompress = promisify(zlib.zstdDecompress);
const gzip = promisify(zlib.gzip);
const gunzip = promisify(zlib.gunzip);
const { ZSTD_c_compressionLevel, ZSTD_c_contentSizeFlag } = zlib.constants;

/** Returns a function that loads a library at its first call. Its machine code is an optional package. */
function lazily<Library>(name: string, load: () => Promise<Library>): () => Promise<Library> {
  let loaded: Promise<Library> | undefined;
  return () =>
    (loaded ??= load().catch((cause: unknown) => {
      throw new MissingCodecError(
        `the package ${name} can't be loaded; its machine code is optional, so install s3d without --omit=optional, and start it again`,
        { cause },
      );
    }));
}

const snappy = lazily('snappy', () => import('snappy'));
const lz4 = lazily('lz4-napi', () => import('lz4-napi'));

/**
 * zstd and gzip run on the thread pool, because a frame would block the event loop for a millisecond or more. Snappy and
 * LZ4 are quick enough to run in place.
 */
const codecs: Readonly<Record<CompressionAlgorithm, FrameCodec>> = {
  zstd: {
    firstByte: 0x28,
    compress: (plain, level) =>
      zstdCompress(plain, { params: { [ZSTD_c_compressionLevel]: level, [ZSTD_c_contentSizeFlag]: 0 } }),
    decompress: (frame, plainBytes) => zstdDecompress(frame, outputOf(plainBytes)),
  },
  gzip: {
    firstByte: 0x1f,
    compress: (plain, level) => gzip(plain, { level }),
    decompress: (frame, plainBytes) => gunzip(frame, outputOf(plainBytes)),
  },
  snappy: {
    firstByte: 0x01,
    load: snappy,
    async compress(plain) {
      return Buffer.concat([Buffer.of(this.firstByte), (await snappy()).compressSync(plain)]);
    },
    async decompress(frame, plainBytes) {
      const block = frame.subarray(1);
      checkLength(readVarint(block), plainBytes);
      return (await snappy()).uncompressSync(block, { asBuffer: true }) as Buffer;
    },
  },
  lz4: {
    firstByte: 0x02,
    load: lz4,
    async compress(plain) {
      return Buffer.concat([Buffer.of(this.firstByte), (await lz4()).compressSync(plain)]);
    },
    async decompress(frame, plainBytes) {
      const block = frame.subarray(1);
      checkLength(block.readUInt32LE(0), plainBytes);
      return (await lz4()).uncompressSync(block);
    },
  },
};

/**
 * Loads the libraries that new content needs. Those of content that was stored with other options are loaded when it is read.
 * @throws MissingCodecError
 */
export async function loadCodecs(options: CompressionOptions): Promise<void> {
  for (const { algorithm } of [options, ...(options.rules ?? [])]) {
    if (algorithm !== 'none') await codecs[algorithm].load?.();
  }
}

/** Compresses one frame. */
export function compressFrame(plain: Uint8Array, { algorithm, level }: Compression): Promise<Buffer> {
  return codecs[algorithm].compress(asBuffer(plain), level ?? defaultLevel);
}

/**
 * Decompresses a frame of any algorithm.
 * @param plainBytes expected size; a larger result is refused before it uses memory, a smaller one is refused too
 * @throws MissingCodecError; any other Error for invalid data or a wrong size
 */
export async function decompressFrame(frame: Uint8Array, plainBytes: number): Promise<Buffer> {
  const codec = Object.values(codecs).find(({ firstByte }) => firstByte === frame[0]);
  if (codec === undefined) throw new RangeError('a frame is compressed by an unknown algorithm');
  const plain = await codec.decompress(asBuffer(frame), plainBytes);
  checkLength(plain.length, plainBytes);
  return plain;
}

/** Returns options that limit the output, and make room for all of it, because each chunk is a trip to the thread pool. */
function outputOf(plainBytes: number): { readonly maxOutputLength: number; readonly chunkSize: number } {
  return { maxOutputLength: plainBytes, chunkSize: plainBytes + zlib.constants.Z_MIN_CHUNK };
}

function checkLength(foundBytes: number, plainBytes: number): void {
  if (foundBytes === plainBytes) return;
  throw new RangeError(`a decompressed frame has ${foundBytes} bytes instead of ${plainBytes}`);
}

/** Reads the length at the start of a Snappy block. */
function readVarint(block: Buffer): number {
  let value = 0;
  for (const [i, byte] of block.subarray(0, 5).entries()) {
    value += (byte & 0x7f) * 128 ** i;
    if (byte < 0x80) return value;
  }
  throw new RangeError('a Snappy block has no valid length');
}
