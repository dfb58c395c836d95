import type { Credential } from '../../auth/credentials.ts';
import type { Logger } from '../../base/logger.ts';
import { personOf } from '../credentials/ancestry.ts';
import type {
  KeySource,
  PasswordSource,
  Session,
  SessionLimit,
  TokenContent,
  TokenSealer,
} from '../credentials/tokens.ts';
import { QueryError } from '../query/errors.ts';
import type { Actor } from '../store/directory.ts';
import type { User } from '../store/entities.ts';
import { holderName } from '../store/people.ts';

/**
 * Gives a token that a login by password asks for the rights of a key's token: it can't call IAM, and is no administrator.
 * As a session policy, it also binds at gateways of earlier releases.
 */
export const belowLogin: SessionLimit = {
  kind: 'key',
  arns: [],
  policy: JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      { Effect: 'Allow', Action: '*', Resource: '*' },
      { Sid: 'TokensCannotCallIam', Effect: 'Deny', Action: 'iam:*', Resource: '*' },
    ],
  }),
};

/** The part of a token that says which rights it has. */
export type SessionTerms = Pick<TokenContent, 'source' | 'limits' | 'tags' | 'context'>;

export interface SessionRequest extends Pick<SessionTerms, 'source'>, Partial<Omit<SessionTerms, 'source'>> {
  readonly durationS: number;
  /** Shortens the session, so that it doesn't outlive the credential that asks for it. */
  readonly notAfterMs?: number | undefined;
  /** The value of `aws:TokenIssueTime`. Default: now. */
  readonly issuedMs?: number | undefined;
  readonly actor: Actor;
  /** Further fields for the audit log. */
  readonly notes?: Readonly<Record<string, unknown>>;
}

interface SessionsOptions {
  readonly tokens: TokenSealer;
  /** Shortens the sessions of all `AssumeRole` actions. */
  readonly maxAssumedMs?: number | undefined;
  readonly clock: () => number;
  readonly logger: Pick<Logger, 'info'>;
}

/** Issues temporary credentials. Its callers have checked that the source may get them. */
export class Sessions {
  readonly #options: SessionsOptions;

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  /**
   * Issues a session, and writes it to the audit log.
   * @throws TokenTooLargeError, QueryError ExpiredToken
   */
  issue(request: SessionRequest): Session {
    const { tokens, clock, logger, maxAssumedMs = Infinity } = this.#options;
    const { source, limits = [], tags = [], context = {}, notAfterMs = Infinity } = request;
    const nowMs = Math.floor(clock());
    const { issuedMs = nowMs } = request;
    const isAssumed = request.actor.action.startsWith('AssumeRole');
    const durationMs = Math.min(request.durationS * 1000, isAssumed ? maxAssumedMs : Infinity);
    // Clients are told the expiry in whole seconds.
    const expiresMs = Math.floor(Math.min(nowMs + durationMs, notAfterMs) / 1000) * 1000;
    if (expiresMs <= nowMs) throw new QueryError('ExpiredToken', "The caller's credentials have expired.");
    const session = tokens.seal({ source, issuedMs, expiresMs, limits, tags, context });
    const person = personOf(session.content);
    logger.info(
      {
        audit: 'session',
        ...request.actor,
        issuedKeyId: session.accessKeyId,
        expires: new Date(expiresMs).toISOString(),
        hasSessionPolicy: limits.some(({ policy }) => policy !== belowLogin.policy),
        ...(source.kind === 'external' && { person: source.identity.displayName }),
        ...(person && { user: `${person.accountId}:${holderName(person).name}` }),
        ...request.notes,
      },
      'temporary credentials issued',
    );
    return session;
  }

  /** Returns the terms for a session with the same rights as a credential, which may be temporary itself. */
  termsOf(credential: Credential): SessionTerms {
    const { accessKeyId, temporary } = credential;
    if (temporary === undefined)
      return { source: this.keySource(credential), limits: [], tags: [], context: {} };
    const { source, limits, tags, context } = this.#options.tokens.open(accessKeyId, temporary.token).content;
    return { source, limits, tags, context };
  }

  keySource(credential: Credential): KeySource {
    return this.#options.tokens.keySource(credential);
  }

  /** Returns the source for a login by the user's present password. The session ends when the password changes. */
  passwordSource(user: User): PasswordSource {
    return this.#options.tokens.passwordSource(user);
  }
}
