import { ClientCounts } from '../../base/http/client_counts.ts';
import type { Credential } from '../../auth/credentials.ts';
import { HttpError } from '../http/errors.ts';
import { deriveKey, hasSealedHeader, newStart, openBody, sealBody } from './sealed_format.ts';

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
    if (!hasSealedHeader(body)) throw unreadable();
    const key = await this.#derive(body, caller);
    try {
      return openBody(body, key);
    } catch {
      throw unreadable();
    }
  }

  /**
   * Returns the function that seals one answer. Get it before a change, so that a full queue can't lose the answer.
   * @throws HttpError if too many calls wait
   */
  async sealer(caller: Caller): Promise<(plain: Uint8Array) => Buffer> {
    let kept = this.#answerKeys.get(caller);
    if (kept === undefined || kept.uses >= maxKeyUses) {
      const start = newStart();
      kept = { start, key: await this.#derive(start, caller), uses: 0 };
      this.#answerKeys.set(caller, kept);
    }
    kept.uses += 1;
    return (plain) => sealBody(plain, kept);
  }

  async #derive(header: Uint8Array, { secretAccessKey, accountId, displayName }: Caller): Promise<Buffer> {
    const caller = `${accountId}/${displayName}`;
    if (this.#waiting >= maxWaiting.all || this.#ofCallers.of(caller) >= maxWaiting.ofCaller)
      throw new HttpError('Too many encrypted requests are in progress', { code: 'SlowDown', status: 503 });
    this.#waiting += 1;
    const release = this.#ofCallers.add(caller);
    const derived = this.#last.then(() => deriveKey(header, secretAccessKey));
    this.#last = Promise.allSettled([derived]);
    try {
      return await derived;
    } finally {
      this.#waiting -= 1;
      release();
    }
  }
}

function unreadable(): HttpError {
  const message = "The body isn't encrypted with the secret key of the request";
  return new HttpError(message, { code: 'XMinioAdminConfigBadJSON', status: 400 });
}
