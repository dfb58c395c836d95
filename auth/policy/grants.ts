import type { PolicyGrant } from '../credentials.ts';
import { StepBudget } from '../step_budget.ts';
import { matchesTokens, wildcardTokens } from '../wildcard.ts';

/** Steps for one pattern. Names of buckets and actions are short, so no real pattern needs as many. */
const maxSteps = 1_000_000;

/** Returns whether the whole text matches a pattern. `*` matches any characters, `?` matches one character. */
export function matchesWildcard(pattern: string, text: string): boolean {
  // Each request compares its key's grants, and nearly all of them are a name or a prefix.
  const first = pattern.search(/[*?]/);
  if (first < 0) return pattern === text;
  if (first === pattern.length - 1 && pattern.endsWith('*')) return text.startsWith(pattern.slice(0, -1));
  return wildcardMatcher(pattern)(text);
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
 * Returns whether one of the grants covers an action. Grants cover only actions of S3, even with the pattern `*`.
 *
 * @param action such as `s3:GetObject`. Case is ignored, as in IAM.
 * @param bucket name of the bucket, or empty for actions without a bucket, such as `s3:ListAllMyBuckets`. An empty name
 *   matches only the pattern `*`.
 */
export function isGranted(policy: readonly PolicyGrant[], action: string, bucket: string): boolean {
  const wanted = action.toLowerCase();
  return (
    wanted.startsWith('s3:') &&
    policy.some(
      (grant) =>
        matchesWildcard(grant.bucket, bucket) &&
        grant.actions.some((pattern) => matchesWildcard(pattern.toLowerCase(), wanted)),
    )
  );
}
