/**
 * Values in messages between threads. Structured cloning does most of the work. This handles what it would get wrong: it
 * copies all the memory that a view is a part of, drops the class of an error, and knows no streams.
 */
import { Socket } from 'node:net';
import { MessagePort, type Transferable } from 'node:worker_threads';
import { bufferPool, type SharedChunk } from '../bytes/buffer_pool.ts';
import { errorOf, fieldsOf, type ErrorFields, type ErrorKinds } from './errors.ts';

const tags = {
  array: 0,
  gathered: 1,
  bytes: 2,
  error: 3,
  stream: 4,
  signal: 5,
  cloned: 6,
  shared: 7,
} as const;

export type StreamName = readonly [id: number, windowBytes: number];

type Tagged =
  | readonly [typeof tags.array, readonly unknown[]]
  | readonly [typeof tags.gathered, offset: number, length: number]
  | readonly [typeof tags.bytes, ArrayBuffer]
  | readonly [typeof tags.shared, SharedChunk]
  | readonly [typeof tags.error, ErrorFields]
  | readonly [typeof tags.stream, StreamName]
  | readonly [typeof tags.signal]
  | readonly [typeof tags.cloned, unknown];

/** Small byte strings of a message are copied into one buffer of at most this size. */
const gatheredBytes = 64 * 1024;

/** Packs the values of one message after another. */
export class Packer {
  readonly #sendStream: (stream: AsyncIterable<Uint8Array>) => StreamName;
  readonly #handsOverBytes: boolean;
  readonly #gathered = new Uint8Array(gatheredBytes);
  #usedBytes = 0;
  #moved: Transferable[] = [];

  constructor(sendStream: (stream: AsyncIterable<Uint8Array>) => StreamName, handsOverBytes: boolean) {
    this.#handsOverBytes = handsOverBytes;
    this.#sendStream = sendStream;
  }

  /** @throws for a value that can't be cloned, which would otherwise fail the whole message */
  readonly pack = (value: unknown): unknown => {
    if (typeof value === 'function') throw new TypeError('a function cannot pass between threads');
    if (typeof value !== 'object' || value === null) return value;
    const isPlain = Object.getPrototypeOf(value) === Object.prototype && !(Symbol.asyncIterator in value);
    return isPlain ? mapFields(value, this.pack) : this.#tag(value);
  };

  /** Ends the message. Returns its small byte strings, and what moves to the other thread with it. */
  finish(): { readonly gathered: ArrayBuffer | undefined; readonly moved: Transferable[] } {
    const moved = this.#moved;
    const gathered = this.#usedBytes === 0 ? undefined : this.#gathered.buffer.slice(0, this.#usedBytes);
    if (gathered !== undefined) moved.push(gathered);
    this.#usedBytes = 0;
    this.#moved = [];
    return { gathered, moved };
  }

  #tag(value: object): Tagged {
    if (value instanceof Uint8Array) return this.#handsOverBytes ? this.#handOver(value) : this.#copy(value);
    if (Array.isArray(value)) return [tags.array, value.map(this.pack)];
    if (value instanceof Error) return [tags.error, fieldsOf(value)];
    if (value instanceof AbortSignal) return [tags.signal];
    if (value instanceof MessagePort || value instanceof Socket) {
      this.#moved.push(value as Transferable);
      return [tags.cloned, value];
    }
    if (Symbol.asyncIterator in value)
      return [tags.stream, this.#sendStream(value as AsyncIterable<Uint8Array>)];
    return [tags.cloned, structuredClone(value)];
  }

  #handOver(bytes: Uint8Array): Tagged {
    const shared = bufferPool.share(bytes);
    const tagged: Tagged = shared === undefined ? this.#copy(bytes) : [tags.shared, shared];
    bufferPool.sent(bytes);
    return tagged;
  }

  #copy(bytes: Uint8Array): Tagged {
    const offset = this.#usedBytes;
    if (offset + bytes.length > gatheredBytes) {
      const { buffer } = new Uint8Array(bytes);
      this.#moved.push(buffer);
      return [tags.bytes, buffer];
    }
    this.#gathered.set(bytes, offset);
    this.#usedBytes += bytes.length;
    return [tags.gathered, offset, bytes.length];
  }
}

/** The parts of a received value that aren't in the value itself. */
export interface Surroundings {
  readonly gathered: ArrayBuffer | undefined;
  readonly errors: ErrorKinds;
  readonly stream: (name: StreamName) => AsyncIterable<Uint8Array>;
  readonly signal?: () => AbortSignal;
}

export function unpack(value: unknown, around: Surroundings): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (!Array.isArray(value)) return mapFields(value, (field) => unpack(field, around));
  const tagged = value as unknown as Tagged;
  switch (tagged[0]) {
    case tags.array:
      return tagged[1].map((item) => unpack(item, around));
    case tags.gathered:
      return Buffer.from(around.gathered ?? new ArrayBuffer(0), tagged[1], tagged[2]);
    case tags.bytes:
      return Buffer.from(tagged[1]);
    case tags.shared:
      return bufferPool.adopt(tagged[1]);
    case tags.error:
      return errorOf(tagged[1], around.errors);
    case tags.stream:
      return around.stream(tagged[1]);
    case tags.signal:
      return around.signal?.();
    case tags.cloned:
      return tagged[1];
  }
}

function mapFields(object: object, map: (field: unknown) => unknown): object {
  // Spreading makes each field an own one, so that even the name `__proto__` is assigned like any other.
  const mapped: Record<string, unknown> = { ...object };
  for (const name in mapped) mapped[name] = map(mapped[name]);
  return mapped;
}
