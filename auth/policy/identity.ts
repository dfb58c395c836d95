/** How policies see a credential: as a principal, and as values of condition keys. */
import type { Credential } from '../credentials.ts';
import type { ConditionValues } from './conditions.ts';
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
  const { accountId, principal } = credential;
  if (principal?.kind === 'external') return { kind: 'external', accountId, arn: principalArn(credential) };
  if (principal?.kind === 'role') {
    return { kind: 'session', accountId, roleName: principal.name, sessionName: principal.sessionName };
  }
  return { kind: 'user', accountId, userName: credential.displayName };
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

const principalTypes = { user: 'User', role: 'AssumedRole', external: 'FederatedUser' } as const;

/** A credential's `context` can't replace these keys. */
const callerKeys = new Map<string, (credential: Credential) => string | undefined>([
  [
    'aws:principalarn',
    (credential) => {
      const { accountId, principal } = credential;
      // As in AWS, all sessions of a role have the ARN of the role here.
      if (principal?.kind !== 'role') return principalArn(credential);
      return `arn:aws:iam::${accountId}:role${principal.path}${principal.name}`;
    },
  ],
  ['aws:principalaccount', ({ accountId }) => accountId],
  [
    'aws:principaltype',
    (credential) => (isRoot(credential) ? 'Account' : principalTypes[credential.principal?.kind ?? 'user']),
  ],
  ['aws:userid', principalId],
  // Only users have it. Otherwise a person who is called `ann` at a provider would get the folder of the user `ann`.
  [
    'aws:username',
    ({ principal, displayName }) => ((principal?.kind ?? 'user') === 'user' ? displayName : undefined),
  ],
  [
    'aws:tokenissuetime',
    ({ temporary }) => (temporary === undefined ? undefined : new Date(temporary.issuedMs).toISOString()),
  ],
  ['aws:multifactorauthpresent', ({ temporary }) => (temporary === undefined ? undefined : 'false')],
]);

/**
 * Returns the values of the condition keys that depend on the caller alone.
 * @param credential undefined for anonymous callers.
 */
export function credentialValues(credential: Credential | undefined): ConditionValues {
  return (key) => {
    if (credential === undefined) return key === 'aws:principaltype' ? ['Anonymous'] : undefined;
    const read = callerKeys.get(key);
    if (read === undefined) {
      const { context } = credential;
      return context !== undefined && Object.hasOwn(context, key) ? context[key] : undefined;
    }
    const value = read(credential);
    return value === undefined ? undefined : [value];
  };
}
