/** The authorization code flow with PKCE: https://openid.net/specs/openid-connect-core-1_0.html#CodeFlowAuth */
import { randomBytes } from 'node:crypto';
import type { Configuration } from 'openid-client';
import type { Clock } from '../../base/time/clock.ts';
import { causesOf } from '../../base/text/error_causes.ts';
import { boundedFetch, checkReach } from './bounded_fetch.ts';
import { ProviderError } from './errors.ts';
import { invalid, type Claims, type Issuer, type VerifiedToken } from './issuer.ts';
import { valueAt } from './mapping.ts';
import type { OidcOptions } from './options.ts';
import { unavailable } from './remote_document.ts';
import { absentClaims, roleClaims, unknownRoles } from './unknown_claims.ts';

/** Exchanges of a code that may run at once. */
const maxRunning = 32;

/**
 * A login that has begun. The caller keeps it where only the same browser can bring it back, and nobody can change it,
 * such as in a sealed cookie. Any gateway can finish it.
 */
export interface PendingLogin {
  readonly provider: string;
  readonly redirectUri: string;
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

interface FinishedLogin {
  /** The ID token, with the claims of the other sources. */
  readonly token: VerifiedToken;
  /** The claims in use that only the userinfo endpoint gave. */
  readonly ofUserinfo: readonly string[];
  /** Those that only the access token gave. */
  readonly ofAccessToken: readonly string[];
  /** The claims in use that an access token may have which can't be verified. */
  readonly unknown: readonly string[];
}

type Client = NonNullable<OidcOptions['client']>;

export class CodeFlow {
  readonly #options: OidcOptions & { readonly client: Client };
  readonly #issuer: Issuer;
  readonly #clock: Clock;
  #running = 0;

  constructor(options: OidcOptions & { readonly client: Client }, parts: { issuer: Issuer; clock: Clock }) {
    this.#options = options;
    this.#issuer = parts.issuer;
    this.#clock = parts.clock;
  }

  async begin(ownUri: string): Promise<{ url: string; pending: PendingLogin }> {
    const { buildAuthorizationUrl, calculatePKCECodeChallenge } = await import('openid-client');
    const random = (): string => randomBytes(32).toString('base64url');
    const { name, client, reach, minio } = this.#options;
    const redirectUri =
      minio === undefined ? ownUri : (minio.redirectUri ?? new URL('/oauth_callback', ownUri).href);
    const pending = { provider: name, redirectUri, state: random(), nonce: random(), verifier: random() };
    try {
      const url = buildAuthorizationUrl(await this.#configuration(), {
        redirect_uri: redirectUri,
        scope: [...new Set(['openid', ...client.scopes])].join(' '),
        state: pending.state,
        nonce: pending.nonce,
        code_challenge: await calculatePKCECodeChallenge(pending.verifier),
        code_challenge_method: 'S256',
      });
      checkReach(url, reach);
      return { url: url.href, pending };
    } catch (error) {
      throw this.#failure(error);
    }
  }

  async finish(pending: PendingLogin, query: URLSearchParams): Promise<FinishedLogin> {
    if (query.get('state') !== pending.state)
      throw new ProviderError('InvalidToken', 'the answer belongs to another login; sign in again');
    const refusal = query.get('error');
    if (refusal !== null) {
      const code = /^[a-z_]{1,40}$/.test(refusal) ? ` (${refusal})` : '';
      throw new ProviderError('InvalidToken', `the identity provider refused the login${code}`);
    }
    return this.#limited(() => this.#redeem(pending, query));
  }

  async #limited<T>(ask: () => Promise<T>): Promise<T> {
    if (this.#running >= maxRunning)
      throw new ProviderError('Unavailable', 'too many logins are running; try again');
    this.#running++;
    try {
      return await ask();
    } catch (error) {
      throw this.#failure(error);
    } finally {
      this.#running--;
    }
  }

  /** Adds the claims of the userinfo endpoint, which must be about the same person, to a token that a program has sent. */
  async withUserinfo(token: VerifiedToken, accessToken: string | undefined): Promise<VerifiedToken> {
    if (accessToken === undefined) throw invalid('this provider also needs WebIdentityAccessToken');
    const { fetchUserInfo } = await import('openid-client');
    const more = await this.#limited(async () =>
      fetchUserInfo(await this.#configuration(), accessToken, token.subject),
    );
    return { ...token, claims: { ...more, ...token.claims } };
  }

  async #redeem(pending: PendingLogin, query: URLSearchParams): Promise<FinishedLogin> {
    const { authorizationCodeGrant, fetchUserInfo, ResponseBodyError } = await import('openid-client');
    const configuration = await this.#configuration();
    const url = new URL(pending.redirectUri);
    url.search = query.toString();
    const checks = {
      expectedState: pending.state,
      expectedNonce: pending.nonce,
      pkceCodeVerifier: pending.verifier,
    };
    const tokens = await authorizationCodeGrant(configuration, url, checks).catch((error: unknown) => {
      // openid-client checks `azp` itself, but only if there are several audiences.
      if (causesOf(error).some(({ cause }) => (cause as Claims | undefined)?.['claim'] === 'azp'))
        throw otherClient();
      if (!(error instanceof ResponseBodyError)) throw error;
      if (error.error !== 'invalid_grant') throw new Error(`its token endpoint answers ${error.error}`);
      throw new ProviderError('InvalidToken', 'the login has expired or was used before; sign in again');
    });
    // openid-client relies on TLS instead of the signature, but `allow_http` may be set.
    const token = await this.#issuer.verify(tokens.id_token ?? '', [this.#options.client.id]);
    if ((token.claims['azp'] ?? token.audience) !== token.audience) throw otherClient();
    // By the standard, the claims of scopes are at this endpoint, and many providers leave them out of the ID token.
    const more =
      configuration.serverMetadata().userinfo_endpoint === undefined ||
      this.#options.minio?.usesUserinfo === false
        ? {}
        : await fetchUserInfo(configuration, tokens.access_token, token.subject).catch(explainLongToken);
    const known = { ...token, claims: { ...more, ...token.claims } };
    const absent = absentClaims(known.claims, this.#options);
    const wanted = unknownRoles(known.claims, this.#options);
    const roles = wanted.length === 0 ? {} : await this.#roles(tokens.access_token, known);
    return {
      token: { ...known, claims: { ...roles, ...known.claims } },
      ofUserinfo: absentClaims(token.claims, this.#options).filter((claim) => !absent.includes(claim)),
      ofAccessToken: wanted.filter((claim) => valueAt(roles, claim) !== undefined),
      unknown: roles === undefined ? wanted : [],
    };
  }

  /** Reads the roles from the access token. Returns undefined if that can't be verified. */
  async #roles(accessToken: string, login: VerifiedToken): Promise<Claims | undefined> {
    try {
      const claims = await this.#issuer.verifyAccessToken(accessToken, login);
      return Object.fromEntries(roleClaims.map((name) => [name, claims[name]]));
    } catch (error) {
      // A provider may give its access tokens any form, so this alone is no reason to refuse the login.
      if (error instanceof ProviderError && error.code === 'InvalidToken') return undefined;
      throw error;
    }
  }

  async #configuration(): Promise<Configuration> {
    const openid = await import('openid-client');
    const metadata = await this.#issuer.metadata();
    const { client } = this.#options;
    const secret = await client.secret?.();
    // Providers disagree about the escapes in Basic authentication, so the form is the safer choice.
    const takesForm = metadata.token_endpoint_auth_methods_supported?.includes('client_secret_post') === true;
    const method = takesForm ? openid.ClientSecretPost : openid.ClientSecretBasic;
    const authentication = secret === undefined ? openid.None() : method(secret);
    const configuration = new openid.Configuration(metadata, client.id, undefined, authentication);
    // oxlint-disable-next-line typescript/no-deprecated -- `checkReach` decides where HTTP is allowed
    openid.allowInsecureRequests(configuration);
    configuration[openid.customFetch] = (url, { method, headers, body }) =>
      boundedFetch(new URL(url), {
        from: this.#options,
        clock: this.#clock,
        method,
        headers,
        body: body instanceof URLSearchParams ? String(body) : undefined,
      });
    return configuration;
  }

  #failure(error: unknown): ProviderError {
    const known = causesOf(error).find((cause) => cause instanceof ProviderError);
    if (known !== undefined) return known;
    this.#issuer.warn(error);
    return unavailable();
  }
}

function otherClient(): ProviderError {
  return invalid("its claim 'azp' names another client");
}

function explainLongToken(error: unknown): never {
  if (!causesOf(error).some(({ cause }) => cause instanceof Response && cause.status === 431)) throw error;
  throw new ProviderError(
    'NoRights',
    'your access token is too long for the identity provider itself; its administrator must leave the groups out of access tokens',
  );
}
