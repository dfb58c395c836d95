import { makeRoom } from '../base/make_room.ts';
import { createHmac, hash, timingSafeEqual } from 'node:crypto';
import type { Credential } from './credentials.ts';

/** The only supported signature algorithm. */
export const algorithm = 'AWS4-HMAC-SHA256';

/** SHA-256 of empty input, in hex. */
export const emptySha256 = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';

/** The scope that a signing key is valid for. */
export interface SigningScope {
  /** Date as `yyyymmdd`. */
  readonly date: string;
  readonly region: string;
  readonly service: string;
}

/** Returns the credential scope as `date/region/service/aws4_request`. */
export function scopeText(scope: SigningScope): string {
  return `${scope.date}/${scope.region}/${scope.service}/aws4_request`;
}

/** Key that signs the requests of one scope: 32 bytes. */
export type SigningKey = Uint8Array;

function hmac(key: Uint8Array | string, text: string): Buffer {
  return createHmac('sha256', key).update(text, 'utf8').digest();
}

/** Derives the signing key for a scope. */
export function deriveSigningKey(secretAccessKey: string, scope: SigningScope): Buffer {
  const dateKey = hmac(`AWS4${secretAccessKey}`, scope.date);
  const regionKey = hmac(dateKey, scope.region);
  const serviceKey = hmac(regionKey, scope.service);
  return hmac(serviceKey, 'aws4_request');
}

/**
 * Maximum number of cached signing keys for one credential. Presigned URLs are valid for up to seven days, so a
 * credential needs at most nine dates in one region.
 */
const maxKeysPerCredential = 16;

/**
 * Cache of signing keys by credential object. When a credential is replaced or removed, its keys are dropped with the
 * object. So a signing key of an old secret is never used for the new one.
 */
const derivedKeys = new WeakMap<object, Map<string, SigningKey>>();

/** Returns the signing key of a credential for a scope, from the cache if possible. */
export function signingKeyFor(
  credential: Pick<Credential, 'secretAccessKey'>,
  scope: SigningScope,
): SigningKey {
  let keys = derivedKeys.get(credential);
  if (keys === undefined) {
    keys = new Map();
    derivedKeys.set(credential, keys);
  }
  const name = scopeText(scope);
  const known = keys.get(name);
  if (known !== undefined) return known;
  const key = deriveSigningKey(credential.secretAccessKey, scope);
  makeRoom(keys, maxKeysPerCredential);
  keys.set(name, key);
  return key;
}

/** Returns the SHA-256 in hex. */
export function sha256Hex(data: string | Uint8Array): string {
  return hash('sha256', data, 'hex');
}

const blockBytes = 64;
const innerInput = Buffer.alloc(2048);
const outerInput = Buffer.alloc(blockBytes + 32);

/**
 * Returns the signature of a text in lower-case hex. For a short text, it does the two hashes of RFC 2104 itself: the
 * native object behind `createHmac` costs more to make and to collect than both.
 */
export function signHex(signingKey: SigningKey, text: string): string {
  // A UTF-16 code unit has at most three bytes in UTF-8.
  if (blockBytes + 3 * text.length > innerInput.length || signingKey.length > blockBytes)
    return hmac(signingKey, text).toString('hex');
  for (let at = 0; at < blockBytes; at += 1) {
    const byte = signingKey[at] ?? 0;
    innerInput[at] = byte ^ 0x36;
    outerInput[at] = byte ^ 0x5c;
  }
  const end = blockBytes + innerInput.write(text, blockBytes);
  outerInput.write(sha256Hex(innerInput.subarray(0, end)), blockBytes, 'hex');
  return sha256Hex(outerInput);
}

/** Compares two texts in a time that depends only on their lengths. */
export function equalInConstantTime(a: string, b: string): boolean {
  const left = Buffer.from(a, 'utf8');
  const right = Buffer.from(b, 'utf8');
  return left.length === right.length && timingSafeEqual(left, right);
}
