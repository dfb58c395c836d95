import { crc32c } from '@node-rs/crc32';

const blockBytes = 32 * 1024;
const headerBytes = 7;
const sectorBytes = 512;
/** So many zeros before the end of a sector or the file count as bytes that were never written. */
const unwrittenBytes = 16;
/** The polynomial of CRC-32C, with its bits reversed. */
const polynomial = 0x82f63b78;
const full = 1;
const first = 2;
const middle = 3;
const last = 4;

/** Contents of a LevelDB log (doc/log_format.md). */
interface LogContents {
  /** Complete records, up to the first unreadable one. */
  readonly records: readonly Uint8Array[];
  /**
   * State of the end of the log.
   * - `torn`: the last record is unreadable, as after a crash. Later fragments of it may be valid, because a crash can
   *   keep any of the pages that were written but not synced.
   * - `damaged`: another record begins after the unreadable part, so that part was complete once.
   */
  readonly end: 'clean' | 'torn' | 'damaged';
}

/** Reads a log file as LevelDB does, but detects damage that LevelDB skips silently. */
export function readLogFile(bytes: Uint8Array): LogContents {
  const records: Uint8Array[] = [];
  let open: Uint8Array[] | undefined;
  let bad = false;
  for (let block = 0; block < bytes.length; block += blockBytes) {
    const end = Math.min(block + blockBytes, bytes.length);
    for (let at = block; end - at >= headerBytes;) {
      const fragment = readFragment(bytes, at, end);
      if (fragment === undefined) {
        bad = true;
        // The position of the next fragment is unknown, so look for one with a valid checksum in the rest of this
        // block.
        if (beginsRecord(bytes, at + 1, end)) return { records, end: 'damaged' };
        break;
      }
      at += headerBytes + fragment.data.length;
      if (bad) {
        if (isFirst(fragment)) return { records, end: 'damaged' };
        continue;
      }
      if (isFirst(fragment)) {
        // A new record begins before the previous one is complete: the writer crashed in between and continued in the
        // same file.
        if (open !== undefined) return { records, end: 'damaged' };
        open = [];
      } else if (open === undefined) return { records, end: 'damaged' };
      open.push(fragment.data);
      if (fragment.type === full || fragment.type === last) {
        records.push(Buffer.concat(open));
        open = undefined;
      }
    }
    const rest = bytes.length - block;
    // Bytes at the end of a block that are too few for a header are padding. At the end of the file, they are the
    // beginning of a torn header.
    if (rest < blockBytes && rest % blockBytes !== 0 && trailing(bytes, block, end)) bad = true;
  }
  return { records, end: bad || open !== undefined ? 'torn' : 'clean' };
}

/**
 * Returns whether the last record is unreadable although it was written completely. A crash leaves a record that is cut
 * short, or that has sectors of zeros. Damage that looks like that is recognized only if it is a single bit.
 */
export function hasDamagedEnd(bytes: Uint8Array): boolean {
  const bad = readLogFile(bytes).end === 'torn' ? firstUnreadable(bytes) : undefined;
  if (bad === undefined) return false;
  const rest = Buffer.from(bytes.subarray(bad.at, bad.end));
  if (isOneBitOff(rest)) return true;
  if (headerBytes + rest.readUInt16LE(4) > rest.length) return false;
  for (let to = sectorBytes - (bad.at % sectorBytes); to - sectorBytes < rest.length; to += sectorBytes) {
    if (
      rest
        .subarray(0, to)
        .subarray(-unwrittenBytes)
        .every((byte) => byte === 0)
    )
      return false;
  }
  return true;
}

/** Returns the beginning of the first fragment that has a header but can't be read, and the end of its block. */
function firstUnreadable(bytes: Uint8Array): { readonly at: number; readonly end: number } | undefined {
  for (let block = 0; block < bytes.length; block += blockBytes) {
    const end = Math.min(block + blockBytes, bytes.length);
    for (let at = block; end - at >= headerBytes;) {
      const fragment = readFragment(bytes, at, end);
      if (fragment === undefined) return { at, end };
      at += headerBytes + fragment.data.length;
    }
  }
  return undefined;
}

/** Whether these bytes are one fragment, except for one bit. */
function isOneBitOff(fragment: Buffer): boolean {
  const isOneBit = (bits: number): boolean => bits !== 0 && (bits & (bits - 1)) === 0;
  const [stored, crc] = [fragment.readUInt32LE(), crc32c(fragment.subarray(headerBytes - 1))];
  const inLength = fragment.readUInt16LE(4) ^ (fragment.length - headerBytes);
  if (inLength !== 0) return isOneBit(inLength) && maskCrc(crc) === stored;
  if (isOneBit(maskCrc(crc) ^ stored)) return true;
  // A CRC is linear, so the change that a bit causes depends only on its distance from the end.
  for (let change = 1, bits = 8 * (fragment.length - headerBytes + 1); bits > 0; bits--) {
    change = (change >>> 1) ^ (change & 1 ? polynomial : 0);
    if (maskCrc(crc ^ change) === stored) return true;
  }
  return false;
}

/** Returns all complete records of a log file, also those behind damage. */
export function salvageRecords(bytes: Uint8Array): Uint8Array[] {
  const records: Uint8Array[] = [];
  let open: Uint8Array[] | undefined;
  for (let block = 0; block < bytes.length; block += blockBytes) {
    const end = Math.min(block + blockBytes, bytes.length);
    for (let at = block; end - at >= headerBytes;) {
      const fragment = readFragment(bytes, at, end);
      if (fragment === undefined) {
        open = undefined;
        // A row may look like a fragment, so the search byte by byte is the last resort.
        const next = at + headerBytes + (bytes[at + 4] ?? 0) + 256 * (bytes[at + 5] ?? 0);
        const fits = end - next >= headerBytes && readFragment(bytes, next, end) !== undefined;
        at = fits ? next : at + 1;
        continue;
      }
      at += headerBytes + fragment.data.length;
      if (isFirst(fragment)) open = [];
      open?.push(fragment.data);
      if (open === undefined || (fragment.type !== full && fragment.type !== last)) continue;
      records.push(Buffer.concat(open));
      open = undefined;
    }
  }
  return records;
}

/** Returns a log file with these records. */
export function logWithRecords(records: readonly Uint8Array[]): Uint8Array {
  const pieces: Uint8Array[] = [];
  let left = blockBytes;
  for (const record of records) {
    for (let at = 0, isStart = true; isStart || at < record.length; isStart = false) {
      if (left < headerBytes) {
        pieces.push(Buffer.alloc(left));
        left = blockBytes;
      }
      const data = record.subarray(at, at + left - headerBytes);
      at += data.length;
      const bytes = Buffer.concat([Buffer.alloc(headerBytes), data]);
      bytes.writeUInt16LE(data.length, 4);
      bytes.writeUInt8(at === record.length ? (isStart ? full : last) : isStart ? first : middle, 6);
      bytes.writeUInt32LE(maskedCrc(bytes.subarray(headerBytes - 1)));
      pieces.push(bytes);
      left -= bytes.length;
    }
  }
  return Buffer.concat(pieces);
}

interface Fragment {
  readonly type: number;
  readonly data: Uint8Array;
}

function readFragment(bytes: Uint8Array, at: number, end: number): Fragment | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, headerBytes);
  const length = view.getUint16(4, true);
  const type = view.getUint8(6);
  if (type < full || type > last || at + headerBytes + length > end) return undefined;
  const covered = bytes.subarray(at + headerBytes - 1, at + headerBytes + length);
  if (maskedCrc(covered) !== view.getUint32(0, true)) return undefined;
  return { type, data: bytes.subarray(at + headerBytes, at + headerBytes + length) };
}

/** Whether a record begins with this fragment. */
function isFirst({ type }: Fragment): boolean {
  return type === full || type === first;
}

/** Whether a record begins anywhere in this part of a block. */
function beginsRecord(bytes: Uint8Array, from: number, end: number): boolean {
  for (let at = from; end - at >= headerBytes; at++) {
    const fragment = readFragment(bytes, at, end);
    if (fragment !== undefined && isFirst(fragment)) return true;
  }
  return false;
}

/** Whether the last, shorter block of the file ends with an incomplete fragment. */
function trailing(bytes: Uint8Array, block: number, end: number): boolean {
  let at = block;
  while (end - at >= headerBytes) {
    const fragment = readFragment(bytes, at, end);
    if (fragment === undefined) return true;
    at += headerBytes + fragment.data.length;
  }
  return at !== end;
}

/**
 * Returns a CRC-32C as LevelDB stores it: rotated and with an offset, so that a checksum over data with checksums
 * remains reliable.
 */
export function maskedCrc(...pieces: readonly Uint8Array[]): number {
  let crc = 0;
  for (const piece of pieces) crc = crc32c(piece, crc);
  return maskCrc(crc);
}

export function maskCrc(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
