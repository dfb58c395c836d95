/**
 * The person and the session policies that a role session inherits. They are kept in the token's `context`, under names that no
 * condition key has, because gateways of release 0.10 refuse a token with a new field.
 */
import type { PersonName } from '../store/people.ts';
import type { RoleOrigin, TokenContent } from './tokens.ts';

const subjectEntry = '#subject';
const policiesEntry = '#policies';

type Context = TokenContent['context'];

/** Returns the person of a provider of the config with whom a session's chain began. */
export function personOf({
  source,
  context,
}: Pick<TokenContent, 'source' | 'context'>): PersonName | undefined {
  if (source.kind === 'external') return source;
  return source.kind === 'role' ? personOfRole(source.origin, context) : undefined;
}

/** Like `personOf`, for a session of a role. One that a provider's token has got directly has the token's subject. */
export function personOfRole(origin: RoleOrigin, context: Context): PersonName | undefined {
  const [subject] = context[subjectEntry] ?? context['jwt:sub'] ?? [];
  if (origin.kind !== 'configured' || subject === undefined) return undefined;
  return { accountId: origin.accountId, identity: { provider: origin.provider, subject } };
}

/** Returns the ARNs of the managed session policies of a session and of all that came before it. */
export function policyArnsOf({ limits, context }: Pick<TokenContent, 'limits' | 'context'>): string[] {
  return [...new Set([...(context[policiesEntry] ?? []), ...limits.flatMap(({ arns }) => arns)])];
}

/** Returns the entries that make the session of a role end with the session that assumes it. */
export function inheritedContext(caller: Pick<TokenContent, 'source' | 'limits' | 'context'>): Context {
  const person = personOf(caller);
  const arns = policyArnsOf(caller);
  return {
    ...(person && { [subjectEntry]: [person.identity.subject] }),
    ...(arns.length > 0 && { [policiesEntry]: arns }),
  };
}
