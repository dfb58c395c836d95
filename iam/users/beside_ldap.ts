import { foreignNamesOfUser } from '../../auth/policy/minio/foreign_names.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { cameWithLdap, firstDnGroups, isLocal, readsKeys } from '../credentials/namesakes.ts';
import { allPoliciesOf } from '../credentials/rights.ts';
import type { DirectoryView } from '../store/directory.ts';

interface UsersBesideLdap {
  /** Enabled users whose policies read a key that doesn't name them. */
  readonly nameless: string[];
  /** Users whose names no person of LDAP gets. */
  readonly reserving: string[];
}

/** Finds the users whom the present `[ldap]` affects in the dialect `minio`. Those of other accounts are `ACCOUNT:NAME`. */
export async function usersBesideLdap(view: DirectoryView): Promise<UsersBesideLdap> {
  const { ldap } = view.naming();
  const found: UsersBesideLdap = { nameless: [], reserving: [] };
  if (ldap === undefined) return found;
  const dnGroups = await firstDnGroups(view, ldap.accountId);
  // Most users share their policies with many others.
  const known = new Map<string, boolean>();
  for await (const user of view.allUsers()) {
    if (!isLocal(user)) continue;
    const { accountId, name, groups, attachedPolicies, inlinePolicies, boundary } = user;
    const { foreignNames = [] } = foreignNamesOfUser(accountId, { ldap, dialect: dialects.minio });
    const held = JSON.stringify([accountId, groups, attachedPolicies, inlinePolicies, boundary]);
    const readsName = known.get(held) ?? readsKeys(await allPoliciesOf(view, user), foreignNames);
    known.set(held, readsName);
    const isBeside = accountId === ldap.accountId;
    if (readsName && !user.disabled) found.nameless.push(isBeside ? name : `${accountId}:${name}`);
    if (isBeside && (ldap.isMinio || readsName) && !cameWithLdap(user, dnGroups)) found.reserving.push(name);
  }
  return found;
}
