/** Finds the actions of an IAM document that no request can have together with the resources of their statement. */
import { knownActions, knownObjectActions } from '../actions.ts';
import { awsActions } from './aws_actions.ts';
import type { Statement } from './document.ts';
import { wildcardMatcher } from './grants.ts';
import { s3Arn, splitS3Arn } from './own_rights.ts';
import { replaceVariables } from './pattern.ts';

const lowerActions = awsActions.map((name) => name.toLowerCase());

/**
 * Returns a sentence with the fix for each such action. It judges only actions on buckets and objects with resources of
 * S3, and takes a variable for any text.
 */
export function idleActionsOf({ namedActions, resourcePatterns, notResources }: Statement): string[] {
  const widest = resourcePatterns.map((pattern) => replaceVariables(pattern, () => '*'));
  if (notResources || !widest.every((pattern) => pattern.startsWith(s3Arn('')))) return [];
  const hasObjects = widest.some((pattern) => /[*?]|\/./s.test(pattern));
  const hasBuckets = widest.some((pattern) => !pattern.includes('/'));
  if (hasObjects && hasBuckets) return [];
  const { bucket } = splitS3Arn(widest[0] ?? '');
  const arn = s3Arn(/^[\w.-]{1,255}$/.test(bucket) ? bucket : 'BUCKET');
  const isIdle = (action: string): boolean =>
    knownActions.has(action) && !(knownObjectActions.has(action) ? hasObjects : hasBuckets);
  return namedActions.flatMap((pattern) => {
    const lower = pattern.toLowerCase();
    const actions = /[*?]/.test(lower) ? lowerActions.filter(wildcardMatcher(lower)) : [lower];
    if (!lower.startsWith('s3:') || !actions.every(isIdle)) return [];
    const [kind, fix] = knownObjectActions.has(actions[0] ?? '') ? ['objects', `${arn}/*`] : ['buckets', arn];
    return `${pattern.slice(0, 64)} is for ${kind}, so add the resource '${fix}'`;
  });
}
