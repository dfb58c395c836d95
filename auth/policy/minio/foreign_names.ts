/**
 * Keeps users and people of LDAP apart. MinIO gives both `aws:username` and `ldap:username` to either, but never serves
 * them side by side. Here each key belongs to one kind of caller. The config says to which, because a namesake can appear in
 * the directory at any time. The config can change, so a person whose name a user has gets neither key.
 */
import type { Dialect } from '../../../base/dialect/dialect.ts';
import type { Credential } from '../../credentials.ts';
import { ldapNameKey, userNameKey } from './key_values.ts';

export interface Naming {
  /** The present `[ldap]` table. */
  readonly ldap?: { readonly accountId: string; readonly isMinio: boolean } | undefined;
  readonly dialect?: Dialect | undefined;
}

type Names = Pick<Credential, 'foreignNames'>;

export function foreignNamesOfUser(accountId: string, { ldap, dialect }: Naming): Names {
  if (ldap === undefined) return {};
  if (!ldap.isMinio || ldap.accountId !== accountId) return { foreignNames: [ldapNameKey] };
  // The actions that MinIO lacks read AWS's key, and reach the same folders.
  const ofAws = dialect?.policyMeaning === true ? ['aws:username'] : [];
  return { foreignNames: [ldapNameKey, userNameKey, ...ofAws] };
}

export function foreignNamesOfNamesake({ dialect }: Naming): Names {
  const ofAws = dialect?.policyMeaning === true ? ['ldap:username'] : [];
  return { foreignNames: [ldapNameKey, userNameKey, ...ofAws] };
}

export function foreignNamesOfPerson(context: Credential['context'], { ldap }: Naming): Names {
  const isBesideUsers = context?.['ldap:username'] !== undefined && ldap?.isMinio !== true;
  return isBesideUsers ? { foreignNames: [userNameKey] } : {};
}
