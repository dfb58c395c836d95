import { readFile } from 'node:fs/promises';
import { decodeText } from '../../../../base/files/text_file.ts';
import type { Logger } from '../../../../base/logger.ts';
import { messageOf } from '../../../../base/text/error_causes.ts';
import { systemClock } from '../../../../base/time/clock.ts';
import { KeyringError, KeyServiceError } from '../errors.ts';
import { readPrivateFile } from '../key_source.ts';
import { fieldsOf, isTemporary, VaultConnection, type Fields, type VaultAnswer } from './connection.ts';
import { LockoutGuard } from './lockout_guard.ts';
import type { Login, VaultSettings } from './settings.ts';

/** Time for which the outcome of a login is reused, so that many requests don't cause many logins. */
const loginPauseMs = 1000;
const retryMs = 5000;
const longestWaitMs = 3_600_000;
const roundingMs = 2000;
/** Vault Agent replaces a token in the last third or so of its lifetime. For a long one, that is before this time. */
const longestWarningMs = 3 * 86_400_000;

interface Token {
  readonly value: string;
  /** Its full lifetime; 0 if it has no end, or none is known. */
  readonly ttlMs: number;
  readonly isRenewable: boolean;
  /** End of its lease, in milliseconds since 1970. */
  endsMs: number;
  /** Time of the next renewal, on the monotonic clock. */
  renewalMs: number;
  /** True once Vault has stopped extending it. */
  isLast?: boolean;
  /** Why no other token has taken the place of a last one. */
  whyKept?: string | undefined;
}

/** A token that works, but can be neither extended nor replaced. */
export interface EndingToken {
  /** Says when it ends, and why. */
  readonly problem: string;
  readonly isSoon: boolean;
}

/** Calls Vault with a token. Logs in at the first call, renews the token, and logs in again when it is no longer valid. */
export class VaultSession {
  readonly #connection: VaultConnection;
  readonly #settings: VaultSettings;
  readonly #logger: Logger;
  readonly #guard: LockoutGuard;
  #token: Token | undefined;
  #attempt: { readonly token: Promise<Token>; untilMs: number } | undefined;
  #cancelRenewal: (() => void) | undefined;
  #isRetired = false;
  #loggedFailure: string | undefined;

  constructor(settings: VaultSettings, logger: Logger) {
    this.#connection = new VaultConnection(settings);
    this.#settings = settings;
    this.#logger = logger;
    this.#guard = new LockoutGuard(logger);
  }

  get ending(): EndingToken | undefined {
    if (this.#token?.whyKept === undefined) return undefined;
    const { endsMs, ttlMs, whyKept } = this.#token;
    return {
      problem: `the token for Vault ends at ${new Date(endsMs).toISOString()} and can't be extended, and ${whyKept}`,
      isSoon: endsMs - Date.now() <= Math.min(ttlMs / 2, longestWarningMs),
    };
  }

  /**
   * Returns Vault's answer. A 403 in it comes from a policy, and not from an expired token.
   * @throws KeyServiceError if Vault doesn't answer, or the login fails
   */
  async call(path: string, body?: Fields): Promise<VaultAnswer> {
    const token = this.#token ?? (await this.#logIn());
    const answer = await this.#connection.send(path, { token: token.value, body });
    if (answer.status !== 403) return answer;
    const lookup = await this.#lookUp(token.value);
    if (lookup.status === 200) return answer;
    if (isTemporary(lookup)) return lookup;
    if (this.#token === token) this.#token = undefined;
    const next = this.#token ?? (await this.#logIn());
    return this.#connection.send(path, { token: next.value, body });
  }

  /** Ends the renewals, and lets the next session try a refused secret again. Calls still work. */
  retire(): void {
    this.#isRetired = true;
    this.#cancelRenewal?.();
    this.#guard.release();
  }

  async close(): Promise<void> {
    this.retire();
    await this.#connection.close();
    // A login that was under way may have been refused.
    this.#guard.release();
  }

  #logIn(): Promise<Token> {
    if (this.#attempt !== undefined && performance.now() < this.#attempt.untilMs) return this.#attempt.token;
    const attempt = {
      untilMs: Infinity,
      token: this.#obtain()
        .then((token) => {
          this.#token = token;
          if (token.ttlMs > 0) this.#keepUpIn(token.renewalMs - performance.now(), token);
          return token;
        })
        .finally(() => {
          attempt.untilMs = performance.now() + loginPauseMs;
        }),
    };
    this.#attempt = attempt;
    return attempt.token;
  }

  async #obtain(): Promise<Token> {
    const { login, origin, namespace } = this.#settings;
    const secret = await readSecret(login);
    if (login.method === 'token') {
      const { data } = accepted(await this.#lookUp(secret)).body;
      const { ttl, creation_ttl: fullTtl, renewable } = fieldsOf(data);
      const ttlMs = msOf(ttl) === 0 ? 0 : Math.max(msOf(ttl), msOf(fullTtl));
      // Only a renewal tells whether the token is in its last lifetime, so the first one is due at once.
      return {
        value: secret,
        ttlMs,
        isRenewable: renewable === true,
        endsMs: Date.now() + msOf(ttl),
        renewalMs: 0,
      };
    }
    const path = `auth/${login.mount}/login`;
    const body =
      login.method === 'approle'
        ? { role_id: login.roleId, secret_id: secret }
        : { role: login.role, jwt: secret };
    const send = (): Promise<VaultAnswer> => this.#connection.send(path, { body, secret });
    // AppRole is the only supported login method that Vault locks after failed attempts.
    const answer = await (login.method === 'approle'
      ? this.#guard.send({ origin, namespace, path, body }, send)
      : send());
    const { client_token: value, lease_duration: ttl, renewable } = fieldsOf(accepted(answer).body['auth']);
    if (typeof value !== 'string') throw new KeyServiceError('the login at Vault gave no token');
    return { value, ttlMs: msOf(ttl), isRenewable: renewable === true, ...leaseOf(msOf(ttl)) };
  }

  #lookUp(token: string): Promise<VaultAnswer> {
    return this.#connection.send('auth/token/lookup-self', { token });
  }

  #keepUpIn(ms: number, token: Token): void {
    this.#cancelRenewal?.();
    if (this.#isRetired) return;
    this.#cancelRenewal = systemClock.after(Math.min(Math.max(ms, loginPauseMs), longestWaitMs), () => {
      this.#keepUp(token).catch((error: unknown) => {
        if (this.#isRetired || this.#token !== token) return;
        const reason = messageOf(error);
        if (token.isLast === true) token.whyKept = reason;
        if (reason !== this.#loggedFailure)
          this.#logger.warn({ reason }, 'could not renew the token for Vault; will retry');
        this.#loggedFailure = reason;
        this.#keepUpIn(retryMs, token);
      });
    });
  }

  /** Extends the token's life. In its last lifetime, gets another one while this one still works. */
  async #keepUp(token: Token): Promise<void> {
    if (this.#token !== token) return;
    if (!token.isRenewable) token.isLast = true;
    else if (token.isLast !== true || performance.now() >= token.renewalMs) await this.#renew(token);
    if (this.#token !== token) return;
    const { login } = this.#settings;
    if (token.isLast !== true) {
      token.whyKept = undefined;
    } else if (login.method === 'token' && (await readSecret(login)) === token.value) {
      token.whyKept = `${login.file} has no other token`;
    } else await this.#logIn();
    this.#loggedFailure = undefined;
    if (this.#token === token)
      this.#keepUpIn(token.isLast === true ? retryMs : token.renewalMs - performance.now(), token);
  }

  async #renew(token: Token): Promise<void> {
    const answer = await this.#connection.send('auth/token/renew-self', { token: token.value, body: {} });
    if (isTemporary(answer)) throw new KeyServiceError(`Vault can't be used: ${answer.complaint}`);
    const leaseMs = msOf(fieldsOf(answer.body['auth'])['lease_duration']);
    // A login can wait until half of the last lifetime is over. Somebody who must replace a file needs to know earlier.
    const isCapped =
      this.#settings.login.method === 'token' && String(answer.body['warnings']).includes('capped');
    token.isLast = isCapped || leaseMs <= token.ttlMs / 2;
    const lease = leaseOf(leaseMs || token.endsMs - Date.now());
    token.renewalMs = lease.renewalMs;
    // Vault rounds to seconds, which must not make each renewal look like news.
    if (Math.abs(lease.endsMs - token.endsMs) > roundingMs) token.endsMs = lease.endsMs;
  }
}

function leaseOf(leaseMs: number): Pick<Token, 'endsMs' | 'renewalMs'> {
  return { endsMs: Date.now() + leaseMs, renewalMs: performance.now() + leaseMs / 2 };
}

/** Reads the file at each login, because an agent or the kubelet replaces it. */
async function readSecret({ method, file }: Login): Promise<string> {
  let secret: string;
  try {
    // The kubelet decides on the mode of its file.
    const bytes = await (method === 'kubernetes' ? readFile(file) : readPrivateFile(file));
    secret = decodeText(bytes, file, { hasAsciiValues: true }).trim();
  } catch (error) {
    const isMissing = error instanceof KeyringError && error.problem === 'missing';
    throw new KeyServiceError(
      `the login at Vault failed: ${isMissing ? `${file} is missing` : messageOf(error)}`,
    );
  }
  if (/^[!-~]+$/.test(secret)) return secret;
  throw new KeyServiceError(`the login at Vault failed: ${file} must hold one word and nothing else`);
}

function accepted(answer: VaultAnswer): VaultAnswer {
  if (answer.status === 200) return answer;
  throw new KeyServiceError(`the login at Vault failed: ${answer.complaint}`);
}

function msOf(seconds: unknown): number {
  return typeof seconds === 'number' ? seconds * 1000 : 0;
}
