import type { ErrorFields } from '../../threads/errors.ts';
import type { DatabaseOptions, LevelRange } from '../level_database.ts';

/** A call to the thread of a disk. The caller chooses the numbers of databases and cursors. */
export type Call =
  | {
      readonly kind: 'open';
      readonly database: number;
      readonly directory: string;
      readonly options: DatabaseOptions;
    }
  | { readonly kind: 'getMany'; readonly database: number; readonly keys: Packed }
  /** Each operation is a key and a value. A missing value deletes the row. */
  | { readonly kind: 'batch'; readonly database: number; readonly operations: Packed; readonly sync: boolean }
  | { readonly kind: 'compactRange'; readonly database: number; readonly ends: Packed }
  | { readonly kind: 'close'; readonly database: number }
  | {
      readonly kind: 'rows' | 'keys';
      readonly database: number;
      readonly cursor: number;
      readonly range: LevelRange;
    }
  | {
      readonly kind: 'nextv';
      readonly database: number;
      readonly cursor: number;
      readonly size: number;
      readonly seek: Uint8Array | undefined;
    }
  | { readonly kind: 'closeCursor'; readonly database: number; readonly cursor: number };

export interface Request {
  readonly id: number;
  readonly call: Call;
}

export type Answer =
  | { readonly id: number; readonly result: Packed | undefined }
  | { readonly id: number; readonly error: ErrorFields }
  | { readonly isLoaded: true }
  /** Says why the thread has no copy of the library of its own. */
  | { readonly sharesLibrary: string };

/**
 * Byte strings, some of them missing, in one buffer: each has its length (4 bytes, -1 if it is missing) in front. A
 * message with separate views would copy all the memory that each of them is a part of.
 */
export type Packed = ArrayBuffer;

export function pack(items: readonly (Uint8Array | undefined)[]): Packed {
  const packed = new ArrayBuffer(items.reduce((sum, item) => sum + 4 + (item?.length ?? 0), 0));
  const bytes = Buffer.from(packed);
  let at = 0;
  for (const item of items) {
    at = bytes.writeInt32LE(item?.length ?? -1, at);
    if (item === undefined) continue;
    bytes.set(item, at);
    at += item.length;
  }
  return packed;
}

export function unpack(packed: Packed | undefined): (Uint8Array | undefined)[] {
  if (packed === undefined) return [];
  const bytes = Buffer.from(packed);
  const items: (Uint8Array | undefined)[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = bytes.readInt32LE(at);
    at += 4;
    items.push(length < 0 ? undefined : bytes.subarray(at, (at += length)));
  }
  return items;
}

/** Returns an item that is never missing, such as a key. */
export function present(item: Uint8Array | undefined): Uint8Array {
  if (item === undefined) throw new TypeError('a message of a LevelDB thread lacks a key or value');
  return item;
}

/** Makes one result of every two items. */
export function inPairs<T>(
  items: readonly (Uint8Array | undefined)[],
  make: (key: Uint8Array, value: Uint8Array | undefined) => T,
): T[] {
  const results: T[] = [];
  for (let at = 0; at < items.length; at += 2) results.push(make(present(items[at]), items[at + 1]));
  return results;
}
