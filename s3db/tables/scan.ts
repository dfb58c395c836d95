import type { ScanPage, ScanRequest } from '../database.ts';
import { InvalidRequestError } from '../errors.ts';
import { afterPrefix, concatBytes, indexOfBytes, plainView, startsWith } from '../key_bytes.ts';
import { checkKey, openValue, type RowSource } from './level_tables.ts';
import type { LevelIterator } from '../../base/level/level_store.ts';

const maxScanLimit = 10_000;
/** Size of keys and values at which a page ends early (truncated), to limit its memory. */
export const maxScanPageBytes = 4 * 1024 * 1024;

const firstReadRows = 8;
const largestReadRows = 1000;
/**
 * After a common prefix with many rows, the scan reads only one row at a time, to find the next prefix. After this many
 * such reads, it reads several rows once, in case the next prefixes have few rows.
 */
const probeEvery = 16;
const readAheadBytes = 256 * 1024;

/**
 * Reads one page of a table in the order of raw key bytes. Keys that contain the delimiter after the prefix are grouped
 * into their common prefix. The page is a consistent view of the database. Its cost depends on the size of the page,
 * not on the number of keys under common prefixes, because it seeks past each prefix, and past `startAfter` if that is
 * one.
 * @param tablePrefix prefix of the table's Level keys (`tablePrefix()` in level_tables.ts)
 * @throws InvalidRequestError for an invalid limit or a key that is too long; ValueDamagedError for a damaged row
 */
export async function scanLevel(
  level: RowSource,
  tablePrefix: Uint8Array,
  request: ScanRequest,
): Promise<ScanPage> {
  checkRequest(request);
  const bounds = scanBounds(tablePrefix, request);
  if (bounds === undefined) return { items: [], prefixes: [], truncated: false };
  const range = { gte: bounds.from, lt: bounds.end };
  if (level.flushRange !== undefined) await level.flushRange(range);
  const rows = level.iterate({ ...range, highWaterMarkBytes: readAheadBytes });
  try {
    return await readPage(rows, { request, tablePrefix, end: bounds.end });
  } finally {
    await rows.close();
  }
}

async function readPage(
  rows: LevelIterator<[Uint8Array, Uint8Array]>,
  scan: { readonly request: ScanRequest; readonly tablePrefix: Uint8Array; readonly end: Uint8Array },
): Promise<ScanPage> {
  const { request, tablePrefix, end } = scan;
  const items: { key: Uint8Array; value: Uint8Array }[] = [];
  const prefixes: Uint8Array[] = [];
  let pageBytes = 0;
  let last: Uint8Array | undefined;
  let readRows = Math.min(firstReadRows, request.limit + 1);
  /** Level key of the common prefix whose rows are being skipped. */
  let passing: Uint8Array | undefined;
  /** Number of consecutive reads that found only one prefix and ended inside it. */
  let longPrefixes = 0;
  for (;;) {
    const read = await rows.nextv(readRows);
    const foundBefore = items.length + prefixes.length;
    if (read.length === 0) return { items, prefixes, truncated: false };
    readRows = Math.min(readRows * 4, largestReadRows, request.limit - items.length - prefixes.length + 1);
    for (const [levelKey, stored] of read) {
      if (passing !== undefined) {
        if (startsWith(levelKey, passing)) continue;
        passing = undefined;
      }
      if (
        last !== undefined &&
        (items.length + prefixes.length >= request.limit || pageBytes >= maxScanPageBytes)
      ) {
        return { items, prefixes, truncated: true, next: last };
      }
      const key = plainView(levelKey, tablePrefix.length);
      const rolledUp = commonPrefixOf(key, request);
      if (rolledUp === undefined) {
        const value = openValue(levelKey, stored);
        items.push({ key, value });
        pageBytes += key.length + value.length;
        last = key;
      } else {
        prefixes.push(rolledUp);
        pageBytes += rolledUp.length;
        last = rolledUp;
        passing = levelKey.subarray(0, tablePrefix.length + rolledUp.length);
      }
    }
    if (passing !== undefined) {
      const target = afterPrefix(passing);
      if (target === undefined || Buffer.compare(target, end) >= 0)
        return { items, prefixes, truncated: false };
      rows.seek(target);
      passing = undefined;
      const found = items.length + prefixes.length;
      longPrefixes = found - foundBefore > 1 ? 0 : longPrefixes + 1;
      readRows = longPrefixes % probeEvery === 0 ? Math.min(firstReadRows, request.limit - found + 1) : 1;
    }
  }
}

/** Returns the first key to read and the exclusive end; undefined if the range is empty. */
export function scanBounds(
  tablePrefix: Uint8Array,
  request: ScanRequest,
): { readonly from: Uint8Array; readonly end: Uint8Array } | undefined {
  const first = concatBytes(tablePrefix, request.prefix);
  const end = afterPrefix(first);
  if (end === undefined) throw new Error('a table prefix must not be all 0xff');
  if (request.startAfter === undefined) return { from: first, end };
  const rolledUp = commonPrefixOf(request.startAfter, request);
  const after =
    rolledUp?.length === request.startAfter.length
      ? afterPrefix(concatBytes(tablePrefix, request.startAfter))
      : // The key that follows a key directly is that key and a zero byte.
        concatBytes(concatBytes(tablePrefix, request.startAfter), new Uint8Array(1));
  if (after === undefined || Buffer.compare(after, end) >= 0) return undefined;
  return { from: Buffer.compare(after, first) > 0 ? after : first, end };
}

/** Returns the part of the key up to and including the first delimiter after the prefix; undefined if there is none. */
export function commonPrefixOf(key: Uint8Array, request: ScanRequest): Uint8Array | undefined {
  const { delimiter, prefix } = request;
  if (delimiter === undefined || delimiter.length === 0 || !startsWith(key, prefix)) return undefined;
  const at = indexOfBytes(key, delimiter, prefix.length);
  return at < 0 ? undefined : key.subarray(0, at + delimiter.length);
}

/** @throws InvalidRequestError for an invalid limit or a key that is too long */
export function checkRequest(request: ScanRequest): void {
  if (!Number.isInteger(request.limit) || request.limit < 1 || request.limit > maxScanLimit) {
    throw new InvalidRequestError(
      `limit must be a whole number from 1 to ${maxScanLimit}, not ${request.limit}`,
    );
  }
  checkKey(request.prefix);
  if (request.startAfter !== undefined) checkKey(request.startAfter);
  if (request.delimiter !== undefined) checkKey(request.delimiter);
}
