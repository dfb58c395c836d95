/** Names that policies may use. An unknown name is refused, because a `Deny` that depends on it would have no effect. */
import { actionAdvice } from '../actions.ts';
import { awsActions, pseudoActions } from './aws_actions.ts';
import { namedKey } from './condition_keys.ts';
import { wildcardMatcher } from './grants.ts';
import { isOnlyTheirs } from './minio/actions.ts';

const ownServices = ['s3', 'iam', 'sts'];
const ownKeyServices = [...ownServices, 'aws', 'jwt', 'ldap'];
/** Services of AWS whose names look like a typing error in one of ours. */
const similarServices: ReadonlySet<string> = new Set([
  'aps',
  'oam',
  'ram',
  'ses',
  'sms',
  'sns',
  'sqs',
  'ts',
  'wam',
]);

/** Returns whether a bucket policy may use a condition key, given in lower case. */
export function isBucketKey(key: string): boolean {
  return (namedKey(key) !== undefined && !/^(?:iam|sts|saml):/.test(key)) || isProviderKey(key);
}

/** Returns whether a key is a claim of an OIDC provider, such as `login.example.com/realm:sub` or `idp:8080:aud`. */
function isProviderKey(key: string): boolean {
  const [host = '', next = ''] = key.split(':');
  if (next === '' || ownKeyServices.includes(host)) return false;
  return /[./]/.test(host) || (/^\d/.test(next) && key.lastIndexOf(':') > host.length);
}

/** Returns whether an identity, session or trust policy may use a condition key, given in lower case. */
export function isIdentityKey(key: string): boolean {
  return namedKey(key) !== undefined || isProviderKey(key) || isOfOtherService(key, ownKeyServices);
}

function isOfOtherService(name: string, own: readonly string[]): boolean {
  const service = /^([a-z0-9-]+):./.exec(name)?.[1];
  if (service === undefined) return false;
  return similarServices.has(service) || !own.some((ours) => isWithinOneSlip(service, ours));
}

/** Returns whether two words differ by at most one wrong, missing or added letter, or by two swapped ones. */
export function isWithinOneSlip(one: string, other: string): boolean {
  let [a, b] = [one, other];
  while (a !== '' && a[0] === b[0]) [a, b] = [a.slice(1), b.slice(1)];
  while (a !== '' && a.at(-1) === b.at(-1)) [a, b] = [a.slice(0, -1), b.slice(0, -1)];
  return (a.length <= 1 && b.length <= 1) || (b.length === 2 && a === b.charAt(1) + b.charAt(0));
}

const lowerActions: ReadonlySet<string> = new Set(awsActions.map((name) => name.toLowerCase()));
const lowerPseudoActions: ReadonlySet<string> = new Set(pseudoActions.map((name) => name.toLowerCase()));

/**
 * Checks an action of an identity, session or trust policy. It may contain wildcards, or belong to another service.
 * @param use.isGranting whether it stands in `Action` of an `Allow`, where a name without effect gives nobody access.
 * @returns what is wrong, or undefined
 */
export function actionMistake(pattern: string, use: { readonly isGranting: boolean }): string | undefined {
  const lower = pattern.toLowerCase();
  if (lowerActions.has(lower) || (use.isGranting && lowerPseudoActions.has(lower))) return undefined;
  if (isOnlyTheirs(lower) || isOfOtherService(lower, ownServices)) return undefined;
  if (/[*?]/.test(lower) && [...lowerActions].some(wildcardMatcher(lower))) return undefined;
  return `'${pattern.slice(0, 64)}' is not an action of S3, IAM or STS${actionAdvice(pattern, awsActions)}`;
}

/**
 * Checks a resource of an identity or session policy.
 * @returns what is wrong, or undefined
 */
export function resourceMistake(pattern: string): string | undefined {
  if (pattern === '*') return undefined;
  const [arn, partition = '', service = '', ...rest] = pattern.split(':');
  const shown = `'${pattern.slice(0, 128)}'`;
  const isWhole = rest.length >= 3 || (rest.length === 0 ? service : rest.at(-1)) === '*';
  if (arn !== 'arn' || !isWhole) return `${shown} is not '*' or an ARN such as 'arn:aws:s3:::bucket/*'`;
  if (ownServices.includes(service) && !wildcardMatcher(partition)('aws')) {
    return `${shown} must begin with 'arn:aws:'`;
  }
  return undefined;
}
