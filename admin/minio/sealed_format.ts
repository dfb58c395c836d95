/**
 * Bodies that are encrypted with the caller's secret key: 32 bytes of salt, a byte for the kind, 8 bytes of nonce, then
 * pieces of up to 16 KiB with a tag each. A piece's IV is the nonce and its number, from 1. Its associated data says
 * whether it is the last, and has the tag of an empty message under number 0.
 */
import { argon2, createCipheriv, createDecipheriv, pbkdf2, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';

const saltBytes = 32;
const headerBytes = saltBytes + 1 + 8;
const pieceBytes = 16_384;
const tagBytes = 16;
const kinds = { argon2Aes: 0, argon2ChaCha: 1, pbkdf2Aes: 2 } as const;

export function hasSealedHeader(body: Uint8Array): boolean {
  return body.length >= headerBytes + tagBytes && (body[saltBytes] ?? 0) <= kinds.pbkdf2Aes;
}

/** Returns the salt and the kind with which a new body starts. */
export function newStart(): Buffer {
  // Python's client knows only the kinds with Argon2.
  return Buffer.concat([randomBytes(saltBytes), Buffer.of(kinds.argon2Aes)]);
}

/** Derives the key of a body from its start. */
export function deriveKey(start: Uint8Array, secret: string): Promise<Buffer> {
  const nonce = start.subarray(0, saltBytes);
  const cost = { parallelism: 4, tagLength: 32, memory: 65_536, passes: 1 };
  return start[saltBytes] === kinds.pbkdf2Aes
    ? promisify(pbkdf2)(secret, nonce, 8192, 32, 'sha256')
    : promisify(argon2)('argon2id', { message: secret, nonce, ...cost });
}

export function sealBody(
  plain: Uint8Array,
  { start, key }: { readonly start: Buffer; readonly key: Buffer },
): Buffer {
  const header = Buffer.concat([start, randomBytes(headerBytes - start.length)]);
  const stream = streamOf(header, key);
  const pieces: Buffer[] = [header];
  for (let at = 0; at === 0 || at < plain.length; at += pieceBytes)
    pieces.push(stream.seal(plain.subarray(at, at + pieceBytes), at + pieceBytes >= plain.length));
  return Buffer.concat(pieces);
}

/** @throws Error if the body wasn't sealed with this key */
export function openBody(body: Uint8Array, key: Buffer): Buffer {
  const stream = streamOf(body.subarray(0, headerBytes), key);
  const pieces: Buffer[] = [];
  for (let at = headerBytes; at === headerBytes || at < body.length; at += pieceBytes + tagBytes) {
    const piece = body.subarray(at, at + pieceBytes + tagBytes);
    pieces.push(stream.open(piece, at + piece.length === body.length));
  }
  return Buffer.concat(pieces);
}

/** Returns the functions for the pieces of one body, which must be given in order. */
function streamOf(
  header: Uint8Array,
  key: Buffer,
): Record<'open' | 'seal', (piece: Uint8Array, isLast: boolean) => Buffer> {
  // Both ciphers have the same methods.
  const name = (
    header[saltBytes] === kinds.argon2ChaCha ? 'chacha20-poly1305' : 'aes-256-gcm'
  ) as 'aes-256-gcm';
  const options = { authTagLength: tagBytes };
  let number = 0;
  const nextIv = (): Buffer => {
    const iv = Buffer.concat([header.subarray(saltBytes + 1)], 12);
    iv.writeUInt32LE(number++, 8);
    return iv;
  };
  const empty = createCipheriv(name, key, nextIv(), options);
  empty.final();
  const firstTag = empty.getAuthTag();
  const associated = (isLast: boolean): Buffer => Buffer.concat([Buffer.of(isLast ? 0x80 : 0), firstTag]);
  return {
    open: (piece, isLast) => {
      const cipher = createDecipheriv(name, key, nextIv(), options).setAAD(associated(isLast));
      cipher.setAuthTag(piece.subarray(-tagBytes));
      return Buffer.concat([cipher.update(piece.subarray(0, -tagBytes)), cipher.final()]);
    },
    seal: (piece, isLast) => {
      const cipher = createCipheriv(name, key, nextIv(), options).setAAD(associated(isLast));
      return Buffer.concat([cipher.update(piece), cipher.final(), cipher.getAuthTag()]);
    },
  };
}
