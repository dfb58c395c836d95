import { bufferPool } from '../base/bytes/buffer_pool.ts';

/** Returns a body that consists of `bytes`. */
export async function* bodyOf(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield bytes;
}

/** Reads the rest of a body and discards it, which frees its flow-control credit. */
export async function discard(body: AsyncIterable<Uint8Array>): Promise<void> {
  const pieces = body[Symbol.asyncIterator]();
  while ((await pieces.next()).done !== true);
}

/** Copies chunks of `sizeBytes` in all into one lent chunk, and returns the memory of those that were lent. */
export function joinChunks(chunks: readonly Uint8Array[], sizeBytes: number): Uint8Array {
  const joined = bufferPool.take(sizeBytes);
  let offset = 0;
  for (const chunk of chunks) {
    joined.set(chunk, offset);
    offset += chunk.length;
    bufferPool.sent(chunk);
  }
  return bufferPool.lend(joined);
}
