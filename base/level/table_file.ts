import type { FileHandle } from 'node:fs/promises';
import { crc32c } from '@node-rs/crc32';
import { ByteReader, MalformedBytesError } from '../bytes/byte_codec.ts';
import { maskCrc, maskedCrc } from './log_file.ts';
import { LevelDamagedError } from './damage.ts';
import { snappyDecompress } from './snappy.ts';

const footerBytes = 48;
const trailerBytes = 5;
const magic = 0xdb4775248b80fb57n;
const maxBlockBytes = 64 * 1024 * 1024;
const readBytes = 1024 * 1024;

interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

/**
 * Checks a table file (LevelDB's doc/table_format.md): the checksum of every block, and that the blocks cover the whole
 * file. So no byte can change unnoticed, except the padding of the footer.
 * @throws LevelDamagedError, MalformedBytesError
 */
export async function checkTableFile(file: FileHandle, sizeBytes: number): Promise<void> {
  if (sizeBytes < footerBytes) throw new LevelDamagedError('a table file that is too short');
  const footer = await read(file, { offset: sizeBytes - footerBytes, size: footerBytes });
  if (footer.readBigUInt64LE(footerBytes - 8) !== magic) {
    throw new LevelDamagedError('a table file without its magic number');
  }
  const input = new ByteReader(footer);
  const metaindex = readHandle(input);
  const index = readHandle(input);
  if (endOf(metaindex) !== index.offset || endOf(index) !== sizeBytes - footerBytes) {
    throw new LevelDamagedError('a table file whose parts do not fit together');
  }
  const data = handlesOf(await readBlock(file, index));
  const meta = handlesOf(await readBlock(file, metaindex));
  let at = 0;
  for (const handle of [...data, ...meta]) {
    if (handle.offset !== at) throw new LevelDamagedError('a table file whose blocks do not fit together');
    at = endOf(handle);
  }
  if (at !== metaindex.offset) throw new LevelDamagedError('a table file with bytes that belong to no block');
  await checkBlocks(file, [...data, ...meta]);
}

/** A key of a block with its value. */
type BlockEntry = readonly [key: Buffer, value: Uint8Array];

/** Yields the entries of each block of rows in a table file, in order, and undefined for each part that is damaged. */
export function* salvageBlocks(file: Buffer): Generator<readonly BlockEntry[] | undefined> {
  const blockAt = (handle: BlockHandle): BlockEntry[] => {
    if (endOf(handle) > file.length) throw new LevelDamagedError('a table file that ends early');
    return entriesOf(checkedBlock(file.subarray(handle.offset, endOf(handle)), true));
  };
  const handles = unlessDamaged(() => {
    const footer = new ByteReader(file.subarray(-footerBytes));
    readHandle(footer);
    return blockAt(readHandle(footer)).map(([, value]) => readHandle(new ByteReader(value)));
  });
  if (handles !== undefined) {
    for (const handle of handles) yield unlessDamaged(() => blockAt(handle));
    return;
  }
  // Without the index, a block ends where its checksum follows. The filter comes after the rows, and is no such block.
  for (let handle = findBlock(file, 0); handle !== undefined; handle = findBlock(file, endOf(handle))) {
    const found = handle;
    const entries = unlessDamaged(() => blockAt(found));
    if (entries === undefined || entries[0]?.[0].toString().startsWith('filter.') === true) return;
    yield entries;
  }
  yield undefined;
}

function findBlock(file: Buffer, offset: number): BlockHandle | undefined {
  let [crc, summed] = [0, offset];
  for (let at = offset; at + trailerBytes <= file.length; at++) {
    if (file.readUInt8(at) > 1) continue;
    crc = crc32c(file.subarray(summed, at + 1), crc);
    summed = at + 1;
    if (maskCrc(crc) === file.readUInt32LE(at + 1)) return { offset, size: at - offset };
  }
  return undefined;
}

function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof LevelDamagedError || error instanceof MalformedBytesError) return undefined;
    throw error;
  }
}

/** Checks blocks. Reads many of them at once, because each has only a few KiB. */
async function checkBlocks(file: FileHandle, blocks: readonly BlockHandle[]): Promise<void> {
  for (let first = 0; first < blocks.length;) {
    const { offset } = blocks[first] ?? { offset: 0 };
    let next = first + 1;
    while (next < blocks.length && endOf(blocks[next] ?? { offset, size: 0 }) - offset <= readBytes) next++;
    const bytes = await read(file, { offset, size: endOf(blocks[next - 1] ?? { offset, size: 0 }) - offset });
    for (const handle of blocks.slice(first, next)) {
      const from = handle.offset - offset;
      checkedBlock(bytes.subarray(from, from + handle.size + trailerBytes));
    }
    first = next;
  }
}

function endOf(handle: BlockHandle): number {
  return handle.offset + handle.size + trailerBytes;
}

function readHandle(input: ByteReader): BlockHandle {
  const offset = input.varint();
  return { offset, size: input.varint() };
}

/** Returns the decompressed contents of a block. */
async function readBlock(file: FileHandle, handle: BlockHandle): Promise<Uint8Array> {
  return checkedBlock(await read(file, { offset: handle.offset, size: handle.size + trailerBytes }), true);
}

function checkedBlock(bytes: Buffer, decompress = false): Uint8Array {
  const size = bytes.length - trailerBytes;
  const contents = bytes.subarray(0, size);
  if (maskedCrc(bytes.subarray(0, size + 1)) !== bytes.readUInt32LE(size + 1)) {
    throw new LevelDamagedError('a block of a table file fails its checksum');
  }
  return decompress && bytes[size] === 1 ? snappyDecompress(contents) : contents;
}

/** Returns the block handles in an index or metaindex block. */
function handlesOf(block: Uint8Array): BlockHandle[] {
  return entriesOf(block).map(([, value]) => readHandle(new ByteReader(value)));
}

function entriesOf(block: Uint8Array): BlockEntry[] {
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  const restarts = block.length < 4 ? 0 : view.getUint32(block.length - 4, true);
  const end = block.length - 4 * (restarts + 1);
  if (end < 0) throw new LevelDamagedError('a block that is too short');
  const input = new ByteReader(block.subarray(0, end));
  const entries: BlockEntry[] = [];
  let key = Buffer.alloc(0);
  while (input.remaining > 0) {
    const [sharedBytes, unsharedBytes, valueBytes] = [input.varint(), input.varint(), input.varint()];
    key = Buffer.concat([key.subarray(0, sharedBytes), input.raw(unsharedBytes)]);
    entries.push([key, input.raw(valueBytes)]);
  }
  return entries;
}

async function read(file: FileHandle, place: BlockHandle): Promise<Buffer> {
  if (place.size > maxBlockBytes) throw new LevelDamagedError('a table file with a block that is too large');
  const bytes = Buffer.allocUnsafe(place.size);
  let length = 0;
  while (length < bytes.length) {
    const { bytesRead } = await file.read(bytes, length, bytes.length - length, place.offset + length);
    if (bytesRead === 0) throw new LevelDamagedError('a table file that ends early');
    length += bytesRead;
  }
  return bytes;
}
