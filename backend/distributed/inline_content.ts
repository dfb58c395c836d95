import { crc32c } from '@node-rs/crc32';
import { decode, encode } from 'cborg';

import {
  ContentDamagedError,
  type ContentId,
  type ContentRange,
  type Locator,
  type WrittenContent,
} from '../data_store.ts';
import { Interruptible, abortReason } from './waiting.ts';

/**
 * Small content is stored in its locator, and so in the metadata, instead of in shards. One commit of the database then
 * makes it durable, without an append on each of K + M nodes. FORMAT.md describes these locators. The filesystem
 * backend uses them too, in place of files.
 */

const version = 1;
const formatInline = 1;
const fieldCount = 5;

/** Bytes that encryption and compression can add to small content. */
export const sealBytes = 64;

/** Stores content inline if it is small enough and not empty. Otherwise, returns a body with all its bytes. */
export async function writeInline(
  id: ContentId,
  body: AsyncIterable<Uint8Array>,
  options: {
    readonly inlineBytes: number;
    readonly sizeBytes: number | undefined;
    readonly signal: AbortSignal | undefined;
  },
): Promise<WrittenContent | AsyncIterable<Uint8Array>> {
  const { inlineBytes, sizeBytes = 0, signal } = options;
  const limitBytes = inlineBytes + sealBytes;
  if (inlineBytes === 0 || sizeBytes > limitBytes) return body;
  const small = await readSmall(body, { limitBytes, signal });
  if (!(small instanceof Uint8Array)) return small;
  if (small.length === 0) return streamOf(small);
  const locator = encode([version, formatInline, id, crc32c(small), small]);
  return { locator, sizeBytes: small.length, conditions: [], operations: [] };
}

type InlineFields = [version: number, format: number, id: Uint8Array, checksum: number, bytes: Uint8Array];

/** Returns the fields of the locator, or undefined if the content is elsewhere. */
function fieldsOf(locator: Locator): InlineFields | undefined {
  // An array of five items that begins with the version and the format.
  const isInline = locator[0] === 0x80 + fieldCount && locator[1] === version && locator[2] === formatInline;
  return isInline ? (decode(locator) as InlineFields) : undefined;
}

/** Returns the ID of inline content, or undefined if the content is elsewhere. */
export function inlineId(locator: Locator): ContentId | undefined {
  return fieldsOf(locator)?.[2];
}

/**
 * Returns the bytes of inline content, or undefined if the content is elsewhere.
 * @throws ContentDamagedError, because databases don't verify each row that they read
 */
export function readInline(locator: Locator, range?: ContentRange): AsyncIterable<Uint8Array> | undefined {
  const fields = fieldsOf(locator);
  if (fields === undefined) return undefined;
  const [, , , checksum, bytes] = fields;
  if (crc32c(bytes) !== checksum) throw new ContentDamagedError('the content in the metadata is damaged');
  const { offset, lengthBytes } = rangeWithin(bytes.length, range);
  return streamOf(bytes.subarray(offset, offset + lengthBytes));
}

async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  if (bytes.length > 0) yield bytes;
}

/**
 * Returns the range to read; by default, all of the content.
 * @throws RangeError
 */
export function rangeWithin(
  sizeBytes: number,
  range: ContentRange = { offset: 0, lengthBytes: sizeBytes },
): ContentRange {
  const { offset, lengthBytes } = range;
  if (offset >= 0 && lengthBytes >= 0 && offset + lengthBytes <= sizeBytes) return range;
  throw new RangeError(
    `a range of ${lengthBytes} bytes from offset ${offset} is not within content of ${sizeBytes} bytes`,
  );
}

/**
 * Reads content that may be small. Returns all its bytes if there are at most `limitBytes`. Otherwise, returns a body
 * that yields everything from the start.
 */
async function readSmall(
  body: AsyncIterable<Uint8Array>,
  { limitBytes, signal }: { readonly limitBytes: number; readonly signal?: AbortSignal | undefined },
): Promise<Uint8Array | AsyncIterable<Uint8Array>> {
  const iterator = body[Symbol.asyncIterator]();
  const interruptible = new Interruptible();
  const onAbort = (): void => {
    if (signal !== undefined) interruptible.interrupt(abortReason(signal));
  };
  signal?.addEventListener('abort', onAbort);
  if (signal?.aborted === true) onAbort();
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    while (bytes <= limitBytes) {
      const next = await interruptible.wait(iterator.next());
      if (next.done === true) return Buffer.concat(chunks);
      const { value } = next;
      bytes += value.length;
      // The body may use the memory of a chunk again for the next one.
      chunks.push(bytes <= limitBytes ? Buffer.from(value) : value);
    }
  } catch (error) {
    iterator.return?.().then(ignore, ignore);
    throw error;
  } finally {
    signal?.removeEventListener('abort', onAbort);
  }
  return continued(chunks, iterator);
}

function continued(
  chunks: readonly Uint8Array[],
  iterator: AsyncIterator<Uint8Array>,
): AsyncIterable<Uint8Array> {
  const first = chunks.values();
  return {
    [Symbol.asyncIterator]: () => ({
      next: async () => {
        const chunk = first.next();
        return chunk.done === true ? iterator.next() : { done: false, value: chunk.value };
      },
      return: async () => (await iterator.return?.()) ?? { done: true, value: undefined },
    }),
  };
}

function ignore(): void {
  // The body has failed already, or nobody reads it any more.
}
