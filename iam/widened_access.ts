/** Says in which ways a change gives more access, one line for each. */
import type { PolicyGrant } from '../auth/credentials.ts';
import { coversPattern } from '../auth/policy/grants.ts';
import type { KeyTerms } from './key_rows.ts';
import type { UserRow } from './user_rows.ts';

interface KeyLimits {
  readonly disabled: boolean;
  readonly terms: KeyTerms | undefined;
}

export function widenedForUser(before: UserRow, after: UserRow): string[] {
  const lines = [];
  if (after.admin && !before.admin) lines.push('becomes an administrator');
  if (after.accountId !== before.accountId)
    lines.push(`moves from account '${before.accountId}' to '${after.accountId}'`);
  lines.push(...gains(before.policy, after.policy));
  for (const { accessKeyId } of after.keys) {
    if (!before.keys.some((key) => key.accessKeyId === accessKeyId))
      lines.push(`gets the new key '${accessKeyId}'`);
  }
  return lines.map((line) => `user '${after.name}' ${line}`);
}

export function widenedForKey(
  before: KeyLimits,
  after: KeyLimits & { readonly accessKeyId: string },
  user: Pick<UserRow, 'name' | 'admin'>,
): string[] {
  const { expiresMs = Infinity, policy } = after.terms ?? {};
  const lines = [];
  if (before.disabled && !after.disabled) lines.push('is enabled');
  if (expiresMs > (before.terms?.expiresMs ?? Infinity)) {
    lines.push(
      expiresMs === Infinity ? 'no longer expires' : `expires later, at ${new Date(expiresMs).toISOString()}`,
    );
  }
  if (before.terms?.policy !== undefined) {
    const whole = `all rights of ${user.admin ? 'the administrator' : 'user'} '${user.name}'`;
    if (policy === undefined) lines.push(`loses its policy and gets ${whole}`);
    else lines.push(...gains(before.terms.policy, policy));
  }
  return lines.map((line) => `key '${after.accessKeyId}' ${line}`);
}

/** Names each action that no single earlier grant includes. So it may name too much, but never too little. */
function gains(before: readonly PolicyGrant[], after: readonly PolicyGrant[]): string[] {
  const unchanged = new Set(before.map((grant) => JSON.stringify(grant)));
  return after.flatMap((grant) => {
    if (unchanged.has(JSON.stringify(grant))) return [];
    const earlier = before.filter(({ bucket }) => coversPattern(bucket, grant.bucket));
    const held = new Set(earlier.flatMap(({ actions }) => actions.map(comparable)));
    const gained = grant.actions.filter(
      (action) => !held.values().some((pattern) => coversPattern(pattern, comparable(action))),
    );
    return gained.length === 0 ? [] : [`gains ${gained.join(', ')} on '${grant.bucket}'`];
  });
}

function comparable(action: string): string {
  return action === '*' ? 's3:*' : action.toLowerCase();
}
