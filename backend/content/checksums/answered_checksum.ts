import type { Checksum } from '../../backend.ts';
import { checksumAlgorithms } from './checksums.ts';

/** Asks a store to send an object's checksum with its bytes. */
export const askForChecksum = { 'x-amz-checksum-mode': 'ENABLED' } as const;

/**
 * Returns the checksum by which the bytes of an encrypted object are verified, if the answer has one. Its ETag may only
 * look like an MD5, even with SSE-S3: a migration keeps the ETag that the object had under another store's KMS key.
 */
export function checksumOfEncrypted(
  headers: Readonly<Record<string, unknown>>,
): Pick<Checksum, 'algorithm' | 'value'> | undefined {
  if (headers['x-amz-server-side-encryption'] === undefined) return undefined;
  for (const algorithm of checksumAlgorithms) {
    const value = headers[`x-amz-checksum-${algorithm.toLowerCase()}`];
    // A value with a number of parts is computed from their checksums, and not from the bytes.
    if (typeof value === 'string' && !value.includes('-')) return { algorithm, value };
  }
  return undefined;
}
