import type { Limit } from '../credentials.ts';
import { describePlace, type StatementPlace } from './places.ts';

/** The part of a policy, or the rule, that decides a request. */
export interface Decider {
  /** `limit`: a limit of the caller leaves the request out. `rule`: anything that is no policy, such as an ACL. */
  readonly kind: 'statement' | 'grant' | 'limit' | 'rule';
  /** The `source` of the policy, or a few words about the rule. */
  readonly source: string;
  readonly statement?: StatementPlace | undefined;
  /** Present if the policy belongs to a limit. */
  readonly limit?: Limit['kind'] | undefined;
}

export interface AccessAnswer {
  readonly decision: 'allowed' | 'explicitDeny' | 'implicitDeny';
  /** Undefined if the request is refused only because nothing allows it. */
  readonly by: Decider | undefined;
}

export function allowedBy(by: Decider): AccessAnswer {
  return { decision: 'allowed', by };
}

export function deniedBy(by: Decider): AccessAnswer {
  return { decision: 'explicitDeny', by };
}

export function refusedBy(by: Decider | undefined): AccessAnswer {
  return { decision: 'implicitDeny', by };
}

const limitNames = {
  key: 'limit of the key',
  boundary: 'permissions boundary',
  session: 'session policy',
} as const;

/** Returns the reason for an answer in words. It names policies, so it is for those who may read them. */
export function describeAnswer({ decision, by }: AccessAnswer): string {
  if (by === undefined) return 'no policy allows it';
  if (by.kind === 'limit') return `the ${limitNames[by.limit ?? 'key']} doesn't allow it (${by.source})`;
  if (decision === 'implicitDeny') return by.source;
  const where = by.statement === undefined ? by.source : `${describePlace(by.statement)} of ${by.source}`;
  return `${decision === 'allowed' ? 'allowed' : 'denied'} by ${where}`;
}
