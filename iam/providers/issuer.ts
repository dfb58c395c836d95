import type { JSONWebKeySet, JWTPayload, JWTVerifyGetKey } from 'jose';
import type { ServerMetadata } from 'openid-client';
import type { Clock } from '../../base/time/clock.ts';
import { causesOf, joinMessages } from '../../base/text/error_causes.ts';
import { readTextFile } from '../../base/files/text_file.ts';
import type { Logger } from '../../base/logger.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { boundedFetch } from './bounded_fetch.ts';
import { ProviderError } from './errors.ts';
import type { IssuerOptions } from './options.ts';
import { RemoteDocument } from './remote_document.ts';

/** With a symmetric algorithm, anybody who knows the key could sign, and the keys are public. */
const algorithms = [
  ...['RS', 'PS', 'ES'].flatMap((kind) => [256, 384, 512].map((bits) => `${kind}${bits}`)),
  'EdDSA',
  'Ed25519',
];
/** As in AWS. */
const maxTokenLength = 20_000;
/** How far the provider's clock may be ahead. */
const clockSkewS = 60;
/** The end of the address of a discovery document, which other programs ask for in place of the issuer. */
export const discoverySuffix = /\/\.well-known\/openid-configuration\/?$/;

export type Claims = Readonly<Record<string, unknown>>;

export interface VerifiedToken {
  readonly issuer: string;
  readonly subject: string;
  /** The accepted one of the token's audiences. */
  readonly audience: string;
  readonly claims: Claims;
}

export interface Ports {
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Reads whom a token claims to be from and for, to choose the provider that verifies it.
 * @throws ProviderError InvalidToken
 */
export async function peekToken(
  token: string,
): Promise<{ issuer: string; audiences: readonly unknown[]; party: unknown }> {
  if (token.length > maxTokenLength)
    throw invalid(
      `it has more than ${maxTokenLength} characters; let the provider put fewer groups or claims into it`,
    );
  const { decodeJwt } = await import('jose');
  let claims: JWTPayload;
  try {
    claims = decodeJwt(token);
  } catch {
    // The error has nothing more to say than this.
    throw invalid('it is not a signed JWT; send the ID token, not an opaque access token');
  }
  if (typeof claims.iss !== 'string') throw invalid('it names no issuer');
  return { issuer: claims.iss, audiences: [claims.aud].flat(), party: claims['azp'] };
}

export function invalid(reason: string): ProviderError {
  return new ProviderError('InvalidToken', `the token is refused: ${reason}`);
}

/** An issuer of tokens, with its cached discovery document and keys. */
export class Issuer {
  readonly #options: IssuerOptions;
  readonly #ports: Ports;
  readonly #metadata: RemoteDocument<ServerMetadata>;
  readonly #keys: RemoteDocument<JWTVerifyGetKey>;

  constructor(options: IssuerOptions, ports: Ports) {
    this.#options = options;
    this.#ports = ports;
    const cache = { clock: ports.clock, onFailure: (error: unknown) => this.warn(error) };
    this.#metadata = new RemoteDocument(() => this.#discover(), cache);
    this.#keys = new RemoteDocument(() => this.#loadKeys(), cache);
  }

  /** @throws ProviderError Unavailable */
  metadata(): Promise<ServerMetadata> {
    return this.#metadata.get();
  }

  /** Logs why the provider can't be used. Callers aren't told, because they could explore the network that way. */
  warn(error: unknown): void {
    const fields = { issuer: this.#options.issuer, reason: joinMessages(causesOf(error)).slice(0, 500) };
    this.#ports.logger.warn(fields, "the OIDC provider can't be used");
  }

  /** @throws ProviderError InvalidToken, ExpiredToken, Unavailable */
  async verify(token: string, audiences: readonly string[]): Promise<VerifiedToken> {
    const claims = await this.#signedClaims(token);
    if (Number(claims.exp) * 1000 <= this.#ports.clock.nowMs()) throw expired();
    // Keycloak's access tokens name their client only in `azp`.
    const party = this.#options.minio !== undefined && claims.aud !== undefined ? claims['azp'] : undefined;
    const audience = audiences.find((one) => [claims.aud, party].flat().includes(one));
    if (audience === undefined) throw invalid("its audience is none of the provider's client IDs");
    if (typeof claims.sub !== 'string' || claims.sub === '' || claims.sub.length > 255)
      throw invalid('its subject must have 1 to 255 characters');
    // Providers sign notices of a logout with the same keys and audience.
    if ('events' in claims) throw invalid('it reports an event, not a login');
    return { issuer: claims.iss ?? '', subject: claims.sub, audience, claims };
  }

  /**
   * Returns the claims of an access token that was issued together with an ID token. Its audience is another service.
   * @throws ProviderError InvalidToken, ExpiredToken, Unavailable
   */
  async verifyAccessToken(text: string, { subject, audience }: VerifiedToken): Promise<Claims> {
    const claims = await this.#signedClaims(text);
    if (claims.sub !== subject || (claims['azp'] ?? claims['client_id']) !== audience)
      throw invalid('it is for another person or client than the ID token');
    return claims;
  }

  /** Fetches the discovery document and the keys without the cache. Its errors are detailed, so show them only to administrators. */
  async probe(): Promise<void> {
    await this.#loadKeys(await this.#discover());
  }

  async #signedClaims(token: string): Promise<JWTPayload> {
    const { jwtVerify, errors } = await import('jose');
    const checks = {
      algorithms,
      // MinIO's settings name no issuer, and a provider in a container has another name for clients than for the store.
      ...(this.#options.minio === undefined && { issuer: this.#options.issuer }),
      requiredClaims: ['exp'],
      clockTolerance: clockSkewS,
      currentDate: new Date(this.#ports.clock.nowMs()),
    };
    const verifyBy = async (keys: () => Promise<JWTVerifyGetKey>): Promise<JWTPayload> =>
      (
        await jwtVerify(
          token,
          async (...parts: Parameters<JWTVerifyGetKey>) => (await keys())(...parts),
          checks,
        )
      ).payload;
    try {
      return await verifyBy(() => this.#keys.get()).catch((error: unknown) => {
        if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
        return verifyBy(() => this.#keys.latest());
      });
    } catch (error) {
      if (error instanceof ProviderError) throw error;
      if (error instanceof errors.JWTExpired) throw expired();
      if (error instanceof errors.JWTClaimValidationFailed)
        throw invalid(`its claim '${error.claim}' is not valid`);
      if (error instanceof errors.JOSEAlgNotAllowed)
        throw invalid('its algorithm is not an asymmetric signature');
      // Keys that are too short or malformed cause other errors than jose's own.
      throw invalid('no key of the provider verifies its signature');
    }
  }

  async #discover(): Promise<ServerMetadata> {
    const { issuer } = this.#options;
    if (this.#options.minio !== undefined) {
      const document = (await this.#getJson(new URL(issuer))) as Partial<ServerMetadata> | null;
      if (typeof document?.issuer !== 'string') throw new Error('its discovery document names no issuer');
      return document as ServerMetadata;
    }
    if (discoverySuffix.test(issuer))
      throw new Error('remove /.well-known/openid-configuration from the end of its issuer');
    const url = new URL(issuer);
    url.pathname = `${url.pathname.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const metadata = (await this.#getJson(url)) as Partial<ServerMetadata> | null;
    if (metadata?.issuer !== issuer)
      throw new Error(`its discovery document names another issuer: ${String(metadata?.issuer)}`);
    return metadata as ServerMetadata;
  }

  async #loadKeys(metadata?: ServerMetadata): Promise<JWTVerifyGetKey> {
    const { jwksFile, jwksUrl } = this.#options;
    const { createLocalJWKSet } = await import('jose');
    if (jwksFile !== undefined)
      return createLocalJWKSet(parseJson(await readTextFile(jwksFile)) as JSONWebKeySet);
    const url = URL.parse(jwksUrl ?? (metadata ?? (await this.metadata())).jwks_uri ?? '');
    if (url === null) throw new Error('its discovery document has no jwks_uri');
    return createLocalJWKSet((await this.#getJson(url)) as JSONWebKeySet);
  }

  async #getJson(url: URL): Promise<unknown> {
    const { issuer, jwksUrl = issuer, bearerToken } = this.#options;
    // A discovery document must not be able to send the token elsewhere.
    const isNamed = [issuer, jwksUrl].some((named) => new URL(named).origin === url.origin);
    const headers =
      isNamed && bearerToken !== undefined ? { authorization: `Bearer ${await bearerToken()}` } : {};
    const answer = await boundedFetch(url, { from: this.#options, clock: this.#ports.clock, headers });
    if (answer.status !== 200)
      throw new Error(`${url.origin}${url.pathname} answers with status ${answer.status}`);
    return answer
      .text()
      .then(parseJson)
      .catch(() => {
        // The parser's error would quote the answer.
        throw new Error(`${url.origin}${url.pathname} doesn't answer with JSON`);
      });
  }
}

function expired(): ProviderError {
  return new ProviderError('ExpiredToken', 'the token has expired');
}
