import { getHeapStatistics } from 'node:v8';

const heapBytes = getHeapStatistics().heap_size_limit;

/**
 * Maximum number of values in a document of JSON or CBOR: about 1.4 million on a machine with 1 GiB. A value takes up to
 * 100 bytes, and as much again in the copy or the complaint that a schema makes.
 */
export const maxValues = Math.floor(heapBytes / 400);

/** Maximum length of an XML document. Its parser needs up to 50 bytes for a character. Every request of S3 fits into 4 MiB. */
export const maxXmlLength = Math.max(4 * 1024 ** 2, Math.floor(heapBytes / 100));

/** A document was refused before it was parsed. It is a SyntaxError, so that whoever refuses bad JSON refuses this too. */
export class TooManyValuesError extends SyntaxError {
  override readonly name = 'TooManyValuesError';

  constructor(limit: number) {
    super(`it has more than ${limit} values, which is too many for the memory of this process`);
  }
}
