/** Converts users and keys between the JSON of `api.ts` and the types of `iam/`. */
import type { ImportedUser, PortableKey, PortableUser } from '../../iam/user_import.ts';
import type { AccessKey, ExportedKey, ParsedUser, User } from './api.ts';

export function importedUser({ account_id: accountId, keys, ...user }: ParsedUser): ImportedUser {
  return {
    ...user,
    accountId,
    keys: keys.map((key) => ({
      accessKeyId: key.access_key_id,
      secretAccessKey: key.secret_access_key,
      disabled: key.disabled,
      createdMs: key.created,
      terms: { expiresMs: key.expires, description: key.description, policy: key.policy },
    })),
  };
}

/** Returns a user in the form that an import accepts. */
export function describeUser(user: PortableUser): User {
  return {
    name: user.name,
    account_id: user.accountId,
    email: user.email ?? null,
    admin: user.admin,
    policy: user.policy,
    keys: user.keys.map(describeKey),
  };
}

export function describeKey({ terms = {}, ...key }: PortableKey): AccessKey & ExportedKey {
  return {
    access_key_id: key.accessKeyId,
    secret_access_key: key.secretAccessKey,
    disabled: key.disabled,
    created: new Date(key.createdMs).toISOString(),
    expires: terms.expiresMs === undefined ? undefined : new Date(terms.expiresMs).toISOString(),
    description: terms.description,
    policy: terms.policy,
  };
}
