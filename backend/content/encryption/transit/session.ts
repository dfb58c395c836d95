import { readFile } from 'node:fs/promises';
import { decodeText } from '../../../../base/files/text_file.ts';
import type { Logger } from '../../../../base/logger.ts';
import { messageOf } from '../../../../base/text/error_causes.ts';
import { systemClock } from '../../../../base/time/clock.ts';
import { KeyringError, KeyServiceError } from '../errors.ts';
import { readPrivateFile } from '../key_source.ts';
import { fieldsOf, VaultConnection, type Fields, type VaultAnswer } from './connection.ts';
import type { Login, VaultSettings } from './settings.ts';

/** Time for which the outcome of a login is reused, so that many requests don't cause many logins. */
const loginPauseMs = 1000;
const retryMs = 5000;
const longestWaitMs = 3_600_000;

interface Token {
  readonly value: string;
  /** Lifetime when it was obtained; 0 if it has no end, or none is known. */
  readonly ttlMs: number;
  readonly isRenewable: boolean;
}

/** Calls Vault with a token. Logs in at the first call, renews the token, and logs in again when it is no longer valid. */
export class VaultSession {
  readonly #connection: VaultConnection;
  readonly #login: Login;
  readonly #logger: Logger;
  #token: Token | undefined;
  #attempt: { readonly token: Promise<Token>; untilMs: number } | undefined;
  #cancelRenewal: (() => void) | undefined;
  #isClosed = false;

  constructor(settings: VaultSettings, logger: Logger) {
    this.#connection = new VaultConnection(settings);
    this.#login = settings.login;
    this.#logger = logger;
  }

  /**
   * Returns Vault's answer. A 403 in it comes from a policy, and not from an expired token.
   * @throws KeyServiceError if Vault doesn't answer, or the login fails
   */
  async call(path: string, body?: Fields): Promise<VaultAnswer> {
    const token = this.#token ?? (await this.#logIn());
    const answer = await this.#connection.send(path, { token: token.value, body });
    if (answer.status !== 403 || (await this.#lookUp(token.value)).status === 200) return answer;
    if (this.#token === token) this.#token = undefined;
    const next = this.#token ?? (await this.#logIn());
    return this.#connection.send(path, { token: next.value, body });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelRenewal?.();
    return this.#connection.close();
  }

  #logIn(): Promise<Token> {
    if (this.#attempt !== undefined && performance.now() < this.#attempt.untilMs) return this.#attempt.token;
    const attempt = {
      untilMs: Infinity,
      token: this.#obtain()
        .then((token) => {
          this.#token = token;
          if (token.ttlMs > 0) this.#renewIn(token.ttlMs / 2, token);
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
    const login = this.#login;
    const secret = await readSecret(login);
    if (login.method === 'token') {
      const { data } = accepted(await this.#lookUp(secret)).body;
      const { ttl, renewable } = fieldsOf(data);
      return { value: secret, ttlMs: msOf(ttl), isRenewable: renewable === true };
    }
    const body =
      login.method === 'approle'
        ? { role_id: login.roleId, secret_id: secret }
        : { role: login.role, jwt: secret };
    const { auth } = accepted(
      await this.#connection.send(`auth/${login.mount}/login`, { body, secret }),
    ).body;
    const { client_token: value, lease_duration: ttl, renewable } = fieldsOf(auth);
    if (typeof value !== 'string') throw new KeyServiceError('the login at Vault gave no token');
    return { value, ttlMs: msOf(ttl), isRenewable: renewable === true };
  }

  #lookUp(token: string): Promise<VaultAnswer> {
    return this.#connection.send('auth/token/lookup-self', { token });
  }

  #renewIn(ms: number, token: Token): void {
    this.#cancelRenewal?.();
    if (this.#isClosed) return;
    this.#cancelRenewal = systemClock.after(Math.min(Math.max(ms, loginPauseMs), longestWaitMs), () => {
      this.#renew(token).catch((error: unknown) => {
        if (this.#isClosed || this.#token !== token) return;
        this.#logger.warn({ reason: messageOf(error) }, 'could not renew the token for Vault; will retry');
        this.#renewIn(retryMs, token);
      });
    });
  }

  /** Extends the token's life. Near its maximum lifetime, gets another one while this one still works. */
  async #renew(token: Token): Promise<void> {
    if (this.#token !== token) return;
    if (token.isRenewable) {
      const answer = await this.#connection.send('auth/token/renew-self', { token: token.value, body: {} });
      const ttlMs = msOf(fieldsOf(answer.body['auth'])['lease_duration']);
      if (this.#token !== token) return;
      if (ttlMs > token.ttlMs / 2) {
        this.#renewIn(ttlMs / 2, token);
        return;
      }
    }
    await this.#logIn();
  }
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
