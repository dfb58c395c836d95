/** How policies see a credential as a principal. */
import type { Credential } from '../credentials.ts';
import type { Principal } from './principal.ts';

/**
 * Returns whether policies see the credential's user as the root of its account: it is an administrator, or has a grant
 * of `s3:*` on `*`. This allows nothing by itself. Roles and people of a provider are never the root.
 */
export function isRoot(credential: Credential): boolean {
  if ((credential.principal?.kind ?? 'user') !== 'user') return false;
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
  const { accountId, principal, foreignNames } = credential;
  if (principal?.kind === 'external')
    return { kind: 'external', accountId, arn: principalArn(credential), foreignNames };
  if (principal?.kind === 'role') {
    return { kind: 'session', accountId, roleName: principal.name, sessionName: principal.sessionName };
  }
  return { kind: 'user', accountId, userName: credential.displayName, foreignNames };
}

/** Returns the ARN of the caller, as GetCallerIdentity and logs show it. */
export function principalArn(credential: Credential): string {
  const { accountId, principal } = credential;
  if (principal?.kind === 'role') {
    return `arn:aws:sts::${accountId}:assumed-role/${principal.name}/${principal.sessionName}`;
  }
  if (principal?.kind === 'external') {
    return `arn:aws:sts::${accountId}:federated-user/${principal.provider}/${principal.subject}`;
  }
  const name = isRoot(credential) ? 'root' : `user${principal?.path ?? '/'}${credential.displayName}`;
  return `arn:aws:iam::${accountId}:${name}`;
}

/** Returns the value of `aws:userid`, which is also the `UserId` of GetCallerIdentity. */
export function principalId({ principal, accessKeyId }: Credential): string {
  if (principal?.kind === 'role') return `${principal.id}:${principal.sessionName}`;
  if (principal?.kind === 'external') return `${principal.provider}:${principal.subject}`;
  return principal?.id ?? accessKeyId;
}

/** Returns the fields that tell who acts. The ID of temporary credentials alone would tell nobody. */
export function auditedAs(credential: Credential): {
  readonly accessKeyId: string;
  readonly principal?: string;
} {
  const { accessKeyId, temporary } = credential;
  return temporary === undefined ? { accessKeyId } : { accessKeyId, principal: principalArn(credential) };
}
