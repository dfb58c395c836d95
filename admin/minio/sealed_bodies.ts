/**
 * Bodies that are encrypted with the caller's secret key: 32 bytes of salt, a byte for the kind, 8 bytes of nonce, then
 * pieces of up to 16 KiB with a tag each. A piece's IV is the nonce and its number, from 1. Its associated data says
 * whether it is the last, and has the tag of an empty message under number 0.
 */
import { argon2, createCipheriv, createDecipheriv, pbkdf2, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { ClientCounts } from '../../base/http/client_counts.ts';
import type { Credential } from '../../auth/credentials.ts';
import { HttpError } from '../http/errors.ts';

const saltBytes = 32;
const headerBytes = saltBytes + 1 + 8;
const pieceBytes = 16_384;
const tagBytes = 16;
const kinds = { argon2Aes: 0, argon2ChaCha: 1, pbkdf2Aes: 2 } as const;
/** Keys that may wait for their turn, in all and for one user. Each takes about 0.2 s of CPU time. */
const maxWaiting = { all: 32, ofCaller: 16 };
/** Answers that share a key. Two of them get the same random nonce with a chance of 1 in 2^45. */
const maxKeyUses = 1000;

type Caller = Pick<Credential, 'secretAccessKey' | 'accountId' | 'displayName'>;

/** Opens and seals bodies. It derives one key at a time on libuv's thread pool, because each takes 64 MiB. */
export class SealedBodies {
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  readonly #ofCallers = new ClientCounts();
  /** The salt and kind of a caller's answers, and their key. A credential stays the same object until it changes. */
  readonly #answerKeys = new WeakMap<Caller, { start: Buffer; key: Buffer; uses: number }>();

  /** @throws HttpError if the body wasn't sealed with the caller's secret, or too many calls wait */
  async open(body: Uint8Array, caller: Caller): Promise<Buffer> {
    if (body.length < headerBytes + tagBytes || (body[saltBytes] ?? 0) > kinds.pbkdf2Aes) throw unreadable();
    const header = body.subarray(0, headerBytes);
    const stream = streamOf(header, await this.#derive(header, caller));
    const pieces: Buffer[] = [];
    for (let at = headerBytes; at < body.length; at += pieceBytes + tagBytes) {
      const piece = body.subarray(at, at + pieceBytes + tagBytes);
      try {
        pieces.push(stream.open(piece, at + piece.length === body.length));
      } catch {
        throw unreadable();
      }
    }
    return Buffer.concat(pieces);
  }

  /**
   * Returns the function that seals one answer. Get it before a change, so that a full queue can't lose the answer.
   * @throws HttpError if too many calls wait
   */
  async sealer(caller: Caller): Promise<(plain: Uint8Array) => Buffer> {
    let kept = this.#answerKeys.get(caller);
    if (kept === undefined || kept.uses >= maxKeyUses) {
      // Python's client knows only the kinds with Argon2.
      const start = Buffer.concat([randomBytes(saltBytes), Buffer.of(kinds.argon2Aes)]);
      kept = { start, key: await this.#derive(start, caller), uses: 0 };
      this.#answerKeys.set(caller, kept);
    }
    kept.uses += 1;
    const header = Buffer.concat([kept.start, randomBytes(headerBytes - kept.start.length)]);
    const stream = streamOf(header, kept.key);
    return (plain) => {
      const pieces: Buffer[] = [header];
      for (let at = 0; at === 0 || at < plain.length; at += pieceBytes)
        pieces.push(stream.seal(plain.subarray(at, at + pieceBytes), at + pieceBytes >= plain.length));
      return Buffer.concat(pieces);
    };
  }

  async #derive(header: Uint8Array, { secretAccessKey, accountId, displayName }: Caller): Promise<Buffer> {
    const caller = `${accountId}/${displayName}`;
    if (this.#waiting >= maxWaiting.all || this.#ofCallers.of(caller) >= maxWaiting.ofCaller)
      throw new HttpError('Too many encrypted requests are in progress', { code: 'SlowDown', status: 503 });
    this.#waiting += 1;
    const release = this.#ofCallers.add(caller);
    const nonce = header.subarray(0, saltBytes);
    const cost = { parallelism: 4, tagLength: 32, memory: 65_536, passes: 1 };
    const derived = this.#last.then(() =>
      header[saltBytes] === kinds.pbkdf2Aes
        ? promisify(pbkdf2)(secretAccessKey, nonce, 8192, 32, 'sha256')
        : promisify(argon2)('argon2id', { message: secretAccessKey, nonce, ...cost }),
    );
    this.#last = Promise.allSettled([derived]);
    try {
      return await derived;
    } finally {
      this.#waiting -= 1;
      release();
    }
  }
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

function unreadable(): HttpError {
  const message = "The body isn't encrypted with the secret key of the request";
  return new HttpError(message, { code: 'XMinioAdminConfigBadJSON', status: 400 });
}
