import type { File } from '../base/files/file_system.ts';
import {
  decodeRecordHeader,
  MAX_KEY_BYTES,
  payloadCrc,
  RECORD_HEADER_BYTES,
  recordLength,
  type LogIdentity,
  type RecordHeader,
} from './format.ts';
import { hasCode } from '../base/system_errors.ts';

const DEFAULT_CHUNK_BYTES = 4 * 1024 * 1024;
/**
 * Free memory in front of each chunk, into which the unprocessed end of the previous chunk is copied. If that end is
 * longer, both are copied into a new buffer.
 */
const MAX_HEADROOM_BYTES = 1024 * 1024 + 4096;
/** Step size in which a range with read errors is searched for its readable parts. */
const UNREADABLE_STEP_BYTES = 4096;

/** A record with its header (including the log's own records), or a range of bytes that contains no readable record. */
export type ScannedItem =
  | {
      readonly kind: 'record';
      readonly header: RecordHeader;
      readonly lengthBytes: number;
      readonly key: Buffer;
      readonly payload: Buffer;
    }
  | {
      readonly kind: 'damage';
      readonly from: number;
      readonly to: number;
      readonly reason: string;
      readonly owner?: { readonly type: number; readonly key: Buffer };
    };

interface ScanSource {
  readonly file: Pick<File, 'read'>;
  readonly identity: LogIdentity;
  readonly segment: number;
  /** Offset to start at; a record must begin there. */
  readonly from: number;
  /** Offset to stop at. A record that extends beyond it counts as damage. */
  readonly to: number;
  readonly chunkBytes?: number;
  /**
   * Whether to reuse memory: keys and payloads are then valid only until the next batch is requested. Default false.
   */
  readonly transient?: boolean;
}

/**
 * Yields everything between `from` and `to`, in order and without gaps, one chunk at a time. After unreadable bytes, it
 * continues at the next record header that has a valid CRC and contains its own position. Keys and payloads are views
 * of memory that is not reused, unless the scan is transient.
 */
export async function* scanSegment(source: ScanSource): AsyncGenerator<readonly ScannedItem[]> {
  const { identity, segment, to } = source;
  const window = new Window(source);
  let items: ScannedItem[] = [];
  let at = source.from;
  let sequence: number | undefined;

  while (at < to) {
    const decoded = decodeRecordHeader(identity, {
      bytes: window.bytes,
      at: at - window.start,
      place: { segment, offset: at },
    });
    const neededBytes =
      decoded.kind === 'short'
        ? decoded.neededBytes
        : decoded.kind === 'header'
          ? recordLength(decoded.header)
          : RECORD_HEADER_BYTES;
    const fits = at + neededBytes <= to;
    if (decoded.kind !== 'invalid' && fits && !window.covers(at, neededBytes)) {
      if (items.length > 0) yield items;
      items = [];
      await window.moveTo(at, neededBytes);
      // The file may be shorter than `to`.
      if (window.covers(at, neededBytes)) continue;
    }
    if (decoded.kind !== 'header' || !fits || !window.covers(at, neededBytes)) {
      // Yield the items first, because the search may move the window and reuse their memory.
      if (items.length > 0) yield items;
      items = [];
      const next = await findRecord(window, { source, after: at });
      const reason = decoded.kind === 'invalid' ? decoded.reason : 'the record is cut short';
      items.push({ kind: 'damage', from: at, to: next, reason });
      at = next;
      sequence = undefined;
      continue;
    }
    const item = checkRecord(window, { at, header: decoded.header, sequence });
    items.push(item);
    at += neededBytes;
    sequence = decoded.header.sequence + 1;
  }
  if (items.length > 0) yield items;
}

function checkRecord(
  window: Window,
  record: { readonly at: number; readonly header: RecordHeader; readonly sequence: number | undefined },
): ScannedItem {
  const { at, header, sequence } = record;
  const lengthBytes = recordLength(header);
  const begin = at - window.start;
  const keyEnd = begin + RECORD_HEADER_BYTES + header.keyBytes;
  const key = window.bytes.subarray(begin + RECORD_HEADER_BYTES, keyEnd);
  const payload = window.bytes.subarray(keyEnd, begin + lengthBytes);
  const damage = (reason: string): ScannedItem => ({
    kind: 'damage',
    from: at,
    to: at + lengthBytes,
    reason,
    owner: { type: header.type, key },
  });
  if (payloadCrc([payload]) !== header.payloadCrc) return damage('the CRC of the payload is wrong');
  if (sequence !== undefined && header.sequence !== sequence) {
    return damage(`sequence number ${header.sequence} found, ${sequence} expected`);
  }
  return { kind: 'record', header, lengthBytes, key, payload };
}

/** Returns the offset of the next valid header after `after`, or `to` if there is none. */
async function findRecord(
  window: Window,
  search: { readonly source: ScanSource; readonly after: number },
): Promise<number> {
  const { identity, segment, to } = search.source;
  let at = search.after + 1;
  while (at < to) {
    const bytes = Math.min(RECORD_HEADER_BYTES + MAX_KEY_BYTES, to - at);
    if (!window.covers(at, bytes)) {
      await window.moveTo(at, bytes);
      if (!window.covers(at, bytes)) return to;
    }
    const found = window.bytes.indexOf(identity.recordPrefix, at - window.start);
    if (found < 0) {
      // The prefix may cross the end of the window.
      const searched = window.start + window.bytes.length - identity.recordPrefix.length + 1;
      if (searched >= to || searched <= at) return to;
      at = searched;
      continue;
    }
    const offset = window.start + found;
    if (offset >= to) return to;
    if (offset > at) {
      at = offset;
      continue;
    }
    const place = { segment, offset };
    if (decodeRecordHeader(identity, { bytes: window.bytes, at: found, place }).kind === 'header')
      return offset;
    at = offset + 1;
  }
  return to;
}

/** The part of the file that is in memory. The next chunk is read ahead while this one is processed. */
class Window {
  readonly #source: ScanSource;
  readonly #chunkBytes: number;
  readonly #headroomBytes: number;
  #ahead: Chunk | undefined;
  /** The buffer that contains `bytes`. */
  #memory: Buffer | undefined;
  /** Buffer of a transient scan that can be reused. Allocating a new one costs more than reading into it. */
  #spare: Buffer | undefined;
  start: number;
  bytes: Buffer = Buffer.alloc(0);

  constructor(source: ScanSource) {
    this.#source = source;
    this.#chunkBytes = source.chunkBytes ?? DEFAULT_CHUNK_BYTES;
    this.#headroomBytes = Math.min(MAX_HEADROOM_BYTES, this.#chunkBytes, source.to - source.from);
    this.start = source.from;
  }

  covers(at: number, lengthBytes: number): boolean {
    return at >= this.start && at + lengthBytes <= this.start + this.bytes.length;
  }

  /**
   * Moves the window so that it covers at least `lengthBytes` from `at`, or up to the end of the file. Does not read
   * again what is already in memory.
   */
  async moveTo(at: number, lengthBytes: number): Promise<void> {
    const { to } = this.#source;
    const end = this.start + this.bytes.length;
    const rest =
      at >= this.start && at < end ? this.bytes.subarray(at - this.start) : this.bytes.subarray(0, 0);
    const from = at + rest.length;
    const missing = Math.min(lengthBytes, to - at) - rest.length;
    const ahead = this.#ahead?.from === from && this.#ahead.target.length - this.#headroomBytes >= missing;
    const chunk = ahead && this.#ahead !== undefined ? this.#ahead : this.#read(from, missing);
    this.#ahead = undefined;
    const read = chunk.target.subarray(this.#headroomBytes, this.#headroomBytes + (await chunk.count));
    if (rest.length <= this.#headroomBytes) {
      const begin = this.#headroomBytes - rest.length;
      rest.copy(chunk.target, begin);
      this.bytes = chunk.target.subarray(begin, this.#headroomBytes + read.length);
      if (this.#source.transient === true) this.#spare = this.#memory;
      this.#memory = chunk.target;
    } else {
      this.bytes = Buffer.concat([rest, read]);
      this.#memory = undefined;
    }
    this.start = at;
    if (from + read.length < to && read.length > 0) this.#ahead = this.#read(from + read.length, 0);
  }

  /** Starts to read a chunk, with free memory in front for the end of the previous one. */
  #read(from: number, atLeast: number): Chunk {
    const { file, to } = this.#source;
    const wanted = Math.min(Math.max(this.#chunkBytes, atLeast), to - from);
    const target = this.#take(this.#headroomBytes + wanted);
    const count = readAround(file, { target: target.subarray(this.#headroomBytes), position: from });
    // The error is handled when the chunk is needed; until then, it must not count as an unhandled rejection.
    count.catch(() => undefined);
    return { from, target, count };
  }

  #take(lengthBytes: number): Buffer {
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare !== undefined && spare.length >= lengthBytes) return spare.subarray(0, lengthBytes);
    return Buffer.allocUnsafeSlow(lengthBytes);
  }
}

interface Chunk {
  readonly from: number;
  readonly target: Buffer;
  readonly count: Promise<number>;
}

/** Reads everything readable. Ranges that the disk cannot read (EIO) become zeros, which fail every check. */
export async function readAround(
  file: Pick<File, 'read'>,
  range: { readonly target: Buffer; readonly position: number },
): Promise<number> {
  const { target, position } = range;
  try {
    return await file.read(target, position);
  } catch (error) {
    if (!hasCode(error, 'EIO')) throw error;
  }
  let end = 0;
  for (let at = 0; at < target.length; at = end) {
    // A step across the border of a bad page would also give up a part of the good one.
    const piece = target.subarray(at, at + UNREADABLE_STEP_BYTES - ((position + at) % UNREADABLE_STEP_BYTES));
    try {
      const count = await file.read(piece, position + at);
      end = at + count;
      if (count < piece.length) break;
    } catch (error) {
      if (!hasCode(error, 'EIO')) throw error;
      piece.fill(0);
      end = at + piece.length;
    }
  }
  return end;
}
