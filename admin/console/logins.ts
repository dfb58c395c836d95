import type { Context } from 'hono';
import { z } from 'zod';
import { publicUseRefusal } from '../../auth/private_use.ts';
import type { ExternalPerson } from '../../iam/store/people.ts';
import { currentCredentials, type Credential } from '../../auth/credentials.ts';
import { equalInConstantTime, sha256Hex } from '../../auth/signature.ts';
import type { LoginThrottle } from '../../base/http/login_throttle.ts';
import { TokenTooLargeError, type TokenSource } from '../../iam/credentials/tokens.ts';
import { guessChecker } from '../../iam/login/password_guesses.ts';
import { isSamePassword } from '../../iam/login/passwords.ts';
import { ProviderError } from '../../iam/providers/errors.ts';
import { arnOf } from '../../iam/store/arns.ts';
import { personId } from '../../iam/store/ended_sessions.ts';
import { nameOf, type User } from '../../iam/store/entities.ts';
import { isPrivateCall } from '../http/csrf_guard.ts';
import { auditRefusal, clientOf, loggedKeyId, waitMessage } from '../http/login.ts';
import { maxTokenInCookie } from '../http/session_proof.ts';
import { sessionLifetimeMs, type Keyless } from '../http/sessions.ts';
import type { AdminEnv } from '../options.ts';
import { openFlow } from './provider_flow.ts';
import { ConsoleError, validated, type RouteOptions } from './requests.ts';

const name = z.string().min(1).max(256);
export const password = z.string().min(1).max(1024);

const keyLogin = z.strictObject({ access_key_id: name, secret_access_key: z.string().min(1).max(4096) });
const passwordLogin = z.strictObject({
  user_name: name,
  account_id: name.optional(),
  password,
  new_password: password.optional(),
});
const ldapLogin = z.strictObject({ ldap_name: name, password });
const oidcLogin = z.strictObject({ flow: z.string(), query: z.string() });

interface Login {
  readonly credential: Credential;
  readonly keyless?: Keyless;
}

type Attempt = Pick<Parameters<typeof auditRefusal>[2], 'accessKeyId' | 'principal' | 'login'>;

/** Verifies the login of one request. Wrong secrets are throttled, and each refusal goes to the audit log. */
export class Logins {
  readonly #c: Context<AdminEnv>;
  readonly #options: RouteOptions & { readonly throttle: LoginThrottle };
  readonly #client: string | undefined;

  constructor(c: Context<AdminEnv>, options: RouteOptions & { readonly throttle: LoginThrottle }) {
    this.#c = c;
    this.#options = options;
    this.#client = clientOf(c.env.incoming);
  }

  /** Verifies the body of `POST /console/session`, whose fields tell the kind of login. */
  verify(body: Readonly<Record<string, unknown>>): Promise<Login> {
    if ('user_name' in body) return this.#byPassword(validated(body, passwordLogin));
    if ('ldap_name' in body) return this.#byLdap(validated(body, ldapLogin));
    if ('flow' in body) return this.#byOidc(validated(body, oidcLogin));
    return this.#byKey(validated(body, keyLogin));
  }

  /** Returns the user if this is its password. Without a user, it takes as long and refuses. */
  async checkPassword(
    user: User | undefined,
    { password, name }: { readonly password: string; readonly name: string },
  ): Promise<User> {
    const { isRight, waitMs } = await guessChecker(this.#options)({
      password,
      accountId: user?.accountId ?? '',
      name: user?.name ?? name,
      hash: user?.disabled === false ? user.loginProfile?.hash : undefined,
      address: this.#client,
    });
    if (waitMs > 0) throw this.#slowDown(waitMs, waitMessage(waitMs));
    if (user !== undefined && isRight) return user;
    // A name without a user may be a password that was typed into the wrong field.
    const attempt = { login: 'password', principal: user && arnOf('user', user) };
    throw this.#refusal(attempt, 'the user name, the account or the password is wrong');
  }

  /** Replaces the password that `checkPassword` has accepted for this version of the user. */
  async replacePassword(user: User, { old, next }: Readonly<Record<'old' | 'next', string>>): Promise<User> {
    const { passwords, directory } = this.#options;
    if (isSamePassword(next, old))
      throw new ConsoleError('InvalidArgument', 'the new password must differ from the old one');
    const hash = await passwords.hash(next);
    const actor = { principal: arnOf('user', user), client: this.#client, action: 'ChangePassword' };
    return directory.change(actor, (change) =>
      change.update(nameOf('user', user), ({ loginProfile }) => {
        if (loginProfile === undefined || loginProfile.hash !== user.loginProfile?.hash) {
          throw new ConsoleError('AccessDenied', 'the password was changed in the meantime');
        }
        return { loginProfile: { ...loginProfile, hash, mustChange: false } };
      }),
    );
  }

  async #byKey(
    { access_key_id: accessKeyId, secret_access_key: secret }: z.output<typeof keyLogin>,
    refusal = 'the access key or its secret is wrong',
  ): Promise<Login> {
    const credential = await this.#throttled(accessKeyId, () =>
      currentCredentials(this.#options.credentials).find(accessKeyId),
    );
    const matches = equalInConstantTime(sha256Hex(secret), sha256Hex(credential?.secretAccessKey ?? ''));
    if (credential !== undefined && matches) {
      if (credential.isPrivateOnly === true && !isPrivateCall(this.#c.env.incoming, this.#options.ownHosts))
        throw this.#refusal({ accessKeyId }, publicUseRefusal);
      this.#count(accessKeyId, 'succeeded');
      return { credential };
    }
    this.#count(accessKeyId, 'failed');
    const logged = loggedKeyId(accessKeyId, { exists: credential !== undefined });
    throw this.#refusal({ accessKeyId: logged }, refusal);
  }

  /**
   * In MinIO, a user's name and password are also its key. The session is that of the key, so it has the key's limits,
   * shares its count of guesses, and ends with it.
   */
  async #byKeyAsPassword({
    user_name: name,
    password,
    new_password: next,
  }: z.output<typeof passwordLogin>): Promise<Login> {
    // Neither the time nor the words of a refusal may tell which users exist.
    await this.#throttled(name, () => this.#options.passwords.verify(password, undefined, this.#client));
    const login = await this.#byKey(
      { access_key_id: name, secret_access_key: password },
      'the user name, the account or the password is wrong',
    );
    if (next === undefined) return login;
    throw new ConsoleError('InvalidArgument', 'new_password is only for a password that must be changed');
  }

  async #byPassword(body: z.output<typeof passwordLogin>): Promise<Login> {
    const { user_name: name, account_id: accountId, password, new_password: next } = body;
    const { directory, temporary, rootUser } = this.#options;
    const named =
      accountId === undefined
        ? await directory.usersNamed(name)
        : [await directory.find({ kind: 'user', accountId, name })];
    const [only, ...others] = named.filter((user) => user?.loginProfile !== undefined);
    const isKeyId =
      name === rootUser || named.some((user) => user?.keys.some((key) => key.accessKeyId === name) === true);
    if (only === undefined && isKeyId) return this.#byKeyAsPassword(body);
    let user = await this.checkPassword(others.length === 0 ? only : undefined, { password, name });
    if (user.loginProfile?.mustChange === true) {
      if (next === undefined)
        throw new ConsoleError('PasswordChangeRequired', 'choose a new password to sign in');
      user = await this.replacePassword(user, { old: password, next });
    } else if (next !== undefined) {
      throw new ConsoleError('InvalidArgument', 'new_password is only for a password that must be changed');
    }
    const keyless = { kind: 'password', person: personId('user', user.id) } as const;
    return this.#issue(temporary.passwordSource(user), { keyless, principal: arnOf('user', user) });
  }

  /** The providers throttle these passwords themselves, together with those that STS gets. */
  #byLdap({ ldap_name: username, password }: z.output<typeof ldapLogin>): Promise<Login> {
    return this.#byProvider('ldap', () =>
      this.#options.providers.verifyPassword({ username, password, address: this.#client ?? '' }),
    );
  }

  #byOidc({ flow, query }: z.output<typeof oidcLogin>): Promise<Login> {
    // Nothing names the person yet. A count for the provider would let strangers lock all its people out.
    const counter = `oidc/${this.#client ?? ''}/`;
    return this.#byProvider('oidc', async () => {
      this.#refuseEarly(counter);
      try {
        const pending = openFlow(flow, this.#options);
        if (pending === undefined)
          throw new ProviderError('InvalidToken', 'the login took too long; sign in again');
        const person = await this.#options.providers.finishLogin(pending, new URLSearchParams(query));
        this.#count(counter, 'succeeded');
        return person;
      } catch (error) {
        if (error instanceof ProviderError && error.code === 'InvalidToken') this.#count(counter, 'failed');
        throw error;
      }
    });
  }

  async #byProvider(kind: 'oidc' | 'ldap', verify: () => Promise<ExternalPerson>): Promise<Login> {
    const person = await verify().catch((error: unknown) => {
      if (!(error instanceof ProviderError) || error.code === 'Unavailable') throw error;
      throw error.code === 'Throttled'
        ? this.#slowDown(error.waitMs, error.message)
        : this.#refusal({ login: kind }, error.message);
    });
    const { provider, subject, displayName } = person.identity;
    const keyless = { kind, person: personId('external', provider, subject) };
    return this.#issue(
      { kind: 'external', ...person },
      { keyless, principal: `'${displayName}' of provider '${provider}'` },
    );
  }

  async #issue(
    source: TokenSource,
    { keyless, principal }: { readonly keyless: Keyless; readonly principal: string },
  ): Promise<Login> {
    const { temporary, credentials } = this.#options;
    const attempt = { login: keyless.kind, principal };
    try {
      const actor = { principal, client: this.#client, action: 'sign in to the console' };
      const { accessKeyId, token } = temporary.issue({ source, durationS: sessionLifetimeMs / 1000, actor });
      if (token.length > maxTokenInCookie) throw new TokenTooLargeError();
      const credential = await currentCredentials(credentials).find(accessKeyId, token);
      if (credential === undefined)
        throw this.#refusal(attempt, 'your access was changed during the login; sign in again');
      return { credential, keyless };
    } catch (error) {
      if (!(error instanceof TokenTooLargeError)) throw error;
      throw this.#refusal(
        attempt,
        `your groups, policies and claims don't fit into a cookie (${maxTokenInCookie} characters, compressed); an administrator must map fewer of them`,
      );
    }
  }

  async #throttled<T>(counter: string, check: () => Promise<T>): Promise<T> {
    this.#refuseEarly(counter);
    const result = await check();
    // Parallel guesses may have failed in the meantime.
    this.#refuseEarly(counter);
    return result;
  }

  #count(counter: string, outcome: 'succeeded' | 'failed'): void {
    this.#options.throttle[outcome]({ address: this.#client ?? '', accessKeyId: counter });
  }

  #refuseEarly(counter: string): void {
    const waitMs = this.#options.throttle.waitMs({ address: this.#client ?? '', accessKeyId: counter });
    if (waitMs > 0) throw this.#slowDown(waitMs, waitMessage(waitMs));
  }

  #slowDown(waitMs: number, message: string): ConsoleError {
    this.#c.header('Retry-After', String(Math.ceil(waitMs / 1000)));
    return new ConsoleError('SlowDown', message);
  }

  #refusal(attempt: Attempt, reason: string): ConsoleError {
    auditRefusal(this.#options.logger, this.#c, { reason, client: this.#client, ...attempt });
    // `reportFailedLogins` can't tell this status 403 from that for missing rights.
    this.#options.onFailedLogin?.('refused');
    return new ConsoleError('AccessDenied', reason);
  }
}
