import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { SealDamagedError } from './errors.ts';

export const keyBytes = 32;
const fingerprintBytes = 8;
const nonceBytes = 12;
const tagBytes = 16;
export const wrappedBytes = nonceBytes + keyBytes + tagBytes;

/**
 * Purpose of a wrapped (encrypted) data key. Unwrapping fails for any other purpose, so a wrapped key can't be moved to
 * other content or used with another context.
 */
export interface WrapPurpose {
  readonly contentId: Uint8Array;
  /** Canonical bytes of a KMS encryption context. Empty if there is none. */
  readonly context: Uint8Array;
}

/** Returns a fingerprint that distinguishes keys but reveals nothing else about them. */
export function fingerprintOf(key: Uint8Array): Uint8Array {
  return new Uint8Array(
    createHmac('sha256', key).update('s3d key fingerprint v1').digest().subarray(0, fingerprintBytes),
  );
}

/**
 * Encrypts a data key with AES-256-GCM. The AES key is derived from the wrapping key (`under`) and the purpose, so
 * there is no limit on how often a wrapping key is used. FORMAT.md in `../frames` describes the bytes.
 * @param nonce 12 random bytes
 */
export function wrapDataKey(
  dataKey: Uint8Array,
  options: { readonly under: Uint8Array; readonly purpose: WrapPurpose; readonly nonce: Uint8Array },
): Uint8Array {
  const cipher = createCipheriv('aes-256-gcm', derive(options.under, options.purpose), options.nonce);
  const sealed = Buffer.concat([options.nonce, cipher.update(dataKey), cipher.final(), cipher.getAuthTag()]);
  return new Uint8Array(sealed);
}

/** @throws SealDamagedError when the wrapped bytes or the purpose have changed */
export function unwrapDataKey(
  wrapped: Uint8Array,
  options: { readonly under: Uint8Array; readonly purpose: WrapPurpose },
): Uint8Array {
  if (wrapped.length !== wrappedBytes) {
    throw new SealDamagedError(`a wrapped key has ${wrappedBytes} bytes, not ${wrapped.length}`);
  }
  const decipher = createDecipheriv(
    'aes-256-gcm',
    derive(options.under, options.purpose),
    wrapped.subarray(0, nonceBytes),
  );
  decipher.setAuthTag(wrapped.subarray(nonceBytes + keyBytes));
  const opened = decipher.update(wrapped.subarray(nonceBytes, nonceBytes + keyBytes));
  try {
    decipher.final();
  } catch (cause) {
    throw new SealDamagedError('the wrapped key of the content is damaged', { cause });
  }
  return new Uint8Array(opened);
}

/**
 * Derives the AES key for one purpose: HMAC-SHA256 over a fixed label, the content ID and the length-prefixed context.
 */
function derive(key: Uint8Array, purpose: WrapPurpose): Uint8Array {
  const contextLength = Buffer.alloc(4);
  contextLength.writeUInt32BE(purpose.context.length);
  return createHmac('sha256', key)
    .update('s3d key wrap v1\0')
    .update(purpose.contentId)
    .update(contextLength)
    .update(purpose.context)
    .digest();
}

/** Returns the canonical bytes of an encryption context: JSON with its pairs sorted by name. */
export function canonicalContext(context: Readonly<Record<string, string>>): Uint8Array {
  const pairs = Object.entries(context).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  const text = pairs.map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`).join(',');
  return new Uint8Array(Buffer.from(`{${text}}`, 'utf8'));
}
