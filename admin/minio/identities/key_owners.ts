/**
 * The owners of service accounts. MinIO's root user can have some, but a key of the config has no user here. So a user
 * with the key's ID as its name holds them, as after an import.
 */
import type { Credential } from '../../../auth/credentials.ts';
import { isOwnUser } from '../../../iam/api/escalation.ts';
import { ownUser } from '../../../iam/credentials/rights.ts';
import { builtInPolicies, keepPolicy } from '../../../auth/policy/minio/documents.ts';
import { problemOf } from '../../../iam/minio/plan.ts';
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import { isOfConfigKey, ofConfigKeyPolicyName, type User } from '../../../iam/store/entities.ts';
import { isGrantedThroughout } from '../../../auth/policy/reach.ts';
import { invalidArgument, type MinioCall } from '../call.ts';
import { accessDenied } from '../rights.ts';
import { noSuch, type Scope } from './entities.ts';

export interface Owner {
  /** Its name in MinIO's API. */
  readonly name: string;
  /** Undefined for a key of the config that has no service accounts yet. */
  readonly user: User | undefined;
}

/** Returns the ID of the key of the config whose service accounts a user holds. */
export function configKeyOf(call: MinioCall, user: User): string | undefined {
  if (!isOfConfigKey(user)) return undefined;
  return configKeys(call).find(({ accessKeyId }) => accessKeyId === user.name)?.accessKeyId;
}

/** Refuses to treat a key of the config as a user. A change would seem to bind that key, and bind only its service accounts. */
export function refuseConfigKey(call: MinioCall, user: User): void {
  if (configKeyOf(call, user) !== undefined)
    throw invalidArgument("This is an administrator's key in the config, and not a user; change it there");
}

/** Keeps the service accounts of a key of the config from callers who may only manage those of users. */
export function refuseOthersThanHolder({ credential }: Scope['iam'], user: User): void {
  if (isOfConfigKey(user) && !credential.admin && !isOwnUser(credential, user))
    throw accessDenied('of an administrator');
}

/** Returns the administrators' keys in the config that belong to the caller's account. */
export function configKeys({ options, credential }: MinioCall): Credential[] {
  return (options.access?.configured ?? []).filter(
    (key) => key.admin && key.accountId === credential.accountId,
  );
}

/** Returns an owner on whose keys the caller may do an action of IAM. An empty name stands for the caller. */
export async function findOwner(
  call: MinioCall,
  { scope, name: asked, action }: { readonly scope: Scope; readonly name: string; readonly action: string },
): Promise<Owner> {
  const { credential } = scope.iam;
  const name = asked || ((await ownUser(scope.view, credential))?.name ?? credential.accessKeyId);
  const user = await scope.find({ kind: 'user', name });
  scope.authorize({ kind: 'user', name, entity: user }, [action]);
  if (user === undefined && !configKeys(call).some(({ accessKeyId }) => accessKeyId === name))
    throw noSuch('user');
  return { name, user };
}

/** Makes the user for the service accounts of a key of the config. It gets the rights of MinIO's root user. */
export function createHolder(
  call: MinioCall,
  { scope, change, name }: { readonly scope: Scope; readonly change: DirectoryChange; readonly name: string },
): Promise<User> {
  if (!scope.iam.credential.admin) throw accessDenied('of an administrator');
  const key = configKeys(call).find(({ accessKeyId }) => accessKeyId === name);
  if (key === undefined || !isGrantedThroughout(key, { action: 's3:*', bucket: '*' }))
    throw invalidArgument(
      'This key of the config has limited grants, which its service accounts would exceed; add a user for them',
    );
  const { document } = keepPolicy(builtInPolicies.get('consoleAdmin'), { problemOf });
  const fields = { inlinePolicies: [{ name: ofConfigKeyPolicyName, document }] };
  // The key's own user may have this name.
  return change.create({ kind: 'user', accountId: key.accountId, name }, fields, { hasOlderRules: true });
}
