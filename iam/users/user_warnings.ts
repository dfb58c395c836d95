/** Warnings about users that are valid, but probably not what was meant. Each names the fix. */
import type { PolicyGrant, Rights } from '../../auth/credentials.ts';
import { canMatchBucket } from '../../auth/policy/idle_resources.ts';
import { documentWarnings, type SignInFacts } from '../../auth/policy/warnings.ts';
import { nearest } from '../../base/text/nearest.ts';

/** Account and email address of a user, from the config file or the database. */
export interface AccountMember {
  readonly accountId: string;
  readonly email?: string | null | undefined;
}

interface CheckedUser extends AccountMember {
  readonly name: string;
  readonly policy: readonly PolicyGrant[];
}

/** Actions that are checked without a bucket, in lower case. */
const accountActions: ReadonlySet<string> = new Set([
  's3:listallmybuckets',
  's3:getaccountpublicaccessblock',
  's3:putaccountpublicaccessblock',
]);
/** Number of accounts among which a similar one is searched. */
const maxCompared = 100;

/** Returns a warning for each grant that can never match a request. */
export function grantWarnings(policy: readonly PolicyGrant[]): string[] {
  return policy.flatMap(({ bucket, actions }) => {
    if (!canMatchBucket(bucket)) return [`'${bucket}' matches no bucket; ${fixOf(bucket)}`];
    if (/^\*+$/.test(bucket)) return [];
    return actions
      .filter((action) => accountActions.has(action.toLowerCase()))
      .map((action) => `${action} has no effect on '${bucket}'; it needs a grant on '*'`);
  });
}

/** Returns the warnings about grants, or about a document that the directory has accepted. */
export function rightsWarnings(rights: Rights, signIn?: SignInFacts): string[] {
  return typeof rights === 'string'
    ? documentWarnings(rights, { kind: 'identity', signIn })
    : grantWarnings(rights);
}

/**
 * Yields the warnings about users that are about to be stored.
 * @param members the users that exist, those of the config file first
 */
export function* userWarnings(
  users: readonly CheckedUser[],
  members: readonly AccountMember[],
): Generator<string> {
  const accounts = new Set(members.map(({ accountId }) => accountId));
  const compared = [...accounts].slice(0, maxCompared);
  const accountOfEmail = new Map(
    [...members, ...users].reverse().map(({ email, accountId }) => [email?.toLowerCase(), accountId]),
  );
  for (const { name, accountId, email, policy } of users) {
    for (const warning of grantWarnings(policy)) yield `policy of user '${name}': ${warning}`;
    if (!accounts.has(accountId) && compared.length > 0) {
      accounts.add(accountId);
      yield `user '${name}': nobody else has account '${accountId}' yet, so ${sharingAdvice(accountId, compared)}`;
    }
    const first = typeof email === 'string' ? accountOfEmail.get(email.toLowerCase()) : undefined;
    if (first !== undefined && first !== accountId) {
      yield (
        `user '${name}': account '${first}' has the address '${email}' too, so an ACL that names it may ` +
        'grant access to the wrong account; use another address'
      );
    }
  }
}

/** Says what follows from an account of one's own, and names the one of `others` that may have been meant. */
export function sharingAdvice(accountId: string, others: readonly string[]): string {
  const meant = similarAccount(accountId, others) ?? others[0];
  return `it doesn't share the buckets of other users; if it should, give it their account, such as '${meant}'`;
}

/** Returns the account of which an ID looks like a mistyped or incomplete copy. Short IDs are all alike, and don't count. */
export function similarAccount(accountId: string, others: readonly string[]): string | undefined {
  if (accountId.length < 4) return undefined;
  return others.find((other) => other.startsWith(accountId)) ?? nearest(accountId, others);
}

function fixOf(pattern: string): string {
  const plain = pattern.trim().toLowerCase();
  const [bucket = '', ...folders] = plain.replace(/^(?:arn:aws:s3:::|s3:\/\/|\/)/, '').split('/');
  if (!canMatchBucket(bucket))
    return 'a grant names one bucket, by 3 to 63 lower-case letters, digits, dots and hyphens, or with * and ?';
  if (['', '*'].includes(folders.join('/'))) return `write '${bucket}'`;
  return `a grant is for whole buckets: '${bucket}' would grant all of it, and only an IAM document or a bucket policy can grant a prefix`;
}
