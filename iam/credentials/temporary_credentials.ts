import { sessionId } from '../../auth/policy/minio/documents.ts';
import type { Credential, NamedPolicy } from '../../auth/credentials.ts';
import { AuthError } from '../../auth/errors.ts';
import { BoundedCache } from '../../base/bounded_cache.ts';
import { limited, principalTags, type CredentialRights } from './rights.ts';
import { Sources, type SourcesOptions, type Standing } from './sources.ts';
import type { Session, TokenContent, TokenSource } from './tokens.ts';

const cacheBytes = 32 * 1024 ** 2;
/** Approximate memory of an opened token beside its texts, with its credential and signing key. */
const overheadBytes = 2048;

/** As in AWS. Otherwise the token of a user who may manage its own keys could make one that never ends. */
const withoutIam: NamedPolicy = {
  source: "the rule that a key's temporary credentials can't call IAM",
  rights: JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Deny', Action: 'iam:*', Resource: '*' }],
  }),
};

interface Opened {
  readonly session: Session;
  readonly sizeBytes: number;
  /** The credential stays the same object while its standing does, because caches of signing keys find it by that. */
  last?: { readonly standing: Standing; readonly credential: Credential };
}

/** Turns tokens into credentials. A token is decrypted once; one that doesn't open costs no read and isn't cached. */
export class TemporaryCredentials {
  readonly #options: SourcesOptions & { readonly clock: () => number };
  readonly #sources: Sources;
  readonly #opened = new BoundedCache<Opened>(cacheBytes, ({ sizeBytes }) => sizeBytes);

  constructor(options: SourcesOptions & { readonly clock: () => number }) {
    this.#options = options;
    this.#sources = new Sources(options);
  }

  /**
   * Returns undefined if the token's source is gone.
   * @throws AuthError InvalidToken, ExpiredToken
   */
  async find(
    { accessKeyId, token }: Pick<Session, 'accessKeyId' | 'token'>,
    freshness: 'cached' | 'current',
  ): Promise<Credential | undefined> {
    const known = this.#opened.get(accessKeyId);
    const session =
      known?.session.token === token ? known.session : this.#options.tokens.open(accessKeyId, token);
    const { content } = session;
    if (content.expiresMs <= this.#options.clock())
      throw new AuthError('ExpiredToken', 'The provided token has expired.');
    const standing = await this.#sources.standingOf(content, freshness);
    if (standing === undefined) return undefined;
    if (freshness === 'current') return credentialOf(session, standing);
    const opened = session === known?.session ? known : this.#keep(session);
    if (opened.last === undefined || !isSame(opened.last.standing, standing)) {
      opened.last = { standing, credential: credentialOf(session, standing) };
    }
    return opened.last.credential;
  }

  forget(): void {
    this.#sources.forget();
  }

  #keep(session: Session): Opened {
    const sizeBytes = overheadBytes + session.token.length + 2 * JSON.stringify(session.content).length;
    const opened = { session, sizeBytes };
    this.#opened.set(session.accessKeyId, opened);
    return opened;
  }
}

function isSame(a: Standing, b: Standing): boolean {
  return (
    a.rights === b.rights && a.policies.entries().every(([arn, policy]) => b.policies.get(arn) === policy)
  );
}

function credentialOf(session: Session, standing: Standing): Credential {
  const { accessKeyId, secretAccessKey, token, content } = session;
  const { source, issuedMs, expiresMs } = content;
  let rights = sessionRights(standing.rights, content);
  for (const { kind, policy, arns } of content.limits) {
    // Nobody can list sessions before a change of the dialect, so they must not gain by it.
    const inline =
      policy === undefined
        ? []
        : [{ source: 'the session policy', rights: policy, keepsAwsMeaning: !policy.includes(sessionId) }];
    const managed = arns.flatMap((arn) => standing.policies.get(arn) ?? []);
    rights = limited(rights, { kind, policies: [...inline, ...managed] });
  }
  const temporary = {
    token,
    issuedMs,
    origin: originOf(source),
    isLogin: source.kind === 'password' && content.limits.length === 0,
  };
  return Object.freeze({ ...rights, accessKeyId, secretAccessKey, expiresMs, temporary });
}

function sessionRights(rights: CredentialRights, { source, tags, context }: TokenContent): CredentialRights {
  const { principal = { kind: 'user', path: '/' } } = rights;
  const common = {
    ...rights,
    context: { ...rights.context, ...context, ...principalTags(tags) },
  };
  if (source.kind === 'role' && principal.kind === 'role') {
    return { ...common, principal: { ...principal, sessionName: source.sessionName } };
  }
  // `aws:userid` must not become the temporary key's ID, or a token would escape a Deny that names its key.
  const ofUser = (id: string): Partial<CredentialRights> =>
    principal.kind === 'user' ? { principal: { id, ...principal } } : {};
  if (source.kind === 'password') return { ...common, ...ofUser(source.user.id) };
  if (source.kind !== 'key') return common;
  return {
    ...common,
    ...ofUser(source.accessKeyId),
    admin: false,
    isOfAdmin: rights.admin || rights.isOfAdmin === true,
    policies: [...(rights.policies ?? []), withoutIam],
  };
}

function originOf(source: TokenSource): string {
  switch (source.kind) {
    case 'key':
      return source.accessKeyId;
    case 'password':
      return source.user.id;
    case 'external':
      return `${source.identity.provider}:${source.identity.subject}`;
    case 'role':
      return source.role.id;
  }
}
