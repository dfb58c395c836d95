import { decode, encode } from 'cborg';
import { given } from '../given.ts';

/**
 * Encodes the fields of a metadata record: a version byte, then a CBOR map. Readers accept every version that was ever
 * written. They throw an error for a newer version or an invalid record; its contents are never guessed.
 */
export function encodeRecord(version: number, fields: Readonly<Record<string, unknown>>): Uint8Array {
  const body = encode(given(fields));
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = version;
  bytes.set(body, 1);
  return bytes;
}

/**
 * Decodes a record that `encodeRecord` encoded.
 * @throws CorruptRecordError
 */
export function decodeRecord(bytes: Uint8Array, expected: { kind: string; newest: number }): RecordFields {
  return new RecordFields(expected.kind, bytes[0] ?? 0, decodeRecordBody(bytes, expected));
}

/**
 * Checks the version of a record, and returns what follows it without checking that.
 * @throws CorruptRecordError
 */
export function decodeRecordBody(bytes: Uint8Array, expected: { kind: string; newest: number }): unknown {
  const version = bytes[0];
  if (version === undefined || version < 1 || version > expected.newest) {
    throw new CorruptRecordError(`${expected.kind} row has version ${version ?? 'none'}`);
  }
  return decodeCbor(bytes.subarray(1), expected.kind);
}

function decodeCbor(bytes: Uint8Array, kind: string): unknown {
  try {
    return decode(bytes);
  } catch (cause) {
    throw new CorruptRecordError(`${kind} row is not CBOR`, { cause });
  }
}

/** Thrown for a metadata row that neither this version nor an older one can have written. */
export class CorruptRecordError extends Error {
  override readonly name = 'CorruptRecordError';
}

/**
 * Typed access to the fields of a decoded record. Every getter throws CorruptRecordError if the value has another type.
 */
export class RecordFields {
  readonly version: number;
  readonly #kind: string;
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(kind: string, version: number, body: unknown) {
    if (typeof body !== 'object' || body === null || Array.isArray(body)) {
      throw new CorruptRecordError(`${kind} row is not a map`);
    }
    this.#kind = kind;
    this.version = version;
    this.#fields = body as Readonly<Record<string, unknown>>;
  }

  /** Returns whether the field exists and is not null. */
  has(name: string): boolean {
    return this.#fields[name] !== undefined && this.#fields[name] !== null;
  }

  text(name: string): string {
    return this.optionalText(name) ?? this.#missing(name);
  }

  optionalText(name: string): string | undefined {
    const value = this.#fields[name];
    return value === undefined || typeof value === 'string' ? value : this.#wrong(name);
  }

  integer(name: string): number {
    return this.optionalInteger(name) ?? this.#missing(name);
  }

  /** Returns a number field. Unlike `integer`, also accepts fractions. */
  number(name: string): number {
    const value = this.#fields[name];
    return typeof value === 'number' ? value : this.#wrong(name);
  }

  optionalInteger(name: string): number | undefined {
    const value = this.#fields[name];
    if (value === undefined) return undefined;
    return typeof value === 'number' && Number.isSafeInteger(value) ? value : this.#wrong(name);
  }

  boolean(name: string): boolean {
    const value = this.#fields[name];
    return typeof value === 'boolean' ? value : this.#wrong(name);
  }

  bytes(name: string): Uint8Array {
    return this.optionalBytes(name) ?? this.#missing(name);
  }

  optionalBytes(name: string): Uint8Array | undefined {
    const value = this.#fields[name];
    return value === undefined || value instanceof Uint8Array ? value : this.#wrong(name);
  }

  /** Reads a field that is an array of arrays. Calls `read` for each inner array. */
  lists<T>(name: string, read: (fields: ListFields) => T): T[] {
    return new ListFields(`${this.#kind}.${name}`, this.version, [this.#fields[name]]).lists(read);
  }

  map(name: string): RecordFields {
    return new RecordFields(`${this.#kind}.${name}`, this.version, this.#fields[name]);
  }

  optionalMap(name: string): RecordFields | undefined {
    return this.#fields[name] === undefined ? undefined : this.map(name);
  }

  optionalArray(name: string): readonly unknown[] | undefined {
    const value = this.#fields[name];
    return value === undefined || Array.isArray(value) ? value : this.#wrong(name);
  }

  /** Returns all fields, which must all be text. */
  texts(): Readonly<Record<string, string>> {
    for (const name of Object.keys(this.#fields)) this.text(name);
    return this.#fields as Readonly<Record<string, string>>;
  }

  /** Returns all fields, which must all be text or bytes. */
  textsOrBytes(): ReadonlyMap<string, string | Uint8Array> {
    const fields = Object.entries(this.#fields);
    return new Map(
      fields.map(([name, value]) => [
        name,
        typeof value === 'string' || value instanceof Uint8Array ? value : this.#wrong(name),
      ]),
    );
  }

  #missing(name: string): never {
    throw new CorruptRecordError(`${this.#kind} row lacks ${name}`);
  }

  #wrong(name: string): never {
    throw new CorruptRecordError(`${this.#kind} row has a wrong ${name}`);
  }
}

/**
 * Decodes a row that is a CBOR array with a version as its first element. Small internal rows have this format.
 * @param expected `versions` are those that can be read; default: 1
 * @throws CorruptRecordError
 */
export function decodeList(
  bytes: Uint8Array,
  expected: { readonly kind: string; readonly versions?: readonly number[] },
): ListFields {
  const { version, fields } = decodeListBody(bytes, expected);
  return new ListFields(expected.kind, version, fields);
}

/**
 * Like `decodeList`, but returns the elements after the version without checking them.
 * @throws CorruptRecordError
 */
export function decodeListBody(
  bytes: Uint8Array,
  { kind, versions = [1] }: { readonly kind: string; readonly versions?: readonly number[] },
): { readonly version: number; readonly fields: readonly unknown[] } {
  const body = decodeCbor(bytes, kind);
  const [version, ...fields] = Array.isArray(body) ? (body as readonly unknown[]) : [];
  if (typeof version !== 'number' || !versions.includes(version)) {
    throw new CorruptRecordError(`${kind} row has the unknown version ${String(version)}`);
  }
  return { version, fields };
}

/**
 * Reads the fields of an array in order. Each method reads one field and throws CorruptRecordError if it has another
 * type. Fields that are not read are ignored.
 */
export class ListFields {
  readonly version: number;
  readonly #kind: string;
  readonly #fields: readonly unknown[];
  #at = 0;

  constructor(kind: string, version: number, fields: readonly unknown[]) {
    this.#kind = kind;
    this.version = version;
    this.#fields = fields;
  }

  number(): number {
    const value = this.#next();
    return typeof value === 'number' ? value : this.#damaged();
  }

  text(): string {
    const value = this.#next();
    return typeof value === 'string' ? value : this.#damaged();
  }

  boolean(): boolean {
    return this.optionalBoolean() ?? this.#damaged();
  }

  /** Returns undefined if the field is missing. */
  optionalBoolean(): boolean | undefined {
    const value = this.#next();
    return value === undefined || typeof value === 'boolean' ? value : this.#damaged();
  }

  bytes(): Uint8Array {
    return this.optionalBytes() ?? this.#damaged();
  }

  /** Returns undefined if the field is null or missing. */
  optionalBytes(): Uint8Array | undefined {
    const value = this.#next();
    if (value === undefined || value === null) return undefined;
    return value instanceof Uint8Array ? value : this.#damaged();
  }

  /** Reads an array of arrays. Calls `read` for each inner array. Returns an empty array if the field is missing. */
  lists<T>(read: (fields: ListFields) => T): T[] {
    if (this.#at >= this.#fields.length) return [];
    return this.#array().map((value) => read(this.#inner(value)));
  }

  map(): RecordFields {
    return new RecordFields(this.#kind, this.version, this.#next());
  }

  #inner(value: unknown): ListFields {
    return new ListFields(this.#kind, this.version, Array.isArray(value) ? value : this.#damaged());
  }

  #next(): unknown {
    const value = this.#fields[this.#at];
    this.#at += 1;
    return value;
  }

  #array(): readonly unknown[] {
    const value = this.#next();
    return Array.isArray(value) ? value : this.#damaged();
  }

  #damaged(): never {
    throw new CorruptRecordError(`${this.#kind} row is damaged`);
  }
}
