import { encode } from 'cborg';
import { decodeListBody, decodeRecordBody, encodeRecord } from '../../base/bytes/cbor_record.ts';
import type { Condition, Operation, ReadOptions } from '../../s3db/database.ts';
import { listOf, mapOf, type Fields } from './fields.ts';
import type { GlobalState } from './global_state.ts';
import { joinKey, stateKey, type KeyPart, type KeyStart } from './keys.ts';
import { deleteRow, putRow, scanPages, tryBatch, unchanged } from './state_rows.ts';

interface Codec<T> {
  readonly encode: (row: T) => Uint8Array;
  /** @throws CorruptRecordError */
  readonly decode: (bytes: Uint8Array) => T;
}

interface Layout<T> {
  /** Name of the row in error messages. */
  readonly kind: string;
  /** The version that is written. It and all older ones are read with the same fields; a newer one is refused. */
  readonly version: number;
  /** `map` (default): a version byte, then a CBOR map. `list`: a CBOR list of the version and the fields in order. */
  readonly format?: 'map' | 'list';
  readonly fields: Fields<T>;
}

/** A row as it was read. `unchanged(key, bytes)` is the condition that it still is so. */
export interface ReadRow<T> {
  readonly key: Uint8Array;
  readonly bytes: Uint8Array;
  readonly row: T;
}

/** Type of the value of a declared row. */
export type ValueOf<Declared> = Declared extends StateRow<infer T> ? Readonly<T> : never;

/**
 * Declares a row of table `state`, or all rows with one key prefix. A value that fields can't describe brings its own
 * `encode` and `decode`.
 */
export function defineRow<T>(row: { readonly key: KeyStart } & (Layout<T> | Codec<T>)): StateRow<T> {
  return new StateRow(stateKey(row.key), 'fields' in row ? codecOf(row) : row);
}

function codecOf<T>({ kind, version, format = 'map', fields }: Layout<T>): Codec<T> {
  if (format === 'map') {
    const map = mapOf(fields);
    return {
      encode: (row) => encodeRecord(version, map.write(row) as Record<string, unknown>),
      decode: (bytes) => map.read(decodeRecordBody(bytes, { kind, newest: version }), { kind }),
    };
  }
  const list = listOf(fields);
  const versions = Array.from({ length: version }, (_, older) => older + 1);
  return {
    encode: (row) => encode([version, ...(list.write(row) as unknown[])]),
    decode: (bytes) => list.read(decodeListBody(bytes, { kind, versions }).fields, { kind }),
  };
}

/** A key of table `state`, or a prefix of keys, with the type of its values. Reads throw CorruptRecordError. */
export class StateRow<T> implements Codec<T> {
  readonly key: Uint8Array;
  readonly encode: Codec<T>['encode'];
  readonly decode: Codec<T>['decode'];

  constructor(key: Uint8Array, codec: Codec<T>) {
    this.key = key;
    this.encode = codec.encode;
    this.decode = codec.decode;
  }

  /** Returns the row, or the longer prefix, whose key goes on with these parts. */
  at(...parts: readonly KeyPart[]): StateRow<T> {
    return new StateRow(joinKey([this.key, ...parts]), this);
  }

  /** Returns the row with a whole key, as a scan has returned it. */
  withKey(key: Uint8Array): StateRow<T> {
    return new StateRow(key, this);
  }

  async read(state: Pick<GlobalState, 'get'>, options?: ReadOptions): Promise<T | undefined> {
    const bytes = await state.get('state', this.key, options);
    return bytes && this.decode(bytes);
  }

  /** Like `read`, but keeps the stored bytes for a condition. */
  async find(state: Pick<GlobalState, 'get'>, options?: ReadOptions): Promise<ReadRow<T> | undefined> {
    const bytes = await state.get('state', this.key, options);
    return bytes && { key: this.key, bytes, row: this.decode(bytes) };
  }

  /** Yields all rows under this prefix in key order. It reads `pageRows` at a time (default 1000). */
  async *scan(
    state: Pick<GlobalState, 'scan'>,
    { pageRows = 1000, ...options }: ReadOptions & { readonly pageRows?: number } = {},
  ): AsyncGenerator<ReadRow<T>> {
    for await (const page of scanPages(state, { table: 'state', prefix: this.key, limit: pageRows }, options))
      for (const { key, value } of page.items) yield { key, bytes: value, row: this.decode(value) };
  }

  /** Writes the row without a condition, also on a nearly full disk. */
  write(state: Pick<GlobalState, 'set'>, row: T): Promise<void> {
    return state.set('state', this.key, this.encode(row));
  }

  /** Returns the operation that writes the row. */
  put(row: T): Extract<Operation, { type: 'put' }> {
    return putRow(this.key, this.encode(row));
  }

  /** Returns the operation that deletes the row. */
  delete(): Operation {
    return deleteRow(this.key);
  }

  /** Returns the condition that the row is as `find` returned it: unchanged, or still absent. */
  unchanged(found: Pick<ReadRow<T>, 'bytes'> | undefined): Condition {
    return unchanged(this.key, found?.bytes);
  }

  /**
   * Writes `to` if the row is still as `find` returned it, and the further conditions hold.
   * @returns whether it was written
   */
  replace(
    state: Pick<GlobalState, 'batch'>,
    change: {
      readonly from: Pick<ReadRow<T>, 'bytes'> | undefined;
      readonly to: T;
      readonly conditions?: readonly Condition[];
    },
  ): Promise<boolean> {
    const { from, to, conditions = [] } = change;
    return tryBatch(state, { conditions: [...conditions, this.unchanged(from)], operations: [this.put(to)] });
  }

  /**
   * Changes the row by compare-and-set. If another writer comes first, it reads the row and calls `change` again.
   * Nothing is written if `change` returns undefined.
   * @returns false if others came first in all attempts
   */
  async update(
    state: Pick<GlobalState, 'get' | 'batch'>,
    request: {
      readonly change: (row: T | undefined) => T | undefined;
      readonly attempts: number;
      readonly conditions?: readonly Condition[];
    },
  ): Promise<boolean> {
    const { change, attempts, conditions = [] } = request;
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      const from = await this.find(state);
      const to = change(from?.row);
      if (to === undefined || (await this.replace(state, { from, to, conditions }))) return true;
    }
    return false;
  }
}
