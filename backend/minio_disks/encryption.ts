/** Decrypts what MinIO has encrypted under its static key. FORMAT.md describes the keys and packages. */
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { posix } from 'node:path';
import { z } from 'zod';
import { ByteReader } from './byte_reader.ts';
import { damaged, MinioDisksError, UnreadableError } from './errors.ts';
import { internal, type DiskVersion } from './xl_meta.ts';

const packageBytes = 65_536;
const headerBytes = 16;
const tagBytes = 16;
const sealedPackageBytes = headerBytes + packageBytes + tagBytes;
const configPieceBytes = 16_384;
const sse = `${internal}server-side-encryption-`;

const base64 = z.base64().transform((text) => Buffer.from(text, 'base64'));
const oldDataKey = z.object({ aead: z.string(), iv: base64, nonce: base64, bytes: base64 });
const configHeader = z.object({ keyid: z.string(), kmskey: base64, algorithm: z.string(), nonce: base64 });

type Context = Readonly<Record<string, string>>;
export type Encryption = 'SSE-S3' | 'SSE-KMS' | 'SSE-C';

export function encryptionOf({ metadata }: DiskVersion): Encryption | undefined {
  if (metadata.has(`${sse}s3-sealed-key`)) return 'SSE-S3';
  if (metadata.has(`${sse}kms-sealed-key`)) return 'SSE-KMS';
  return metadata.has(`${sse}sealed-key`) || metadata.has(`${sse}iv`) ? 'SSE-C' : undefined;
}

export function keyNameOf({ metadata }: DiskVersion): string {
  return metadata.get(`${sse}s3-kms-key-id`) ?? '';
}

/** The key of `MINIO_KMS_SECRET_KEY`, or the lack of one. Its methods throw `UnreadableError`. */
export class StaticKey {
  readonly #name: string | undefined;
  readonly #key: Buffer;

  /** @throws MinioDisksError */
  constructor(text: string | undefined) {
    const [, name, key = ''] = /^([^:]+):(.*)$/.exec(text?.trim() ?? '') ?? [];
    this.#name = name;
    this.#key = Buffer.from(key, 'base64');
    if (text !== undefined && this.#key.length !== 32)
      throw new MinioDisksError('Unsupported', "MinIO's key must be a name, a colon and 32 bytes in base64");
  }

  /** Returns the key of an encrypted version. */
  objectKey(
    version: DiskVersion,
    { bucket, key }: { readonly bucket: string; readonly key: string },
  ): Buffer {
    const kind = encryptionOf(version);
    if (kind === undefined || kind === 'SSE-C')
      throw new UnreadableError('customer-key', "it is encrypted with a client's key (SSE-C)");
    const field = (name: string): Buffer => Buffer.from(version.metadata.get(sse + name) ?? '', 'base64');
    const algorithm = version.metadata.get(`${sse}seal-algorithm`);
    if (algorithm !== 'DAREv2-HMAC-SHA256')
      throw new UnreadableError('unknown-format', 'its key is sealed in an unknown way');
    const path = posix.join(bucket, key).replace(/\/$/, '');
    const given = kind === 'SSE-KMS' ? parsed(field('context'), z.record(z.string(), z.string())) : undefined;
    const dataKey = this.#unwrap(field('s3-kms-sealed-key'), {
      name: keyNameOf(version),
      context: { [bucket]: path, ...given },
    });
    const sealingKey = hmac(dataKey, Buffer.concat([field('iv'), Buffer.from(kind + algorithm + path)]));
    return openPackage(field(kind === 'SSE-S3' ? 's3-sealed-key' : 'kms-sealed-key'), {
      key: sealingKey,
      sequence: 0,
    });
  }

  /** Returns a file below `.minio.sys/config`, decrypted if it is encrypted. */
  openConfig(bytes: Buffer, path: string): Buffer {
    const end = bytes[0] === 1 && bytes.length > 5 ? 5 + bytes.readUInt32LE(1) : 0;
    const header = parsed(bytes.subarray(5, end), configHeader);
    if (header === undefined) return bytes;
    const unwrap = (name: string): Buffer =>
      this.#unwrap(header.kmskey, { name: header.keyid, context: { '.minio.sys': name } });
    let key: Buffer;
    try {
      key = unwrap(`.minio.sys/${path}`);
    } catch {
      // Some releases left out the folder.
      key = unwrap(path);
    }
    const cipher = { key, isAes: header.algorithm.startsWith('AES') };
    const nonce = (sequence: number): Buffer => Buffer.concat([header.nonce, littleEndian(sequence)]);
    if (header.nonce.length !== 8) throw damaged('its nonce is invalid');
    const firstTag = emptyTag({ ...cipher, nonce: nonce(0) });
    const pieces: Buffer[] = [];
    for (let at = end, isLast = false; !isLast;) {
      const piece = bytes.subarray(at, (at += configPieceBytes + tagBytes));
      isLast = at >= bytes.length;
      const associated = Buffer.concat([Buffer.of(isLast ? 0x80 : 0), firstTag]);
      pieces.push(
        unseal(piece, { ...cipher, nonce: nonce(pieces.length + 1), associated }) ?? refuseTampered(),
      );
    }
    return Buffer.concat(pieces);
  }

  #unwrap(wrapped: Buffer, { name, context }: { readonly name: string; readonly context: Context }): Buffer {
    const refuse = (why: string): never => {
      throw new UnreadableError(
        'kms-key',
        `it is encrypted with MinIO's key ${JSON.stringify(name)}, ${why}`,
      );
    };
    if (name !== this.#name) refuse('which was not given (MINIO_KMS_SECRET_KEY)');
    const { aead, iv, nonce, bytes } = parsed(wrapped, oldDataKey) ?? {
      aead: 'AES',
      bytes: wrapped.subarray(0, -28),
      iv: wrapped.subarray(-28, -12),
      nonce: wrapped.subarray(-12),
    };
    const isAes = aead.startsWith('AES');
    if (iv.length !== 16) throw damaged('its data key is invalid');
    const key = isAes ? hmac(this.#key, iv) : hChaCha20(this.#key, iv);
    return (
      unseal(bytes, { key, isAes, nonce, associated: contextBytes(context) }) ??
      refuse('but the given key of this name is another one, or its encryption context is damaged')
    );
  }
}

/** Decrypts an ETag, a checksum or an index. Each has its own key, which is derived from the object's. */
export function openField(
  sealed: Buffer,
  { key, purpose }: { readonly key: Buffer; readonly purpose: string },
): Buffer {
  const pieces: Buffer[] = [];
  for (let at = 0; at < sealed.length; at += sealedPackageBytes)
    pieces.push(
      openPackage(sealed.subarray(at, at + sealedPackageBytes), {
        key: hmac(key, purpose),
        sequence: pieces.length,
      }),
    );
  return Buffer.concat(pieces);
}

export function partKey(objectKey: Buffer, partNumber: number): Buffer {
  return hmac(objectKey, littleEndian(partNumber));
}

export function decryptedBytes(storedBytes: number): number {
  return Math.max(0, storedBytes - (headerBytes + tagBytes) * Math.ceil(storedBytes / sealedPackageBytes));
}

interface Span {
  readonly start: number;
  readonly end: number;
}

/** Yields the plain bytes from `start` up to `end` of a part, whose stored bytes `read` returns. */
export async function* decrypt(
  read: (span: Span) => AsyncIterable<Buffer>,
  { key, storedBytes, start, end }: Span & { readonly key: Buffer; readonly storedBytes: number },
): AsyncGenerator<Buffer> {
  const first = Math.floor(start / packageBytes);
  const storedEnd = Math.min(storedBytes, Math.ceil(end / packageBytes) * sealedPackageBytes);
  await using reader = new ByteReader(read({ start: first * sealedPackageBytes, end: storedEnd }));
  for (let sequence = first; sequence * packageBytes < end; sequence++) {
    const leftBytes = storedBytes - sequence * sealedPackageBytes;
    const sealed = await reader.take(Math.min(sealedPackageBytes, leftBytes));
    if ((sealed[4] ?? 0) >= 0x80 !== leftBytes <= sealedPackageBytes) refuseTampered();
    const at = sequence * packageBytes;
    yield openPackage(sealed, { key, sequence }).subarray(Math.max(0, start - at), end - at);
  }
}

/** Decrypts one package of DARE 2.0. */
function openPackage(
  sealed: Buffer,
  { key, sequence }: { readonly key: Buffer; readonly sequence: number },
): Buffer {
  if (sealed.length <= headerBytes + tagBytes || sealed[0] !== 0x20) refuseTampered();
  const nonce = Buffer.from(sealed.subarray(4, headerBytes));
  nonce.writeInt32LE(nonce.readInt32LE(8) ^ sequence, 8);
  const options = { key, isAes: sealed[1] === 0, nonce, associated: sealed.subarray(0, 4) };
  return unseal(sealed.subarray(headerBytes), options) ?? refuseTampered();
}

interface Cipher {
  readonly key: Buffer;
  /** AES-256-GCM, or else ChaCha20-Poly1305. */
  readonly isAes: boolean;
  readonly nonce: Buffer;
}

/** Returns undefined unless the tag at the end fits. */
function unseal(
  sealed: Buffer,
  { key, isAes, nonce, associated }: Cipher & { readonly associated: Buffer },
): Buffer | undefined {
  try {
    const decipher = isAes
      ? createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: tagBytes })
      : createDecipheriv('chacha20-poly1305', key, nonce);
    decipher.setAuthTag(sealed.subarray(-tagBytes));
    decipher.setAAD(associated, { plaintextLength: sealed.length - tagBytes });
    const plain = decipher.update(sealed.subarray(0, -tagBytes));
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

function emptyTag({ key, isAes, nonce }: Cipher): Buffer {
  const cipher = isAes
    ? createCipheriv('aes-256-gcm', key, nonce)
    : createCipheriv('chacha20-poly1305', key, nonce);
  cipher.final();
  return cipher.getAuthTag();
}

/** HChaCha20 is a block of ChaCha20 without the last step, which adds the input. So that is subtracted again. */
function hChaCha20(key: Buffer, input: Buffer): Buffer {
  const block = createCipheriv('chacha20', key, input).update(Buffer.alloc(64));
  const added = Buffer.concat([Buffer.from('expand 32-byte k'), input]);
  const derived = Buffer.concat([block.subarray(0, 16), block.subarray(48)]);
  for (let at = 0; at < 32; at += 4)
    derived.writeInt32LE((derived.readInt32LE(at) - added.readInt32LE(at)) | 0, at);
  return derived;
}

/** Returns JSON with sorted names, and with the escapes that MinIO writes. */
function contextBytes(context: Context): Buffer {
  const quoted = (text: string): string =>
    `"${text.replace(/[^ -\u{10ffff}]|["\\<>&\u2028\u2029]/gu, (char) =>
      '"\\\n\r\t'.includes(char)
        ? JSON.stringify(char).slice(1, -1)
        : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
    )}"`;
  const entries = Object.entries(context).sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  return Buffer.from(`{${entries.map((entry) => entry.map(quoted).join(':')).join()}}`);
}

function parsed<T>(json: Buffer, schema: z.ZodType<T>): T | undefined {
  try {
    return json[0] === 0x7b ? schema.parse(JSON.parse(json.toString())) : undefined;
  } catch {
    return undefined;
  }
}

function hmac(key: Buffer, message: Buffer | string): Buffer {
  return createHmac('sha256', key).update(message).digest();
}

function littleEndian(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function refuseTampered(): never {
  throw damaged('its encrypted bytes fail their authentication');
}
