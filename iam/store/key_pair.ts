/** A new access key. The secret is shown only in the answer to the request that created the key. */
export interface NewKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** Makes a random access key: the id has 85 random bits, the secret 240. */
export function makeKeyPair(randomBytes: (length: number) => Uint8Array): NewKey {
  return {
    accessKeyId: `S3D${base32(randomBytes(17))}`,
    secretAccessKey: Buffer.from(randomBytes(30)).toString('base64'),
  };
}

/** Returns whether `makeKeyPair`, also that of an earlier version, can have made an access key id. */
export function isPossibleKeyId(accessKeyId: string): boolean {
  return /^S3D[A-Z2-7]{17}$/.test(accessKeyId);
}

/** Encodes each byte as one letter, which keeps 5 of its bits. */
export function base32(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => letters[byte & 31]).join('');
}
