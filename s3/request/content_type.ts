import { typeOfName } from '../../base/bytes/file_type.ts';
import type { Call } from '../exchange.ts';
import { defaultContentType } from './metadata.ts';

/** Returns the content type of an object that was sent without one, and whose content isn't at hand. */
export function fallbackType({ services, key }: Call): string {
  return services.detectsContentType ? typeOfKey(key) : defaultContentType;
}

/** Returns the content type for the key's file extension, or S3's default. */
function typeOfKey(key: string): string {
  return typeOfName(key) ?? defaultContentType;
}

/** Number of bytes at the start of the content that are examined to guess its type. */
const sniffBytes = 4096;

/**
 * Guesses the type of content that was sent without one: from its first bytes, else from the key's extension, else S3's
 * default. The returned stream has the whole content, including the bytes that were examined. At most 4 KiB are
 * buffered, plus the rest of the piece in which they end.
 */
export async function sniffContentType(
  stream: AsyncIterable<Uint8Array>,
  key: string,
): Promise<{ readonly contentType: string; readonly stream: AsyncIterable<Uint8Array> }> {
  const { fileTypeFromBuffer } = await import('file-type');
  const iterator = stream[Symbol.asyncIterator]();
  const held: Uint8Array[] = [];
  let heldBytes = 0;
  let ended = false;
  while (heldBytes < sniffBytes) {
    const result = await iterator.next();
    if (result.done === true) {
      ended = true;
      break;
    }
    held.push(result.value);
    heldBytes += result.value.length;
  }
  const head = held.length === 1 && held[0] !== undefined ? held[0] : Buffer.concat(held);
  const detected = heldBytes === 0 ? undefined : await fileTypeFromBuffer(head.subarray(0, sniffBytes));
  return { contentType: detected?.mime ?? typeOfKey(key), stream: replay({ held, iterator, ended }) };
}

async function* replay(read: {
  readonly held: Uint8Array[];
  readonly iterator: AsyncIterator<Uint8Array>;
  readonly ended: boolean;
}): AsyncGenerator<Uint8Array> {
  let exhausted = read.ended;
  try {
    yield* read.held.splice(0);
    while (!exhausted) {
      const result = await read.iterator.next();
      if (result.done === true) exhausted = true;
      else yield result.value;
    }
  } catch (error) {
    exhausted = true;
    throw error;
  } finally {
    if (!exhausted) await read.iterator.return?.();
  }
}
