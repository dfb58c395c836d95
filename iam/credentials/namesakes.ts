/**
 * Keeps a user's name from people of LDAP. The user may have filled a folder under other settings, and gets it again when
 * they return. So while the user exists, no change of `[ldap]` or of the dialect passes a folder between the two.
 */
import { keyActions } from '../../auth/actions.ts';
import type { NamedPolicy } from '../../auth/credentials.ts';
import { compiledDocument } from '../../auth/policy/compiled.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import type { DirectoryView } from '../store/directory.ts';
import { isOfConfigKey, type Group, type User } from '../store/entities.ts';

const dnGroupStart = 'ldap-';
const maxGroupsRead = 100;

/** Returns whether a user stands for itself, and not for a person or a key of the config. */
export function isLocal(user: User): boolean {
  return user.external === undefined && !isOfConfigKey(user);
}

/** Returns the first groups of DNs that an account has. */
export async function firstDnGroups(view: DirectoryView, accountId: string): Promise<Group[]> {
  const groups: Group[] = [];
  for await (const group of view.list('group', { accountId, after: `${dnGroupStart}group` }))
    if (!group.name.toLowerCase().startsWith(dnGroupStart) || groups.push(group) === maxGroupsRead) break;
  return groups.filter(({ name }) => /^ldap-(?:user|group)\+/.test(name));
}

/**
 * Returns whether a user came from a MinIO with LDAP, where its name already meant the person. That import makes users and
 * groups of DNs in one transaction. So does the import of s3d's own export, but there the keys are older.
 */
export function cameWithLdap(user: User, dnGroups: readonly Group[]): boolean {
  const sinceMs = Math.min(...[user, user.loginProfile ?? user, ...user.keys].map((one) => one.createdMs));
  return dnGroups.some(({ createdMs }) => createdMs === sinceMs);
}

/** Returns whether a statement about S3 reads one of the keys, if it has MinIO's meaning. */
export function readsKeys(policies: readonly NamedPolicy[], keys: readonly string[]): boolean {
  return policies
    .flatMap(({ rights }) =>
      typeof rights === 'string' ? compiledDocument(rights, 'identity', dialects.minio).statements : [],
    )
    .some((statement) => {
      const ofConditions = statement.conditions.flatMap(({ key, values }) => [key, ...values]);
      const text = [...statement.resourcePatterns, ...ofConditions].join().toLowerCase();
      return (
        keys.some((key) => text.includes(key)) &&
        keyActions.some((action) => statement.coversAction(action.toLowerCase()))
      );
    });
}
