/** Reads MessagePack within limits. All functions throw `UnreadableError`. */
import { Decoder } from '@msgpack/msgpack';
import { messageOf } from '../../base/text/error_causes.ts';
import { damaged } from './errors.ts';

const maxDepth = 8;
const maxValues = 1_000_000;
/** Bytes that follow the tags 0xca to 0xd8: floats, integers and extensions of a fixed size. */
const fixedBytes = [4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17];

export type Fields = Readonly<Record<string, unknown>>;

/** Reads the framing of values, without decoding them. */
export class Cursor {
  readonly #bytes: Buffer;
  at: number;

  constructor(bytes: Buffer, at = 0) {
    this.#bytes = bytes;
    this.at = at;
  }

  /** Reads an integer of up to 32 bits that is not negative. */
  count(): number {
    const tag = this.#unsigned(1);
    if (tag < 0x80) return tag;
    if (tag < 0xcc || tag > 0xd2 || tag === 0xcf) throw damaged('a number is expected');
    return this.#unsigned(1 << (tag & 3));
  }

  /** Reads the length of a string or of bytes. They follow. */
  length(): number {
    return this.#lengthOf(this.#unsigned(1)) ?? fail('bytes are expected');
  }

  bytes(): Buffer {
    const start = this.#advance(this.length());
    return this.#bytes.subarray(start, this.at);
  }

  /** Reads the number of entries of a map. They follow. */
  entries(): number {
    return this.#entriesOf(this.#unsigned(1)) ?? fail('a map is expected');
  }

  /** Moves past one value, and returns the number of values in it. */
  skip(depth = 0): number {
    if (depth > maxDepth) throw damaged('values are nested too deeply');
    const tag = this.#unsigned(1);
    let inner = 0;
    if (tag >> 4 === 9) inner = tag & 15;
    else if (tag === 0xdc || tag === 0xdd) inner = this.#unsigned(2 << (tag & 1));
    else if (tag >= 0xc7 && tag <= 0xc9) this.#advance(1 + this.#unsigned(1 << (tag - 0xc7)));
    else if (tag >= 0xca && tag <= 0xd8) this.#advance(fixedBytes[tag - 0xca] ?? 0);
    else {
      inner = 2 * (this.#entriesOf(tag) ?? 0);
      this.#advance(this.#lengthOf(tag) ?? 0);
    }
    let values = 1;
    for (; inner > 0; inner--) {
      values += this.skip(depth + 1);
      if (values > maxValues) throw damaged('there are too many values');
    }
    return values;
  }

  #lengthOf(tag: number): number | undefined {
    if (tag >> 5 === 5) return tag & 31;
    if (tag >= 0xc4 && tag <= 0xc6) return this.#unsigned(1 << (tag - 0xc4));
    return tag >= 0xd9 && tag <= 0xdb ? this.#unsigned(1 << (tag - 0xd9)) : undefined;
  }

  #entriesOf(tag: number): number | undefined {
    if (tag >> 4 === 8) return tag & 15;
    return tag === 0xde || tag === 0xdf ? this.#unsigned(2 << (tag & 1)) : undefined;
  }

  #unsigned(bytes: number): number {
    return this.#bytes.readUIntBE(this.#advance(bytes), bytes);
  }

  #advance(bytes: number): number {
    if (this.at + bytes > this.#bytes.length) throw damaged('it is cut short');
    this.at += bytes;
    return this.at - bytes;
  }
}

const decoder = new Decoder({ useBigInt64: true, rawStrings: true });

/** Decodes a map. Its strings stay bytes, because MinIO's need not be UTF-8. */
export function decodeFields(bytes: Buffer): Fields {
  // The library allocates what a header announces, so the headers are checked first.
  new Cursor(bytes).skip();
  try {
    return fieldsOf(decoder.decode(bytes));
  } catch (error) {
    throw damaged(messageOf(error));
  }
}

/** Like `listOf` and `bytesOf`, it takes a missing value for an empty one, as MinIO does. */
export function fieldsOf(value: unknown): Fields {
  const fields = value ?? {};
  return Object.getPrototypeOf(fields) === Object.prototype ? (fields as Fields) : fail('a map is expected');
}

export function listOf(value: unknown): readonly unknown[] {
  const list = value ?? [];
  return Array.isArray(list) ? list : fail('a list is expected');
}

export function bytesOf(value: unknown): Buffer {
  const bytes = value ?? Buffer.alloc(0);
  return Buffer.isBuffer(bytes) ? bytes : fail('bytes are expected');
}

export function integerOf(value: unknown, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  const number = typeof value === 'bigint' ? Number(value) : value;
  const isValid = typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max;
  return isValid ? number : fail(`a number from ${min} to ${max} is expected`);
}

function fail(message: string): never {
  throw damaged(message);
}
