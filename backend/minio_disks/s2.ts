/** Decompresses S2, an extension of Snappy with the same framing. All functions throw `UnreadableError`. */
import { crc32c } from '@node-rs/crc32';
import { ByteReader, readVarint } from './byte_reader.ts';
import { damaged } from './errors.ts';

const maxBlockBytes = 4 * 1024 ** 2;
/** Shorter runs are copied byte by byte, which is faster than a call. */
const shortRunBytes = 32;

/** Yields the bytes from `start` up to `end` of a stream that begins with a frame. An `end` of Infinity reads all of it. */
export async function* decompress(
  stream: AsyncIterable<Buffer>,
  { start, end }: { readonly start: number; readonly end: number },
): AsyncGenerator<Buffer> {
  await using reader = new ByteReader(stream);
  for (let at = 0; at < end;) {
    if (end === Infinity && (await reader.peek(1)).length === 0) return;
    const header = (await reader.take(4)).readUInt32LE();
    const [type, frame] = [header & 0xff, await reader.take(header >>> 8)];
    // The stream's signature, padding and indexes.
    if (type >= 0x80) continue;
    if (type > 1 || frame.length < 4) throw damaged('a compressed frame is invalid');
    const body = frame.subarray(4);
    const sizeBytes = type === 0 ? readVarint(body, { at: 0 }) : body.length;
    if (at + sizeBytes > start) {
      const block = type === 0 ? decodeBlock(body) : body;
      const crc = crc32c(block);
      if ((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0 !== frame.readUInt32LE())
        throw damaged('a compressed frame has a wrong checksum');
      yield block.subarray(Math.max(0, start - at), end - at);
    }
    at += sizeBytes;
  }
}

export function decodeBlock(input: Buffer): Buffer {
  const position = { at: 0 };
  const sizeBytes = readVarint(input, position);
  if (sizeBytes > maxBlockBytes) throw damaged('a compressed block is too large');
  const output = Buffer.allocUnsafe(sizeBytes);
  let { at } = position;
  let [done, distance] = [0, 0];
  while (at < input.length) {
    const tag = input[at++] ?? 0;
    const kind = tag & 3;
    let length = (tag >> 2) + 1;
    if (kind === 0) {
      if (length > 60) {
        const bytes = length - 60;
        length = numberAt(input, at, bytes) + 1;
        at += bytes;
      }
      if (at + length > input.length || done + length > sizeBytes) throw invalidBlock();
      if (length > shortRunBytes) input.copy(output, done, at, at + length);
      else for (let i = 0; i < length; i++) output[done + i] = input[at + i] ?? 0;
      at += length;
      done += length;
      continue;
    }
    if (kind === 1) {
      const near = ((tag >> 5) << 8) | numberAt(input, at++, 1);
      length = ((tag >> 2) & 7) + 4;
      // Zero repeats the last distance, and has longer lengths.
      if (near > 0) distance = near;
      else if (length > 8) {
        const bytes = length - 8;
        length = numberAt(input, at, bytes) + 4 + (bytes === 1 ? 4 : 1 << (8 * bytes - 8));
        at += bytes;
      }
    } else {
      distance = numberAt(input, at, 2 * kind - 2);
      at += 2 * kind - 2;
    }
    if (distance === 0 || distance > done || done + length > sizeBytes) throw invalidBlock();
    const from = done - distance;
    if (length <= shortRunBytes) for (let i = 0; i < length; i++) output[done + i] = output[from + i] ?? 0;
    else if (length <= distance) output.copyWithin(done, from, from + length);
    else output.fill(output.subarray(from, done), done, done + length);
    done += length;
  }
  if (done !== sizeBytes) throw invalidBlock();
  return output;
}

function numberAt(input: Buffer, at: number, bytes: number): number {
  if (at + bytes > input.length) throw invalidBlock();
  return input.readUIntLE(at, bytes);
}

function invalidBlock(): Error {
  return damaged('a compressed block is invalid');
}

/** Returns where the last frame of an index begins that isn't after `offset`, before and after compression. */
export function frameBefore(
  index: Buffer,
  { offset, sizeBytes }: { readonly offset: number; readonly sizeBytes: number },
): { readonly plain: number; readonly compressed: number } {
  const position = { at: 0 };
  const next = (): number => {
    const zigzag = readVarint(index, position);
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
  };
  const [totalBytes, , stepBytes, count] = [next(), next(), next(), next()];
  const hasPlainOffsets = index[position.at++] === 1;
  let found = { plain: 0, compressed: 0 };
  if (totalBytes !== sizeBytes || count > index.length) return found;
  const plainOffsets: number[] = [];
  for (let entry = 0, plain = -stepBytes; entry < count; entry++)
    plainOffsets.push((plain += stepBytes + (hasPlainOffsets ? next() : 0)));
  // Each entry is stored as its difference from an estimate.
  let estimate = Math.trunc(stepBytes / 2);
  for (const [entry, plain] of plainOffsets.entries()) {
    const difference = next();
    const compressed = entry === 0 ? difference : found.compressed + estimate + difference;
    if (plain > offset || plain < found.plain || compressed < found.compressed) break;
    if (entry > 0) estimate += Math.trunc(difference / 2);
    found = { plain, compressed };
  }
  return found;
}
