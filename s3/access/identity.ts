import type { Principal } from '../../auth/policy/principal.ts';
import type { Credential } from '../../auth/credentials.ts';

/** Returns whether the credential's user has full access to its account, like the root user in AWS. */
export function isRoot(credential: Credential): boolean {
  return (
    credential.admin ||
    credential.isOfAdmin === true ||
    credential.policy.some(
      ({ bucket, actions }) =>
        bucket === '*' && actions.some((action) => action === 's3:*' || action === '*'),
    )
  );
}

/**
 * Returns the caller as a principal for policies.
 * @param credential undefined for anonymous callers.
 */
export function principalOf(credential: Credential | undefined): Principal {
  if (credential === undefined) return { kind: 'anonymous' };
  return { kind: 'user', accountId: credential.accountId, userName: credential.displayName };
}

export function principalArn(credential: Credential): string {
  const name = isRoot(credential) ? 'root' : `user/${credential.displayName}`;
  return `arn:aws:iam::${credential.accountId}:${name}`;
}
