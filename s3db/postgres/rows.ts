import { byteString } from '../../base/bytes/byte_string.ts';
import { plainView } from '../key_bytes.ts';
import type { Rows, Statement } from './session.ts';

/** Longest key that can be stored, with the name of its table. An entry of PostgreSQL's index has at most 2,704 bytes. */
export const maxStoredKeyBytes = 2680;
const byteaType = 17;

/** Returns the statement that reads the rows with these keys. `valuesByKey` takes its result. */
export function selectRows(keys: readonly Uint8Array[]): Statement {
  return {
    name: 'select',
    text: 'select key, value from s3d_rows where key = any($1::bytea[])',
    values: [byteaArray(keys)],
  };
}

/** Returns the stored values by the `byteString` of their keys. */
export function valuesByKey(rows: Rows): Map<string, Uint8Array> {
  return new Map(rows.map(([key, value]) => [byteString(bytesOf(key)), bytesOf(value)]));
}

/** Each key may occur only once. Deletions have their own statement: CockroachDB lets none change a table twice. */
export function upsertRows(
  rows: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[],
): Statement {
  return {
    name: 'upsert',
    text: `insert into s3d_rows select * from unnest($1::bytea[], $2::bytea[]) as given(key, value)
      on conflict (key) do update set value = excluded.value`,
    values: [byteaArray(rows.map(({ key }) => key)), byteaArray(rows.map(({ value }) => value))],
  };
}

export function deleteRows(keys: readonly Uint8Array[]): Statement {
  return {
    name: 'delete',
    text: 'delete from s3d_rows where key = any($1::bytea[])',
    values: [byteaArray(keys)],
  };
}

/** Returns the statement that finds the ranges with a row in them, by their positions from 1, in one snapshot. */
export function selectOccupied(
  ranges: readonly { readonly gte: Uint8Array; readonly lt: Uint8Array }[],
): Statement {
  return {
    name: 'occupied',
    text: `select r.place from unnest($1::bytea[], $2::bytea[]) with ordinality as r(low, high, place)
      cross join lateral (select key from s3d_rows where key >= r.low and key < r.high order by key limit 1) as found`,
    values: [byteaArray(ranges.map(({ gte }) => gte)), byteaArray(ranges.map(({ lt }) => lt))],
  };
}

/** Decodes a value of the type bytea, which the server writes as `\\x` and hexadecimal digits. */
export function bytesOf(text: string | null | undefined): Uint8Array {
  if (text?.startsWith('\\x') !== true) throw new TypeError('the server sent something else than bytes');
  return plainView(Buffer.from(text.slice(2), 'hex'), 0);
}

/** Encodes an array in the protocol's binary format, which has half the size of its text. */
function byteaArray(items: readonly Uint8Array[]): Buffer {
  const head = { dimensions: 1, hasNulls: 0, type: byteaType, length: items.length, firstIndex: 1 };
  const array = Buffer.allocUnsafe(items.reduce((sum, item) => sum + 4 + item.length, 20));
  let at = 0;
  for (const field of Object.values(head)) at = array.writeInt32BE(field, at);
  for (const item of items) {
    at = array.writeInt32BE(item.length, at);
    array.set(item, at);
    at += item.length;
  }
  return array;
}
