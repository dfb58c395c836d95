import { crc32 } from '@node-rs/crc32';
import { given } from '../../base/given.ts';
import { LevelStore, type LevelOperation, type LevelStoreOptions } from '../../base/level/level_store.ts';
import type { Batch, Operation } from '../database.ts';
import { InvalidRequestError } from '../errors.ts';
import { afterPrefix, allocateBytes, asBuffer, concatBytes, plainView } from '../key_bytes.ts';

/**
 * Stores tables in one Level database. The Level key of a row is the table's name, a NUL byte and the row's key. The
 * Level value is a format byte, a CRC-32 over Level key and value (little-endian), and the value. LevelDB does not
 * check its blocks on reads, so each row has its own checksum.
 */
export type BytesLevel = LevelStore;

export interface KeyRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/** The rows of a Level database, and perhaps of writes that haven't reached it yet. */
export interface RowSource extends Pick<BytesLevel, 'get' | 'getMany' | 'keys' | 'iterate'> {
  /** Resolves when an iterator over the range will show all earlier writes. Absent if it always does. */
  flushRange?(range: KeyRange): Promise<void>;
}

export type { LevelOperation };

/** Maximum number of conditions and operations in one batch. */
export const maxBatchItems = 20_000;
/** Maximum total size of the keys and values in one batch. */
export const maxBatchBytes = 8 * 1024 * 1024;
/**
 * Maximum size of an encoded batch. `maxBatchBytes` counts only keys and values; encoding adds a few bytes per item.
 */
export const maxEncodedBatchBytes = maxBatchBytes + 4 * 1024 * 1024;
export const maxKeyBytes = 4096;

/** Thrown when the bytes of a row are not those that were written. */
export class ValueDamagedError extends Error {
  override readonly name = 'ValueDamagedError';
}

const valueFormat = 1;
const valueHeaderBytes = 5;
const tableNames = /^[a-z][a-z0-9_-]{0,63}$/;
const prefixes = new Map<string, Uint8Array>();
const maxRememberedPrefixes = 256;

/** Memory for a Level database with tables. */
export interface TablesMemory {
  /** Memory for cached blocks. Default 32 MiB. */
  readonly cacheBytes?: number;
  /** Memory for rows that were read recently. Default 8 MiB. */
  readonly rowCacheBytes?: number;
  /** Size of the write buffer. Default 16 MiB. */
  readonly writeBufferBytes?: number;
}

type TablesOptions = TablesMemory & Pick<LevelStoreOptions, 'check' | 'hasOwnerFile' | 'wasSeized'>;

/** Opens a Level database with tables. Creates it if it is missing. */
export function openBytesLevel(directory: string, options: TablesOptions = {}): Promise<BytesLevel> {
  const { check, hasOwnerFile, wasSeized, ...memory } = options;
  return LevelStore.open(directory, {
    ...given({ check, hasOwnerFile, wasSeized }),
    rowCacheBytes: memory.rowCacheBytes ?? 8 * 1024 * 1024,
    cacheBytes: memory.cacheBytes ?? 32 * 1024 * 1024,
    writeBufferBytes: memory.writeBufferBytes ?? 16 * 1024 * 1024,
  });
}

/**
 * Checks the name of a table.
 * @throws InvalidRequestError unless it has 1 to 64 characters of `a-z0-9_-` and starts with a letter
 */
export function checkTableName(table: string): void {
  if (!tableNames.test(table)) {
    throw new InvalidRequestError(
      `table must be 1 to 64 characters of a-z, 0-9, _ and -, starting with a letter: ${JSON.stringify(table.slice(0, 80))}`,
    );
  }
}

/** Returns the prefix of all Level keys of a table. */
export function tablePrefix(table: string): Uint8Array {
  const known = prefixes.get(table);
  if (known !== undefined) return known;
  checkTableName(table);
  const prefix = new Uint8Array(table.length + 1);
  prefix.set(asBuffer(Buffer.from(table, 'latin1')));
  if (prefixes.size < maxRememberedPrefixes) prefixes.set(table, prefix);
  return prefix;
}

export function encodeKey(table: string, key: Uint8Array): Uint8Array {
  return concatBytes(tablePrefix(table), key);
}

export function sealValue(levelKey: Uint8Array, value: Uint8Array): Uint8Array {
  const stored = allocateBytes(valueHeaderBytes + value.length);
  const checksum = crc32(value, crc32(levelKey));
  stored[0] = valueFormat;
  stored[1] = checksum & 0xff;
  stored[2] = (checksum >>> 8) & 0xff;
  stored[3] = (checksum >>> 16) & 0xff;
  stored[4] = checksum >>> 24;
  stored.set(value, valueHeaderBytes);
  return stored;
}

/**
 * Checks a stored value and returns it as a view, without copying.
 * @throws ValueDamagedError
 */
export function openValue(levelKey: Uint8Array, stored: Uint8Array): Uint8Array {
  if (stored.length < valueHeaderBytes || stored[0] !== valueFormat) {
    throw new ValueDamagedError(`row ${hex(levelKey)} has no format that is known (byte ${stored[0] ?? -1})`);
  }
  const value = plainView(stored, valueHeaderBytes);
  const written = asBuffer(stored).readUInt32LE(1);
  if (crc32(value, crc32(levelKey)) !== written) {
    throw new ValueDamagedError(`row ${hex(levelKey)} fails its checksum`);
  }
  return value;
}

/**
 * Checks the limits of a batch.
 * @throws InvalidRequestError that names the exceeded limit
 */
export function validateBatch(batch: Batch): void {
  const items = batch.conditions.length + batch.operations.length;
  if (items > maxBatchItems) {
    throw new InvalidRequestError(`a batch holds at most ${maxBatchItems} items, not ${items}`);
  }
  let bytes = 0;
  for (const condition of batch.conditions) {
    checkTableName(condition.table);
    const key = 'prefix' in condition ? condition.prefix : condition.key;
    checkKey(key);
    bytes += key.length + ('equals' in condition ? condition.equals.length : 0);
  }
  for (const operation of batch.operations) {
    checkTableName(operation.table);
    checkKey(operation.key);
    bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
  }
  if (bytes > maxBatchBytes) {
    throw new InvalidRequestError(`a batch holds at most ${maxBatchBytes} bytes, not ${bytes}`);
  }
}

export function checkKey(key: Uint8Array): void {
  if (key.length > maxKeyBytes) {
    throw new InvalidRequestError(`a key holds at most ${maxKeyBytes} bytes, not ${key.length}`);
  }
}

export function toLevelOperation(operation: Operation): LevelOperation {
  const key = encodeKey(operation.table, operation.key);
  return operation.type === 'put'
    ? { type: 'put', key, value: sealValue(key, operation.value) }
    : { type: 'del', key };
}

/** Returns the range of Level keys for a prefix of a table. The end is exclusive. */
export function prefixRange(table: string, prefix: Uint8Array): { gte: Uint8Array; lt: Uint8Array } {
  const gte = encodeKey(table, prefix);
  const lt = afterPrefix(gte);
  if (lt === undefined) throw new Error('a table prefix always has a successor: it ends in NUL');
  return { gte, lt };
}

/**
 * Reads one row.
 * @throws ValueDamagedError
 */
export async function getRow(
  level: RowSource,
  table: string,
  key: Uint8Array,
): Promise<Uint8Array | undefined> {
  const levelKey = encodeKey(table, key);
  const stored = await level.get(levelKey);
  return stored === undefined ? undefined : openValue(levelKey, stored);
}

/**
 * Reads several rows with one call. Returns the values in the order of `gets`.
 * @throws ValueDamagedError
 */
export async function getRows(
  level: RowSource,
  gets: readonly { readonly table: string; readonly key: Uint8Array }[],
): Promise<(Uint8Array | undefined)[]> {
  const levelKeys = gets.map(({ table, key }) => encodeKey(table, key));
  const stored = await level.getMany(levelKeys);
  return levelKeys.map((levelKey, i) => {
    const value = stored[i];
    return value === undefined ? undefined : openValue(levelKey, value);
  });
}

function hex(levelKey: Uint8Array): string {
  return asBuffer(levelKey).toString('hex', 0, 64);
}
