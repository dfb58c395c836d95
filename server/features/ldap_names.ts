import type { DirectoryView } from '../../iam/store/directory.ts';
import { usersBesideLdap } from '../../iam/users/beside_ldap.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature } from './feature.ts';

const maxNamed = 10;
const unknown = { problem: 'the users beside LDAP are not checked yet', remedy: 'ask again in a moment' };

/** Returns the function that names the users who lose folders to `[ldap]`, or keep people of LDAP out of some. */
export function ldapNameNotes(directory: DirectoryView): ReturnType<NonNullable<Feature['suggestions']>> {
  const read = sharedReading(() => usersBesideLdap(directory), { ...healthReading, waitMs: 1000 });
  return async () => {
    const { ldap, dialect } = directory.naming();
    if (ldap === undefined || dialect?.policyMeaning !== true) return [];
    const found = await read();
    if (found === undefined) return [unknown];
    return [
      ...listed(found.nameless).map((names) => ({
        problem: `while LDAP is on, policies don't give these users the folders of their names: ${names}`,
        remedy: "spell out each user's folder in its policy; without LDAP, the variable opens it again",
      })),
      ...listed(found.reserving).map((names) => ({
        problem: `a person of LDAP gets no folder by the name of one of these users: ${names}`,
        remedy: 'if such a person should have the folder, remove or rename the user',
      })),
    ];
  };
}

function listed(names: readonly string[]): string[] {
  const more = names.length > maxNamed ? ` and ${names.length - maxNamed} more` : '';
  return names.length === 0 ? [] : [names.slice(0, maxNamed).join(', ') + more];
}
