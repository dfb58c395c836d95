import { sha256 } from './sha256.ts';

/**
 * Returns the header that S3 requires for some XML bodies. It is a CRC-32, because browsers offer their hashes only to pages
 * that came over HTTPS.
 */
export function checksumHeaders(body: string): Record<string, string> {
  let crc = ~0;
  for (const byte of new TextEncoder().encode(body)) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  const bytes = [24, 16, 8, 0].map((shift) => (~crc >>> shift) & 0xff);
  return { 'x-amz-checksum-crc32': btoa(String.fromCharCode(...bytes)) };
}

/** Returns the value for the header `x-amz-checksum-sha256`. */
export async function sha256Of(blob: Blob): Promise<string> {
  const bytes = new Uint8Array(await blob.arrayBuffer());
  const digest =
    'subtle' in crypto ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)) : sha256(bytes);
  return btoa(String.fromCharCode(...digest));
}
