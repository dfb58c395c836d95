import { createHash, type Hash } from 'node:crypto';
import { ByteReader, MalformedBytesError } from '../../base/bytes/byte_codec.ts';
import type { Operation } from '../database.ts';
import {
  endOfFrame,
  framesOfRows,
  readFrames,
  readingFrame,
  rowsOfFrame,
  startFrame,
  type FramedRow,
} from './frames.ts';
import { asBuffer, bytesEqual } from '../key_bytes.ts';

/**
 * Format of a backup of the whole database. It consists of frames of `type, 1 byte | length, 4 bytes big-endian |
 * payload`:
 *
 *     1 head  "s3dbbkup", format 1, then JSON (`BackupHead`)
 *     2 rows  table, zero byte and key together, and value, each with its length (LEB128), in the order of these keys
 *     3 end   number of rows (LEB128), SHA-256 of the contents, SHA-256 of all bytes before this frame
 *
 * The digest of the contents depends only on the rows. For each row it covers the lengths of key and value (4 bytes
 * big-endian each), the key and the value. The database's own tables (`s3db-...`) and remembered requests are not part
 * of a backup.
 */
export interface BackupHead {
  /** ID of the cluster that the backup was made from: 16 bytes in hex. */
  readonly cluster: string;
  /** Index of the last log entry that the backup includes. */
  readonly index: number;
  readonly term: number;
  /** Highest timestamp of any write in the backup, in ISO 8601; null if there is none. */
  readonly logTime: string | null;
  /** Time when the backup was made, by the clock of the machine that made it. */
  readonly created: string;
}

export interface BackupEnd {
  readonly rows: number;
  /** SHA-256 of the contents, in hex. */
  readonly contents: string;
}

/** A row: its key (table, zero byte, key) and its value. */
export type BackupRow = FramedRow;

/** Thrown when the file is damaged. No part of it may be used. */
export class BackupDamagedError extends Error {
  override readonly name = 'BackupDamagedError';
}

const magic = Buffer.from('s3dbbkup');
const format = 1;
const headFrame = 1;
const rowsFrame = 2;
const endFrame = 3;

export async function* encodeBackup(
  head: BackupHead,
  rows: AsyncIterable<BackupRow>,
): AsyncGenerator<Uint8Array> {
  const sum = createHash('sha256');
  const contents = new ContentsDigest();
  const summed = (frame: Uint8Array): Uint8Array => {
    sum.update(frame);
    return frame;
  };
  const first = startFrame(1024);
  first.raw(magic);
  first.u8(format);
  first.raw(Buffer.from(JSON.stringify(head)));
  yield summed(endOfFrame(headFrame, first));
  const frames = framesOfRows(rowsFrame, rows, ([key, value]) => contents.add(key, value));
  for await (const frame of frames) yield summed(frame);
  const end = startFrame(128);
  end.varint(contents.rows);
  end.raw(contents.digest());
  end.raw(sum.digest());
  yield endOfFrame(endFrame, end);
}

/**
 * Reads a backup in pieces. `rows` is called with the rows of one frame at a time. Only when this function resolves is
 * it certain that the backup is undamaged.
 * @throws BackupDamagedError
 */
export async function decodeBackup(
  pieces: AsyncIterable<Uint8Array>,
  take: {
    readonly head?: (head: BackupHead) => void;
    readonly rows?: (rows: readonly BackupRow[]) => Promise<void>;
  } = {},
): Promise<BackupHead & BackupEnd> {
  const sum = createHash('sha256');
  const contents = new ContentsDigest();
  const damaged = (what: string): Error => new BackupDamagedError(`the backup is damaged: ${what}`);
  let head: BackupHead | undefined;
  let end: BackupEnd | undefined;
  for await (const { type, payload, bytes } of readFrames(pieces, damaged)) {
    if (end !== undefined) throw damaged('bytes behind its end');
    if (type === headFrame && head === undefined) {
      head = decodeHead(payload, damaged);
      take.head?.(head);
    } else if (type === rowsFrame && head !== undefined) {
      const rows = readingFrame(() => rowsOfFrame(payload), damaged);
      for (const [key, value] of rows) contents.add(key, value);
      await take.rows?.(rows);
    } else if (type === endFrame && head !== undefined) {
      end = readingFrame(() => decodeEnd(payload, sum), damaged);
      if (end.rows !== contents.rows || end.contents !== asBuffer(contents.digest()).toString('hex')) {
        throw damaged('the digest of its rows does not match');
      }
      continue;
    } else throw damaged(`unexpected frame of type ${type}`);
    sum.update(bytes);
  }
  if (head === undefined || end === undefined) throw damaged('it ends early');
  return { ...head, ...end };
}

/** Digest of a database's contents. All rows must be added in the order of their keys. */
export class ContentsDigest {
  readonly #sum: Hash = createHash('sha256');
  #rows = 0;

  get rows(): number {
    return this.#rows;
  }

  add(key: Uint8Array, value: Uint8Array): void {
    const lengths = Buffer.alloc(8);
    lengths.writeUInt32BE(key.length);
    lengths.writeUInt32BE(value.length, 4);
    this.#sum.update(lengths).update(key).update(value);
    this.#rows++;
  }

  /** Returns the digest. Can be called only once. */
  digest(): Uint8Array {
    return this.#sum.digest();
  }
}

function decodeHead(payload: Uint8Array, damaged: (what: string) => Error): BackupHead {
  const bytes = asBuffer(payload);
  if (!bytes.subarray(0, magic.length).equals(magic)) throw new BackupDamagedError('this is not a backup');
  if (bytes[magic.length] !== format) {
    throw new BackupDamagedError(`backup format ${bytes[magic.length] ?? -1} is not supported`);
  }
  try {
    return JSON.parse(bytes.toString('utf8', magic.length + 1)) as BackupHead;
  } catch (error) {
    if (error instanceof SyntaxError) throw damaged('its head cannot be read');
    throw error;
  }
}

function decodeEnd(payload: Uint8Array, sum: Hash): BackupEnd {
  const input = new ByteReader(payload);
  const rows = input.varint();
  const contents = asBuffer(input.raw(32)).toString('hex');
  const whole = input.raw(32);
  input.end();
  if (!bytesEqual(whole, sum.digest())) throw new MalformedBytesError('its checksum does not match');
  return { rows, contents };
}

/** Returns the operation that writes a row of a backup. */
export function putOf([levelKey, value]: BackupRow): Operation {
  const at = levelKey.indexOf(0);
  return {
    type: 'put',
    table: asBuffer(levelKey).toString('latin1', 0, at),
    key: levelKey.subarray(at + 1),
    value,
  };
}
