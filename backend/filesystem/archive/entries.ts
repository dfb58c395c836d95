import { ByteReader, ByteWriter } from '../../../base/bytes/byte_codec.ts';
import { readLoggedWrites } from '../../../base/level/level_salvage.ts';
import { bytesEqual, toHex } from '../../../s3db/key_bytes.ts';
import {
  encodeKey,
  openValue,
  sealValue,
  type BytesLevel,
  type LevelOperation,
} from '../../../s3db/tables/level_tables.ts';

/** Names a write of a database. The database stores it with that write. */
export interface Position {
  /** Random ID that the database gets with its first position, in 16 hexadecimal digits. */
  readonly history: string;
  /** Counts the writes. */
  readonly index: number;
  /** Random number of the start that made the write. It tells two copies apart that have both gone on. */
  readonly term: number;
  /** By the wall clock. */
  readonly timeMs: number;
}

export interface Entry {
  readonly position: Position;
  readonly operations: readonly LevelOperation[];
}

/** Backups leave out the tables `s3db-...`. */
const positionKey = encodeKey('s3db-archive', Buffer.from('position'));
const historyBytes = 8;

export function isSameWrite(a: Position, b: Position): boolean {
  return a.history === b.history && a.index === b.index && a.term === b.term;
}

/** Returns the operations that the database must write for an entry. */
export function operationsOf({ position, operations }: Entry): LevelOperation[] {
  return [...operations, { type: 'put', key: positionKey, value: encodePosition(position) }];
}

/** Returns a position with a checksum, as its row has it. */
export function encodePosition(position: Position): Uint8Array {
  const out = new ByteWriter();
  writePosition(out, position);
  return sealValue(positionKey, out.finish());
}

/** @throws ValueDamagedError */
export function decodePosition(value: Uint8Array): Position {
  return readPosition(new ByteReader(openValue(positionKey, value)));
}

/**
 * Returns the position of a database; undefined if it was never archived.
 * @throws ValueDamagedError
 */
export async function positionOf(level: BytesLevel): Promise<Position | undefined> {
  const value = await level.get(positionKey);
  return value && decodePosition(value);
}

/** Returns the position that an operation stores, if it stores one. */
export function positionIn(operation: LevelOperation): Position | undefined {
  if (operation.type !== 'put' || !bytesEqual(operation.key, positionKey)) return undefined;
  return decodePosition(operation.value);
}

/** Returns the entries that LevelDB's own logs still have, oldest first; undefined if it has no log. */
export async function entriesInLevel(directory: string): Promise<Entry[] | undefined> {
  return (await readLoggedWrites(directory))?.flatMap(({ operations }) => {
    const last = operations.at(-1);
    const position = last && positionIn(last);
    return position === undefined ? [] : { position, operations: operations.slice(0, -1) };
  });
}

/** Returns the entries that continue a position without a gap. */
export function entriesAfter(position: Position, entries: readonly Entry[]): Entry[] {
  const following: Entry[] = [];
  for (const entry of entries) {
    const { history, index } = entry.position;
    if (index === position.index && !isSameWrite(entry.position, position)) return [];
    if (history === position.history && index === position.index + following.length + 1)
      following.push(entry);
  }
  return following;
}

export function writeEntry(out: ByteWriter, { position, operations }: Entry): void {
  writePosition(out, position);
  for (const operation of operations) {
    out.u8(operation.type === 'put' ? 1 : 0);
    out.bytes(operation.key);
    if (operation.type === 'put') out.bytes(operation.value);
  }
}

export function readEntry(input: ByteReader): Entry {
  const position = readPosition(input);
  const operations: LevelOperation[] = [];
  while (input.remaining > 0) {
    const [isPut, key] = [input.u8() === 1, input.bytes()];
    operations.push(isPut ? { type: 'put', key, value: input.bytes() } : { type: 'del', key });
  }
  return { position, operations };
}

function writePosition(out: ByteWriter, { history, index, term, timeMs }: Position): void {
  out.raw(Buffer.from(history, 'hex'));
  out.u48(index);
  out.u32(term);
  out.u48(timeMs);
}

function readPosition(input: ByteReader): Position {
  return {
    history: toHex(input.raw(historyBytes)),
    index: input.u48(),
    term: input.u32(),
    timeMs: input.u48(),
  };
}
