/** Encodes and verifies the blocks of a content file. FORMAT.md describes them. */
import { crc32, crc32c } from '../../base/bytes/crc32.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { directAlignBytes } from '../../base/files/direct_io.ts';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import { ContentDamagedError, type ContentRange } from '../data_store.ts';

const CRC_BYTES = 4;
export const defaultBlockBytes = 64 * 1024;
/** Maximum number of bytes per disk operation. A reader holds at most two such buffers, and a writer one. */
const defaultRunBytes = 1024 * 1024;

/** Version of a content file. */
export type FileFormat = 1 | 2;
const crcOfFormat = { 1: crc32c, 2: crc32 } as const;

export interface BlockFileShape {
  readonly format: FileFormat;
  readonly contentId: Uint8Array;
  readonly blockBytes: number;
}

/** Receives the bytes of a file in order. Their memory is used again when a call has ended. */
export interface BlockSink {
  /** Takes a multiple of `directAlignBytes`. */
  append(bytes: Buffer): Promise<void>;
  /** Takes the last bytes, which are the first `lengthBytes` of `buffer`. It may change the others. */
  finish(buffer: Buffer, lengthBytes: number): Promise<void>;
}

/** Returns the file size for this number of content bytes. */
export function fileBytesOf(contentBytes: number, blockBytes: number): number {
  return contentBytes + Math.ceil(contentBytes / blockBytes) * CRC_BYTES;
}

/** Passes the content with its checksums to `sink`, and returns the content's size. */
export async function writeBlocks(
  sink: BlockSink,
  body: AsyncIterable<Uint8Array>,
  options: BlockFileShape & {
    readonly sizeBytes?: number | undefined;
    readonly runBytes?: number | undefined;
    readonly signal?: AbortSignal | undefined;
  },
): Promise<number> {
  const { blockBytes, runBytes = defaultRunBytes, sizeBytes = runBytes, signal } = options;
  const encoder = new BlockEncoder(options);
  // Most objects are small, so take only the announced size.
  const pages = Math.ceil(fileBytesOf(sizeBytes, blockBytes) / directAlignBytes) || 1;
  const buffer = bufferPool.take(Math.min(pages * directAlignBytes, runBytes));
  let filled = 0;
  const add = async (parts: Iterable<Uint8Array>): Promise<void> => {
    signal?.throwIfAborted();
    for (let part of parts) {
      while (part.length > buffer.length - filled) {
        buffer.set(part.subarray(0, buffer.length - filled), filled);
        part = part.subarray(buffer.length - filled);
        await sink.append(buffer);
        filled = 0;
      }
      buffer.set(part, filled);
      filled += part.length;
    }
  };
  try {
    for await (const piece of body) await add(encoder.add(piece));
    await add(encoder.end());
    await sink.finish(buffer, filled);
    return encoder.contentBytes;
  } finally {
    bufferPool.give(buffer.buffer);
  }
}

/** Puts a checksum after each block of content. */
class BlockEncoder {
  contentBytes = 0;
  readonly #shape: BlockFileShape;
  #crc = 0;

  constructor(shape: BlockFileShape) {
    this.#shape = shape;
  }

  *add(piece: Uint8Array): Generator<Uint8Array> {
    const { blockBytes, format } = this.#shape;
    for (let at = 0; at < piece.length;) {
      const room = blockBytes - (this.contentBytes % blockBytes);
      if (room === blockBytes) this.#crc = seedOf(this.#shape, this.contentBytes / blockBytes);
      const part = piece.subarray(at, at + room);
      this.#crc = crcOfFormat[format](part, this.#crc);
      this.contentBytes += part.length;
      at += part.length;
      yield part;
      if (part.length === room) yield this.#checksum();
    }
  }

  end(): Uint8Array[] {
    return this.contentBytes % this.#shape.blockBytes === 0 ? [] : [this.#checksum()];
  }

  #checksum(): Buffer {
    const bytes = Buffer.allocUnsafe(CRC_BYTES);
    bytes.writeUInt32LE(this.#crc);
    return bytes;
  }
}

/** A range of the content of one file. */
export interface BlockRead {
  readonly file: BlockFileShape & { readonly sizeBytes: number };
  readonly range: ContentRange;
  readonly runBytes?: number | undefined;
  readonly disk: DiskObserver;
  readonly signal?: AbortSignal | undefined;
}

/** Returns the range of the file with the blocks that a read needs. */
export function storedRange({ file: { blockBytes, sizeBytes }, range }: BlockRead): ContentRange {
  const stride = blockBytes + CRC_BYTES;
  const offset = Math.floor(range.offset / blockBytes) * stride;
  const end = Math.ceil((range.offset + range.lengthBytes) / blockBytes) * stride;
  return { offset, lengthBytes: Math.min(end, fileBytesOf(sizeBytes, blockBytes)) - offset };
}

/**
 * Yields the bytes of a range. Each block is verified first.
 * @param source reads until the target is full or the file ends, and resolves with the number of bytes
 * @throws ContentDamagedError
 */
export async function* readBlocks(
  source: (target: Uint8Array, position: number) => Promise<number>,
  read: BlockRead,
): AsyncGenerator<Uint8Array> {
  const stride = read.file.blockBytes + CRC_BYTES;
  const stepBytes = Math.max(1, Math.floor((read.runBytes ?? defaultRunBytes) / stride)) * stride;
  const { offset, lengthBytes } = storedRange(read);
  const end = offset + lengthBytes;
  for (let position = offset; position < end; position += stepBytes) {
    read.signal?.throwIfAborted();
    const bytes = bufferPool.take(Math.min(stepBytes, end - position));
    const count = await read.disk.timed('read', () => source(bytes, position));
    if (count < bytes.length) throw damage(read.disk, 'the content file is shorter than its content');
    yield* verifyBlocks({ bytes, position }, read);
  }
}

/**
 * Verifies blocks in a buffer of the pool, and lends their part of the range as one chunk. Closing the gaps that the
 * checksums leave costs less than a write to the socket for each block.
 * @throws ContentDamagedError after it has yielded what is before the damaged block
 */
export async function* verifyBlocks(
  { bytes, position }: { readonly bytes: Buffer; readonly position: number },
  { file, range, disk, signal }: BlockRead,
): AsyncGenerator<Uint8Array> {
  signal?.throwIfAborted();
  const stride = file.blockBytes + CRC_BYTES;
  let goodBytes = 0;
  let at = 0;
  for (; at < bytes.length; at += stride) {
    const end = Math.min(at + stride, bytes.length) - CRC_BYTES;
    const crc = crcOfFormat[file.format](bytes.subarray(at, end), seedOf(file, (position + at) / stride));
    if (crc !== bytes.readUInt32LE(end)) break;
    if (at > 0) bytes.copyWithin(goodBytes, at, end);
    goodBytes += end - at;
  }
  const isDamaged = at < bytes.length;
  const from = range.offset - (position / stride) * file.blockBytes;
  const chunk = bytes.subarray(Math.max(0, from), Math.min(goodBytes, from + range.lengthBytes));
  if (chunk.length > 0) yield bufferPool.lend(chunk);
  if (isDamaged) throw damage(disk, 'a block of the content has a wrong checksum');
}

/** Reports damage, and returns the error to throw. */
function damage(disk: DiskObserver, reason: string): ContentDamagedError {
  disk.foundDamage();
  return new ContentDamagedError(reason);
}

/** Returns the start value for a block's CRC: the CRC over content ID and block number. */
function seedOf({ format, contentId }: BlockFileShape, block: number): number {
  const bytes = Buffer.allocUnsafe(contentId.length + 8);
  bytes.set(contentId);
  bytes.writeBigUInt64LE(BigInt(block), contentId.length);
  return crcOfFormat[format](bytes);
}
