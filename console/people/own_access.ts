import { unlessRefused } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { allUsers, isExternal, isInOwnAccount, linkedTo, type Entity } from './entities.ts';

/** Returns whether the person's own rights depend on one of the entities, as far as the session may find out. */
export async function concernsSelf(session: Session, entities: readonly Entity[]): Promise<boolean> {
  const { person } = session;
  const isOfProvider = person.login === 'oidc' || person.login === 'ldap';
  const groups =
    entities.some(({ kind }) => kind === 'group') && !isOfProvider ? await ownGroups(session) : [];
  const users = entities.some(isExternal) && person.admin ? await allUsers(session) : [];
  const names = [
    person.name,
    ...users.filter((one) => one.display_name === person.name).map(({ name }) => name),
  ];
  const isInUse = (source: string): boolean => person.policies.some((one) => one.endsWith(source));
  return entities.some((entity) => {
    const { kind, id } = entity;
    const isAmong = (all: readonly string[]): boolean =>
      all.some((one) => one.toLowerCase() === id.toLowerCase());
    if (kind === 'user') return isInOwnAccount(session, entity) && isAmong(names);
    return kind === 'policy'
      ? isInUse(id)
      : isInUse(` of ${kind} '${id}'`) || (kind === 'group' && isAmong(groups));
  });
}

async function ownGroups(session: Session): Promise<string[]> {
  const groups = linkedTo(session, { kind: 'user', id: session.person.name }, 'groups');
  // A key of the config has no user, and a limited person may not list the groups.
  return (await unlessRefused(groups, 'NoSuchEntity', 'AccessDenied'))?.map(({ id }) => id) ?? [];
}
