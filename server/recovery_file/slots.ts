// A named import of argon2 would keep this module from loading before Node.js 24.7.
import crypto, { type KeyObject } from 'node:crypto';
import { promisify } from 'node:util';
import { z } from 'zod';

/** Schema of a number of bytes in hexadecimal digits. */
export const hexBytes = (length: number): z.ZodString =>
  z
    .string()
    .regex(/^[0-9a-f]*$/)
    .length(2 * length);

/** The key of one recovery file, encrypted for one secret. Kinds that this version doesn't know are skipped. */
export const slotSchema = z.object({
  kind: z.string(),
  salt: hexBytes(16),
  ephemeralKey: hexBytes(32),
  wrappedKey: hexBytes(48),
});
export type Slot = z.output<typeof slotSchema>;

/** The public half of a secret. It is enough to make a slot, but opens none. */
export const recipientSchema = z.object({ kind: z.string(), salt: hexBytes(16), publicKey: hexBytes(32) });
export type Recipient = z.output<typeof recipientSchema>;

/** The second recommendation of RFC 9106. A file can't choose the cost, so it can't exhaust the memory. */
const argon2Cost = { memory: 64 * 1024, passes: 3, parallelism: 4 };
/** The bytes before a raw X25519 key in its DER form. */
const derPrefix = { private: '302e020100300506032b656e04220420', public: '302a300506032b656e032100' };
/** Each key encrypts one message, so the nonce may be constant. */
const nonce = Buffer.alloc(12);
const tagBytes = 16;

export const argon2Needed = `an administrator's secret key needs Argon2, which Node.js has from 24.7 on, but this is ${process.version}`;

export function hasArgon2(): boolean {
  return typeof crypto.argon2 === 'function';
}

/** Derives the private key of a secret. All kinds but `key` may have been chosen by a person, and need `hasArgon2`. */
export async function privateKeyOf(
  secret: string,
  { kind, salt }: Pick<Slot, 'kind' | 'salt'>,
): Promise<KeyObject> {
  const saltBytes = Buffer.from(salt, 'hex');
  return privateKeyFrom(
    kind === 'key'
      ? Buffer.from(crypto.hkdfSync('sha256', secret, saltBytes, 's3d recovery key', 32))
      : await promisify(crypto.argon2)('argon2id', {
          message: secret,
          nonce: saltBytes,
          tagLength: 32,
          ...argon2Cost,
        }),
  );
}

export async function makeRecipient(kind: 'key' | 'admin', secret: string): Promise<Recipient> {
  const salt = crypto.randomBytes(16).toString('hex');
  return { kind, salt, publicKey: publicKeyOf(await privateKeyOf(secret, { kind, salt })) };
}

export function makeSlot({ kind, salt, publicKey }: Recipient, fileKey: Uint8Array): Slot {
  const ephemeral = privateKeyFrom(crypto.randomBytes(32));
  const ephemeralKey = publicKeyOf(ephemeral);
  const key = wrappingKey(agree(ephemeral, publicKey), { ephemeralKey, publicKey });
  return { kind, salt, ephemeralKey, wrappedKey: encrypt(fileKey, { key, header: kind }).toString('hex') };
}

/** Returns the file's key, or undefined if the slot is for another secret. */
export function openSlot(
  { kind, ephemeralKey, wrappedKey }: Slot,
  privateKey: KeyObject,
): Buffer | undefined {
  let shared: Buffer;
  try {
    shared = agree(privateKey, ephemeralKey);
  } catch {
    // OpenSSL refuses some points, which `makeSlot` never writes. The files of other disks may still open.
    return undefined;
  }
  const key = wrappingKey(shared, { ephemeralKey, publicKey: publicKeyOf(privateKey) });
  return decrypt(Buffer.from(wrappedKey, 'hex'), { key, header: kind });
}

interface Encryption {
  /** Key that is used for nothing else. */
  readonly key: Uint8Array;
  /** Text that is authenticated, but not encrypted. */
  readonly header: string;
}

export function encrypt(plain: Uint8Array, { key, header }: Encryption): Buffer {
  const cipher = crypto.createCipheriv('aes-256-gcm', key, nonce).setAAD(Buffer.from(header));
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Returns undefined if the key is wrong, or if the bytes or the header were changed. */
export function decrypt(sealed: Uint8Array, { key, header }: Encryption): Buffer | undefined {
  const cipher = crypto.createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: tagBytes });
  try {
    cipher.setAAD(Buffer.from(header)).setAuthTag(sealed.subarray(-tagBytes));
    return Buffer.concat([cipher.update(sealed.subarray(0, -tagBytes)), cipher.final()]);
  } catch {
    return undefined;
  }
}

/** The public key is on no disk in clear. So somebody who has only a disk can't forge a file that the secret opens. */
function wrappingKey(
  shared: Buffer,
  keys: { readonly ephemeralKey: string; readonly publicKey: string },
): Buffer {
  const salt = Buffer.from(keys.ephemeralKey + keys.publicKey, 'hex');
  return Buffer.from(crypto.hkdfSync('sha256', shared, salt, 's3d recovery slot', 32));
}

function agree(privateKey: KeyObject, other: string): Buffer {
  const key = Buffer.from(derPrefix.public + other, 'hex');
  return crypto.diffieHellman({
    privateKey,
    publicKey: crypto.createPublicKey({ key, format: 'der', type: 'spki' }),
  });
}

function privateKeyFrom(seed: Buffer): KeyObject {
  const key = Buffer.concat([Buffer.from(derPrefix.private, 'hex'), seed]);
  return crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

function publicKeyOf(privateKey: KeyObject): string {
  return crypto
    .createPublicKey(privateKey)
    .export({ format: 'der', type: 'spki' })
    .subarray(-32)
    .toString('hex');
}
