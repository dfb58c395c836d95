/**
 * Returns the content ID that directly precedes this one in byte order, the order in which shards are listed.
 * Undefined if all bytes are 0.
 */
export function contentIdBefore(contentId: Uint8Array): Uint8Array | undefined {
  const result = Buffer.from(contentId);
  for (let i = result.length - 1; i >= 0; i -= 1) {
    const byte = result[i] ?? 0;
    result[i] = byte === 0 ? 255 : byte - 1;
    if (byte !== 0) return result;
  }
  return undefined;
}
