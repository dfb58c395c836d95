/**
 * Access keys of people who sign in through a provider. A user with `external` holds them, and gives them the rights that
 * the person had at the latest login.
 */
import { isDeepStrictEqual } from 'node:util';
import { ProviderError } from '../providers/errors.ts';
import type { Directory, DirectoryChange, DirectoryView } from '../store/directory.ts';
import type { ExternalIdentity, User } from '../store/entities.ts';
import { holderName, isDisabled, type ExternalPerson } from '../store/people.ts';
import { UserRefusedError } from '../store/user_refusals.ts';

/** Longest life of such a key, counted from the login. s3d doesn't learn when a provider removes a person. */
export const lastingKeyDays = 30;
/** Time after a login in which a key can be made. Otherwise a removed person could turn an open session into a key. */
export const freshLoginMinutes = 15;

/** Finds the person's user. A user that merely has its name isn't it. */
export async function findHolder(view: DirectoryView, person: ExternalPerson): Promise<User | undefined> {
  const user = await view.find(holderName(person));
  const { provider, subject } = person.identity;
  return user?.external?.provider === provider && user.external.subject === subject ? user : undefined;
}

/**
 * Returns the person's user, and creates it for the first key. One that exists keeps its rights: they are those of the latest
 * login, and the caller's session may be older.
 * @throws UserRefusedError InvalidArgument if the person has lost all rights since
 */
export async function openHolder(change: DirectoryChange, person: ExternalPerson): Promise<User> {
  // The keys outlive the row that a token may refer to.
  const external = await change.wholeIdentity(person.identity);
  if (external === undefined)
    throw new UserRefusedError('InvalidArgument', 'your login has ended; sign in again');
  const user =
    (await findHolder(change, person)) ??
    (await change.create(holderName(person), { external, admin: external.admin }));
  if (user.disabled || !hasRights(user.external ?? external)) {
    throw new UserRefusedError('InvalidArgument', 'your lasting keys were revoked; ask an administrator');
  }
  return user;
}

/**
 * Gives the person's keys the rights of this login, or deletes the keys if it has none. Usually it only reads one user.
 * @param login.isPartial whether it lacks claims that could give rights. It then deletes no key.
 * @throws ProviderError NoRights if the person is disabled
 */
export async function refreshLastingKeys(
  directory: Directory,
  person: ExternalPerson,
  { isPartial } = { isPartial: false },
): Promise<void> {
  const { identity: external } = person;
  const known = await findHolder(directory, person);
  const keepsKeys = isPartial || hasRights(external);
  if (
    known !== undefined &&
    (!isDeepStrictEqual(known.external, external) || (!keepsKeys && known.keys.length > 0))
  )
    await updateHolder(directory, { ...person, keepsKeys });
  if (await isDisabled(directory, person))
    throw new ProviderError('NoRights', `'${external.displayName}' is disabled here; ask an administrator`);
}

async function updateHolder(
  directory: Directory,
  { keepsKeys, ...person }: ExternalPerson & { readonly keepsKeys: boolean },
): Promise<void> {
  const { identity: external } = person;
  await directory.change(
    { principal: `provider '${external.provider}'`, action: 'sign in' },
    async (change) => {
      if ((await findHolder(change, person)) === undefined) return;
      // The user stays, so that a session from before can't make a key with the old rights.
      await change.update(holderName(person), ({ keys }) => ({
        external,
        admin: external.admin,
        keys: keepsKeys ? keys : [],
      }));
    },
  );
}

function hasRights({ admin, policies, groups }: ExternalIdentity): boolean {
  return admin || policies.length > 0 || groups.length > 0;
}
