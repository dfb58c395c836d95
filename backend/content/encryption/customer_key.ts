import { createHmac, timingSafeEqual } from 'node:crypto';
import { keyBytes } from './wrapping.ts';

const saltBytes = 16;
const checkBytes = 16;

/**
 * Returns the check value that is stored for a client's key (SSE-C). It shows whether a given key is the right one, but
 * doesn't reveal the key.
 * @param salt 16 random bytes, so that the same key has a different check value for each object
 */
export function checkOfCustomerKey(key: Uint8Array, salt: Uint8Array): Uint8Array {
  if (key.length !== keyBytes || salt.length !== saltBytes)
    throw new RangeError('a key of 32 and a salt of 16 bytes');
  return new Uint8Array(Buffer.concat([salt, digest(key, salt)]));
}

export function isKeyCheck(check: Uint8Array): boolean {
  return check.length === saltBytes + checkBytes;
}

export function isCustomerKey(key: Uint8Array, check: Uint8Array): boolean {
  if (key.length !== keyBytes || !isKeyCheck(check)) return false;
  return timingSafeEqual(digest(key, check.subarray(0, saltBytes)), check.subarray(saltBytes));
}

function digest(key: Uint8Array, salt: Uint8Array): Buffer {
  return createHmac('sha256', key)
    .update('s3d customer key v1\0')
    .update(salt)
    .digest()
    .subarray(0, checkBytes);
}
