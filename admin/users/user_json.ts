/** Converts entities and keys between the JSON of `api.ts` and the types of `iam/`. */
import { namedPolicy } from '../../iam/credentials/rights.ts';
import type { Group } from '../../iam/store/entities.ts';
import { isPlain } from '../../iam/store/entity_rows.ts';
import type { ImportedUser, OtherEntities } from '../../iam/users/user_import.ts';
import type { PortableKey, PortableUser, StoredOthers } from '../../iam/users/user_store.ts';
import type { AccessKey, ExportedKey, ParsedExport, ParsedUser, User, UserExport } from './api.ts';

export function importedUser({ keys, iam_user: hasAwsId, ...user }: ParsedUser): ImportedUser {
  return {
    ...importedHolder(user),
    hasAwsId,
    keys: keys.map((key) => ({
      accessKeyId: key.access_key_id,
      secretAccessKey: key.secret_access_key,
      disabled: key.disabled,
      createdMs: key.created,
      terms: {
        expiresMs: key.expires,
        description: key.description,
        policy: key.policy ?? (key.document === undefined ? key.policy : key.document),
      },
    })),
  };
}

export function importedOthers({
  groups = [],
  roles = [],
  policies = [],
  providers = [],
  instance_profiles: profiles = [],
}: ParsedExport): OtherEntities {
  return {
    // An enabled group lacks the field, and null removes one.
    groups: groups.map(({ disabled, ...group }) => ({
      ...importedHolder(group),
      disabled: disabled === false ? null : disabled,
    })),
    roles: roles.map(({ trust_policy: trustPolicy, max_session_seconds: maxSessionS, ...role }) => ({
      ...importedHolder(role),
      trustPolicy,
      maxSessionS,
    })),
    policies: policies.map(({ account_id: accountId, ...policy }) => ({ ...policy, accountId })),
    providers: providers.map(({ account_id: accountId, client_ids: clientIds, ...provider }) => ({
      ...provider,
      accountId,
      clientIds,
    })),
    profiles: profiles.map(({ account_id: accountId, ...profile }) => ({ ...profile, accountId })),
  };
}

function importedHolder<T extends NonNullable<ParsedExport['groups']>[number]>(holder: T) {
  const {
    account_id: accountId,
    inline_policies: inlinePolicies,
    attached_policies: attachedPolicies,
    ...rest
  } = holder;
  return { ...rest, accountId, inlinePolicies, attachedPolicies };
}

/** Returns a file. It has version 1 only if earlier versions understand all of it, because they refuse any other. */
export function describeExport({
  users,
  ...others
}: { readonly users: PortableUser[] } & StoredOthers): UserExport {
  const file = { users: users.map(describeUser) };
  const isOld =
    users.every(isPlain) &&
    new Set(users.map(({ name }) => name)).size === users.length &&
    Object.values(others).every((entities) => entities.length === 0);
  if (isOld) return { version: 1, ...file };
  return {
    version: 2,
    ...file,
    groups: others.groups.map((group) => ({ ...describeHolder(group), disabled: group.disabled })),
    roles: others.roles.map((role) => ({
      ...describeHolder(role),
      trust_policy: role.trustPolicy,
      description: role.description,
      max_session_seconds: role.maxSessionS,
      boundary: role.boundary,
      tags: unlessEmpty(role.tags),
    })),
    policies: others.policies.map((policy) => ({
      ...describeEntity(policy),
      document: namedPolicy(policy).rights,
      description: policy.description,
      tags: unlessEmpty(policy.tags),
    })),
    providers: others.providers.map((provider) => ({
      ...describeEntity(provider),
      url: provider.url,
      client_ids: [...provider.clientIds],
      thumbprints: unlessEmpty(provider.thumbprints),
      tags: unlessEmpty(provider.tags),
    })),
    // Earlier versions refuse a file that has this field.
    instance_profiles: unlessEmpty(others.profiles)?.map((profile) => ({
      ...describeEntity(profile),
      role: profile.role?.name,
      tags: unlessEmpty(profile.tags),
    })),
  };
}

/** Returns a user in the form that an import accepts, unless it stands for a person of a provider. */
export function describeUser(user: PortableUser): User {
  return {
    ...describeHolder(user),
    email: user.email ?? null,
    admin: user.admin,
    policy: copyOf(user.grants),
    keys: user.keys.map(describeKey),
    disabled: user.disabled || undefined,
    groups: unlessEmpty(user.groups),
    boundary: user.boundary,
    tags: unlessEmpty(user.tags),
    iam_user: user.hasAwsId || undefined,
    provider: user.external?.provider,
    display_name: user.external?.displayName,
  };
}

export function describeKey({ terms = {}, ...key }: PortableKey): AccessKey & ExportedKey {
  const { expiresMs, description, policy } = terms;
  return {
    access_key_id: key.accessKeyId,
    secret_access_key: key.secretAccessKey,
    disabled: key.disabled,
    created: new Date(key.createdMs).toISOString(),
    expires: expiresMs === undefined ? undefined : new Date(expiresMs).toISOString(),
    description,
    ...(typeof policy === 'string' ? { document: policy } : { policy: policy && copyOf(policy) }),
  };
}

function describeEntity({ name, accountId, path }: Pick<Group, 'name' | 'accountId' | 'path'>) {
  return { name, account_id: accountId, path: path === '/' ? undefined : path };
}

function describeHolder(holder: Group) {
  return {
    ...describeEntity(holder),
    inline_policies: unlessEmpty(holder.inlinePolicies),
    attached_policies: unlessEmpty(holder.attachedPolicies),
  };
}

function copyOf(grants: PortableUser['grants']): User['policy'] {
  return grants.map(({ bucket, actions }) => ({ bucket, actions: [...actions] }));
}

function unlessEmpty<T>(items: readonly T[]): T[] | undefined {
  return items.length === 0 ? undefined : [...items];
}
