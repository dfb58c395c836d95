import type { Credential, PolicyGrant } from '../credentials.ts';
import { StepBudget } from '../step_budget.ts';
import { matchesTokens, wildcardTokens } from '../wildcard.ts';

/** Steps for one pattern. Names of buckets and actions are short, so no real pattern needs as many. */
const maxSteps = 1_000_000;

/** Returns whether the whole text matches a pattern. `*` matches any characters, `?` matches one character. */
export function matchesWildcard(pattern: string, text: string): boolean {
  return pattern === '*' || wildcardMatcher(pattern)(text);
}

/** Like `matchesWildcard`, for comparing one pattern with many texts. */
export function wildcardMatcher(pattern: string): (text: string) => boolean {
  const tokens = wildcardTokens(pattern, { wildcards: true });
  return (text) => matchesTokens(tokens, text, new StepBudget(maxSteps));
}

/** Returns true only if `pattern` matches every text that `other` matches. In rare cases it misses that this is so. */
export function coversPattern(pattern: string, other: string): boolean {
  if (pattern === other) return true;
  if (!/[*?]/.test(pattern)) return false;
  // A `?` would match the character `*`, but not all that it stands for.
  return !(pattern.includes('?') && other.includes('*')) && matchesWildcard(pattern, other);
}

/**
 * Returns whether a credential's own policy grants an action. Such a policy has only grants; everything else is
 * refused.
 *
 * @param action such as `s3:GetObject`. Case is ignored, as in IAM.
 * @param bucket name of the bucket, or empty for actions without a bucket, such as `s3:ListAllMyBuckets`. An empty name
 *   matches only the pattern `*`.
 */
export function isGranted(policy: readonly PolicyGrant[], action: string, bucket: string): boolean {
  const wanted = action.toLowerCase();
  return policy.some(
    (grant) =>
      matchesWildcard(grant.bucket, bucket) &&
      grant.actions.some((pattern) => matchesWildcard(pattern.toLowerCase(), wanted)),
  );
}

/** Returns whether the policy of a service-account key forbids an action, whatever its user may do. */
export function isBeyondKey(credential: Credential | undefined, action: string, bucket: string): boolean {
  return (credential?.limits ?? []).some(
    ({ policies }) =>
      !policies.some(({ rights }) => typeof rights !== 'string' && isGranted(rights, action, bucket)),
  );
}
