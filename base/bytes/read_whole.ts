/**
 * Returns all bytes of a body, as a copy. Rejects with `limit.error` if there are more than `limit.bytes`. `buffer` of
 * node:stream/consumers has no limit, and makes another copy in a Blob, whose memory the garbage collector doesn't count.
 */
export async function readWhole(
  body: AsyncIterable<Uint8Array>,
  limit: { readonly bytes: number; readonly error: () => Error },
): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  for await (const piece of body) {
    length += piece.length;
    if (length > limit.bytes) throw limit.error();
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}
