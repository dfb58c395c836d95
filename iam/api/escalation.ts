/** Refusals that no policy overrides, because AWS's policies can't describe these parts of s3d. */
import type { Credential } from '../../auth/credentials.ts';
import { QueryError } from '../query/errors.ts';
import { awsPolicies } from '../store/aws_policies.ts';
import { isSameName } from '../store/checks.ts';
import type { User } from '../store/entities.ts';

/** A user that holds the keys of a provider's person has its rights from the provider, and its keys must expire. */
const actionsOnExternal: ReadonlySet<string> = new Set(['DeleteAccessKey', 'UpdateAccessKey', 'DeleteUser']);

/** Refuses to change a user that the caller may not change. An administrator rules all accounts, and `iam:*` only one. */
export function refuseProtectedUser(
  credential: Credential,
  { user, action }: { readonly user: User; readonly action: string },
): void {
  if ((user.admin || user.external?.admin === true) && !credential.admin) {
    throw new QueryError('AccessDenied', `Only an administrator may change the administrator ${user.name}.`);
  }
  if (user.external !== undefined && !actionsOnExternal.has(action)) {
    throw new QueryError(
      'AccessDenied',
      `The user ${user.name} belongs to the provider ${user.external.provider}. You can only disable, enable and delete its keys, and delete it.`,
    );
  }
}

/**
 * Refuses a credential that has fewer rights than its user, or ends sooner, another way to act as that user. The session
 * of a login counts as its password, and an administrator's key can make any key with `s3d admin` anyway.
 */
export function refuseWidening(credential: Credential, user: User): void {
  const { limits = [], expiresMs, temporary, admin } = credential;
  if (!isOwnUser(credential, user) || admin) return;
  const ends = temporary === undefined ? expiresMs !== undefined : temporary.isLogin !== true;
  if (!ends && limits.every(({ kind }) => kind === 'boundary')) return;
  throw new QueryError(
    'AccessDenied',
    "A token, or a key with a policy or an expiry, can't give its own user a key, a password or another name.",
  );
}

export function isOwnUser(
  { accessKeyId, displayName, principal, temporary }: Credential,
  user: User,
): boolean {
  if (temporary === undefined) return user.keys.some((key) => key.accessKeyId === accessKeyId);
  if (principal?.kind === 'external')
    return principal.provider === user.external?.provider && principal.subject === user.external.subject;
  return principal?.kind !== 'role' && displayName === user.name;
}

/**
 * Refuses a new policy the name of one of AWS's. The config and declarations name policies without an ARN, and the
 * account's own comes first, so its author would replace the rights of all who have AWS's by name.
 */
export function refuseAwsName(credential: Credential, name: string): void {
  if (credential.admin || !awsPolicies.some((policy) => isSameName(policy.name, name))) return;
  throw new QueryError('AccessDenied', "Only an administrator may give a policy the name of one of AWS's.");
}
