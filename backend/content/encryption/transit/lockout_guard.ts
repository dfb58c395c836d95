import { hash } from 'node:crypto';
import type { Logger } from '../../../../base/logger.ts';
import { sleep, systemClock } from '../../../../base/time/clock.ts';
import { KeyServiceError } from '../errors.ts';
import type { VaultAnswer } from './connection.ts';

/** By default, Vault locks a role after five wrong logins, and forgets them after 15 minutes without another. */
const pauseMs = 3_600_000;
/** Time for which a thread waits for the logins of other threads. */
const turnMs = 10_000;
/** Vault's status for a wrong or expired secret ID. A locked role gets 403, and such attempts don't count. */
const wrongSecret = 400;

/**
 * Keeps a process from repeating an AppRole login that Vault has refused, because Vault would lock the role for all
 * gateways. Each thread logs in by itself, so they take turns, and the one that is refused holds a Web Lock during the pause.
 */
export class LockoutGuard {
  readonly #logger: Logger;
  #pause: AbortController | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /**
   * Returns the answer to a login.
   * @param login all that tells it from other logins, with its secret
   * @throws KeyServiceError if Vault refuses the secret, or has lately done so
   */
  async send(login: object, send: () => Promise<VaultAnswer>): Promise<VaultAnswer> {
    // A program that embeds s3d may run on a Node.js before 24.5.
    if ((navigator as Partial<typeof navigator>).locks === undefined) return send();
    const name = `s3d Vault login ${hash('sha256', JSON.stringify(login))}`;
    const refused = `${name} refused`;
    const attempt = async (): Promise<VaultAnswer> => {
      if (await navigator.locks.request(refused, { ifAvailable: true }, (lock) => lock !== null)) {
        const answer = await send();
        if (answer.status !== wrongSecret) return answer;
        this.#logger.warn({ reason: answer.complaint }, 'Vault has refused the secret ID');
        await this.#hold(refused);
      }
      throw new KeyServiceError(
        'the login at Vault failed: the role ID or the secret ID is wrong or expired; put a valid secret ID into its file. ' +
          'So that Vault does not lock the role, the same one is sent again only after SIGHUP or an hour',
      );
    };
    const signal = AbortSignal.timeout(turnMs);
    return navigator.locks.request(name, { signal }, attempt).catch((error: unknown) => {
      if (error !== signal.reason) throw error;
      throw new KeyServiceError('the login at Vault failed: other threads still wait for their answers');
    });
  }

  /** Ends the pause that this thread has begun. */
  release(): void {
    this.#pause?.abort();
  }

  /** Resolves as soon as the lock is held. */
  #hold(name: string): Promise<void> {
    this.release();
    const { signal } = (this.#pause = new AbortController());
    return new Promise((resolve, reject) => {
      navigator.locks
        .request(name, () => {
          resolve();
          return sleep(pauseMs, { clock: systemClock, signal });
        })
        .catch(reject);
    });
  }
}
