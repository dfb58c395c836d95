import { createHmac, randomUUID } from 'node:crypto';
import { currentCredentials, type Credential, type CredentialStore } from '../../auth/credentials.ts';
import { AuthError } from '../../auth/errors.ts';
import { equalInConstantTime } from '../../auth/signature.ts';
import { BackendError } from '../../backend/errors.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { ownText } from '../../base/files/text_file.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { endSession, readEndedSessions, type EndedSessions } from '../../iam/store/ended_sessions.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';

export const sessionLifetimeMs = 12 * 60 * 60_000;
const readMs = 3000;

/** Signed content of a session cookie. */
interface Claims {
  readonly id: string;
  readonly accessKeyId: string;
  readonly expiresMs: number;
  /** MAC of the key's secret and epoch. The session ends when either changes. */
  readonly binding: string;
  readonly keyless?: Keyless | undefined;
}

/** A login without an access key. Its session has temporary credentials, whose token is the last part of the cookie. */
export interface Keyless {
  readonly kind: 'password' | 'oidc' | 'ldap';
  /** The person's `personId`, under which logouts are stored. */
  readonly person: string;
}

export interface Session {
  readonly id: string;
  readonly expiresMs: number;
  readonly credential: Credential;
  readonly keyless?: Keyless | undefined;
}

/** What a request presents to prove its session. */
export interface SessionProof {
  readonly cookies: readonly string[];
  /** A `csrf` token is sent in a header. A `link` token is sent in URLs, and so is accepted only for reading. */
  readonly kind: 'csrf' | 'link';
  readonly token: string;
}

interface SessionsOptions {
  readonly clusterSecret: Uint8Array;
  readonly credentials: CredentialStore;
  readonly state: GlobalState;
  readonly clock: () => number;
  /** At most `sessionLifetimeMs`, which is the default. */
  readonly lifetimeMs?: number | undefined;
}

/**
 * Begins, verifies and ends sessions of the console. They are signed with a key derived from the cluster secret, so every
 * gateway can verify them.
 *
 * A cookie alone proves nothing, not even for reading: browsers share cookies among all ports of a host, and the S3 port
 * serves pages of strangers. Each request also needs a token, which only the answer to the login contains.
 *
 * All methods throw BackendError ServiceUnavailable if the database doesn't answer.
 */
export class Sessions {
  readonly #options: SessionsOptions;
  readonly #key: Buffer;

  constructor(options: SessionsOptions) {
    this.#options = options;
    this.#key = createHmac('sha256', options.clusterSecret).update('s3d console sessions v1').digest();
  }

  /** Begins a session for a key whose secret the caller has verified, or for a person's new temporary credentials. */
  async begin(
    credential: Credential,
    keyless?: Keyless,
  ): Promise<Session & Record<'cookie' | 'csrf' | 'link', string>> {
    const { accessKeyId, secretAccessKey, temporary } = credential;
    const { epoch } = await this.#ended(keyless?.person ?? accessKeyId, true);
    const id = randomUUID();
    const expiresMs = this.#options.clock() + (this.#options.lifetimeMs ?? sessionLifetimeMs);
    const binding = this.#mac('binding', id, epoch, secretAccessKey);
    const claims: Claims = { id, accessKeyId, expiresMs, binding, keyless };
    const text = Buffer.from(JSON.stringify(claims)).toString('base64url');
    const cookie = [
      text,
      this.#mac('cookie', text),
      ...(temporary === undefined ? [] : [temporary.token]),
    ].join('.');
    return {
      id,
      expiresMs,
      credential,
      keyless,
      cookie,
      csrf: this.#mac('csrf', text),
      link: this.#mac('link', text),
    };
  }

  /**
   * Returns the session of a request, or undefined if it has no valid one. With `allowStale`, any replica may answer if
   * the database has no quorum: that is when operators need the cluster view most.
   */
  async verify(proof: SessionProof, { allowStale = false } = {}): Promise<Session | undefined> {
    const claims = this.#claimsOf(proof);
    if (claims === undefined || claims.expiresMs <= this.#options.clock()) return undefined;
    const { id, accessKeyId, expiresMs, binding, keyless, token } = claims;
    const [credential, { epoch, logouts }] = await Promise.all([
      this.#find(accessKeyId, token),
      this.#ended(keyless?.person ?? accessKeyId, allowStale),
    ]);
    if (credential === undefined || logouts.some((logout) => logout.id === id)) return undefined;
    const expected = this.#mac('binding', id, epoch, credential.secretAccessKey);
    return equalInConstantTime(binding, expected) ? { id, expiresMs, credential, keyless } : undefined;
  }

  /** Ends a session on all gateways. */
  async end({ id, expiresMs, credential, keyless }: Session): Promise<void> {
    const accessKeyId = keyless?.person ?? credential.accessKeyId;
    const { state, clock } = this.#options;
    await endSession(state, { id, expiresMs, accessKeyId, nowMs: clock() }).catch(rethrowForClient);
  }

  async #find(accessKeyId: string, token: string | undefined): Promise<Credential | undefined> {
    try {
      return await currentCredentials(this.#options.credentials).find(accessKeyId, token);
    } catch (error) {
      // The token has expired or was altered.
      if (error instanceof AuthError) return undefined;
      throw error;
    }
  }

  #claimsOf({
    cookies,
    kind,
    token,
  }: SessionProof): (Claims & { readonly token: string | undefined }) | undefined {
    for (const cookie of cookies) {
      const [text = '', mac = '', sessionToken] = cookie.split('.');
      if (!equalInConstantTime(mac, this.#mac('cookie', text))) continue;
      if (!equalInConstantTime(token, this.#mac(kind, text))) continue;
      const claims = parseJson(ownText(Buffer.from(text, 'base64url'))) as Claims;
      return { ...claims, token: sessionToken };
    }
    return undefined;
  }

  async #ended(accessKeyId: string, allowStale: boolean): Promise<EndedSessions> {
    const { state } = this.#options;
    if (!allowStale) return readEndedSessions(state, { accessKeyId }).catch(rethrowForClient);
    try {
      return await readEndedSessions(state, { accessKeyId, deadlineMs: readMs });
    } catch (error) {
      if (!(error instanceof UnavailableError)) throw error;
      return readEndedSessions(state, { accessKeyId, consistency: 'stale' }).catch(rethrowForClient);
    }
  }

  #mac(...fields: readonly string[]): string {
    return createHmac('sha256', this.#key).update(JSON.stringify(fields)).digest('base64url');
  }
}

function rethrowForClient(error: unknown): never {
  if (!(error instanceof UnavailableError || error instanceof UnknownOutcomeError)) throw error;
  throw new BackendError('ServiceUnavailable', 'the metadata database does not answer; try again');
}
