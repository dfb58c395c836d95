/** The types of the fields of stored rows. Each one converts between a value and what CBOR holds for it. */
import { CorruptRecordError } from '../../base/bytes/cbor_record.ts';

/** Where a field is, for error messages. The fields of a list have no name. */
interface Place {
  readonly kind: string;
  readonly name?: string;
}

export interface Field<T> {
  /** @throws CorruptRecordError */
  readonly read: (stored: unknown, place: Place) => T;
  readonly write: (value: T) => unknown;
}

/** A field for each property of `T`, also for the optional ones. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Field<T[Name]> };

function refuse(stored: unknown, { kind, name }: Place): never {
  if (name === undefined) throw new CorruptRecordError(`${kind} row is damaged`);
  throw new CorruptRecordError(`${kind} row ${stored === undefined ? 'lacks' : 'has a wrong'} ${name}`);
}

function plain<T>(fits: (stored: unknown) => stored is T): Field<T> {
  return {
    read: (stored, place) => (fits(stored) ? stored : refuse(stored, place)),
    write: (value) => value,
  };
}

export const text: Field<string> = plain((stored) => typeof stored === 'string');
export const number: Field<number> = plain((stored) => typeof stored === 'number');
export const integer: Field<number> = plain((stored): stored is number => Number.isSafeInteger(stored));
export const boolean: Field<boolean> = plain((stored) => typeof stored === 'boolean');
export const bytes: Field<Uint8Array> = plain((stored) => stored instanceof Uint8Array);

/** A number of 64 bits, such as an epoch, in eight bytes with the most significant first. */
export const uint64: Field<bigint> = converted(bytes, {
  read: (stored) => Buffer.from(stored).readBigUInt64BE(),
  write: uint64Bytes,
});

export function uint64Bytes(value: bigint): Uint8Array {
  const stored = Buffer.alloc(8);
  stored.writeBigUInt64BE(value);
  return stored;
}

export function oneOf<const Word extends string>(words: readonly Word[]): Field<Word> {
  return plain((stored): stored is Word => words.some((word) => word === stored));
}

/** A field that is left out if it has no value. */
export function optional<T>(field: Field<T>): Field<T | undefined> {
  return {
    read: (stored, place) => (stored === undefined ? undefined : field.read(stored, place)),
    write: (value) => (value === undefined ? undefined : field.write(value)),
  };
}

/** A field that is null if it has no value. Older rows may lack it. */
export function nullable<T>(field: Field<T>): Field<T | undefined> {
  const { read, write } = optional(field);
  return {
    read: (stored, place) => read(stored ?? undefined, place),
    write: (value) => write(value) ?? null,
  };
}

/** A field that is always written, but that older rows lack. */
export function withDefault<T>(field: Field<T>, fallback: NoInfer<T>): Field<T> {
  return { ...field, read: (stored, place) => (stored === undefined ? fallback : field.read(stored, place)) };
}

/** A field whose value has another form in the program than in the row. */
export function converted<Stored, T>(
  field: Field<Stored>,
  { read, write }: { readonly read: (stored: Stored) => T; readonly write: (value: T) => NoInfer<Stored> },
): Field<T> {
  return {
    read: (stored, place) => read(field.read(stored, place)),
    write: (value) => field.write(write(value)),
  };
}

/** Any number of values of one type. */
export function arrayOf<T>(field: Field<T>): Field<readonly T[]> {
  return {
    read: (stored, place) =>
      Array.isArray(stored) ? stored.map((item) => field.read(item, place)) : refuse(stored, place),
    write: (values) => values.map(field.write),
  };
}

/**
 * An object that is stored as a CBOR map. Undeclared fields are neither read nor written. A field without a value is
 * absent from both the map and the object.
 */
export function mapOf<T>(fields: Fields<T>): Field<T> {
  const entries = Object.entries<Field<unknown>>(fields as Fields<Record<string, unknown>>);
  return {
    read: (stored, place) => {
      const kind = place.name === undefined ? place.kind : `${place.kind}.${place.name}`;
      if (typeof stored !== 'object' || stored === null || Array.isArray(stored))
        throw new CorruptRecordError(`${kind} row is not a map`);
      return objectOf(entries, (field, name) => field.read(Reflect.get(stored, name), { kind, name })) as T;
    },
    write: (value) => objectOf(entries, (field, name) => field.write(value[name as keyof T])),
  };
}

/**
 * An object that is stored as a CBOR list, in the order of `fields`. Further elements are ignored. Only the last fields
 * can be `optional`; others without a value need `nullable`.
 */
export function listOf<T>(fields: Fields<T>): Field<T> {
  const entries = Object.entries<Field<unknown>>(fields as Fields<Record<string, unknown>>);
  return {
    read: (stored, place) => {
      if (!Array.isArray(stored)) return refuse(stored, place);
      const inList = { kind: place.kind };
      return Object.fromEntries(
        entries.map(([name, field], at) => [name, field.read(stored[at], inList)]),
      ) as T;
    },
    write: (value) => {
      const stored = entries.map(([name, field]) => field.write(value[name as keyof T]));
      return stored.slice(0, stored.findLastIndex((item) => item !== undefined) + 1);
    },
  };
}

/** Returns an object with the value of each field that has one. */
function objectOf(
  entries: readonly (readonly [string, Field<unknown>])[],
  valueOf: (field: Field<unknown>, name: string) => unknown,
): Record<string, unknown> {
  const object: Record<string, unknown> = {};
  for (const [name, field] of entries) {
    const value = valueOf(field, name);
    if (value !== undefined) object[name] = value;
  }
  return object;
}
