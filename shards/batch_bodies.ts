/** Bodies that consist of several shards, one after the other. The header of the call has their sizes. */
import { TransportError } from '../transport/errors.ts';

/** Smaller pieces are joined up to this size, because a frame costs more than copying them. */
const frameBytes = 128 * 1024;

/** Returns the body that consists of these pieces. */
export async function* joinPieces(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array, void> {
  let small: Uint8Array[] = [];
  let smallBytes = 0;
  for (const piece of pieces) {
    if (smallBytes > 0 && smallBytes + piece.length > frameBytes) {
      yield Buffer.concat(small);
      small = [];
      smallBytes = 0;
    }
    if (piece.length >= frameBytes) yield piece;
    else {
      small.push(piece);
      smallBytes += piece.length;
    }
  }
  if (smallBytes > 0) yield Buffer.concat(small);
}

/**
 * Reads a body, and returns the pieces of each shard.
 * @throws TransportError `protocol` unless the body has exactly the sum of the sizes
 */
export async function splitBody(
  body: AsyncIterable<Uint8Array>,
  sizes: readonly number[],
): Promise<Uint8Array[][]> {
  const shards = sizes.map((lackBytes) => ({ lackBytes, pieces: new Array<Uint8Array>() }));
  let at = 0;
  for await (const chunk of body) {
    for (let offset = 0; offset < chunk.length;) {
      while (shards[at]?.lackBytes === 0) at += 1;
      const shard = shards[at];
      if (shard === undefined) throw new TransportError('protocol', 'a batch of shards is too long');
      const piece = chunk.subarray(offset, offset + shard.lackBytes);
      shard.pieces.push(piece);
      shard.lackBytes -= piece.length;
      offset += piece.length;
    }
  }
  if (shards.some(({ lackBytes }) => lackBytes > 0)) {
    throw new TransportError('protocol', 'a batch of shards is cut short');
  }
  return shards.map(({ pieces }) => pieces);
}
