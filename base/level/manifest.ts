import { ByteReader, ByteWriter } from '../bytes/byte_codec.ts';
import { LevelDamagedError } from './damage.ts';

/** The files of a Level database according to its MANIFEST (LevelDB's db/version_edit.cc). */
export interface LevelVersion {
  /** Number of the first log to replay when the database is opened. */
  readonly logNumber: number;
  readonly previousLogNumber: number;
  /** Number of the next file that LevelDB creates. */
  readonly nextNumber: number;
  /** The tables by their numbers. */
  readonly tables: ReadonlyMap<number, TableFacts>;
}

export interface TableFacts {
  /** The tables of a level don't overlap, except in level 0. */
  readonly level: number;
  readonly sizeBytes: number;
  /** Smallest and largest key. */
  readonly first: Uint8Array;
  readonly last: Uint8Array;
}

/** Size of the sequence number and type that LevelDB appends to a key. */
const keySuffixBytes = 8;

const comparator = 1;
const logNumberTag = 2;
const nextFile = 3;
const lastSequence = 4;
const compactPointer = 5;
const deletedFile = 6;
const newFile = 7;
const previousLogTag = 9;

/** Name of the MANIFEST of a new database. The first opening replaces it, so it never names a log or a table. */
export const firstManifest = 'MANIFEST-000001';

/** Returns the only record of the first MANIFEST. */
export function firstEdit(): Uint8Array {
  const order = Buffer.from('leveldb.BytewiseComparator');
  return Uint8Array.of(comparator, order.length, ...order, logNumberTag, 0, nextFile, 2, lastSequence, 0);
}

/** Returns a record that only sets the number of the next file. */
export function nextFileEdit(number: number): Uint8Array {
  const out = new ByteWriter();
  out.varint(nextFile);
  out.varint(number);
  return out.finish();
}

/**
 * Applies all edits of a MANIFEST.
 * @throws LevelDamagedError, MalformedBytesError
 */
export function readManifest(records: readonly Uint8Array[]): LevelVersion {
  const tables = new Map<number, TableFacts>();
  let logNumber = 0;
  let previousLogNumber = 0;
  let nextNumber = 0;
  for (const record of records) {
    const input = new ByteReader(record);
    while (input.remaining > 0) {
      const tag = input.varint();
      switch (tag) {
        case comparator:
          input.bytes();
          break;
        case logNumberTag:
          logNumber = input.varint();
          break;
        case previousLogTag:
          previousLogNumber = input.varint();
          break;
        case nextFile:
          nextNumber = input.varint();
          break;
        case lastSequence:
          input.varint();
          break;
        case compactPointer:
          input.varint();
          input.bytes();
          break;
        case deletedFile:
          input.varint();
          tables.delete(input.varint());
          break;
        case newFile: {
          const level = input.varint();
          const number = input.varint();
          const sizeBytes = input.varint();
          const first = input.bytes().subarray(0, -keySuffixBytes);
          const last = input.bytes().subarray(0, -keySuffixBytes);
          tables.set(number, { level, sizeBytes, first, last });
          break;
        }
        default:
          throw new LevelDamagedError(`the MANIFEST holds an edit with tag ${tag}`);
      }
    }
  }
  return { logNumber, previousLogNumber, nextNumber, tables };
}
