import type { DirectoryView } from './directory.ts';
import type { InstanceProfile, Role } from './entities.ts';

/**
 * Returns the role of an instance profile. `apply -prune` and earlier versions delete a role without changing its profiles,
 * which are then empty. The ID keeps a new role of the same name out of them.
 */
export async function roleOf(
  view: DirectoryView,
  { accountId, role }: InstanceProfile,
): Promise<Role | undefined> {
  if (role === undefined) return undefined;
  const found = await view.find({ kind: 'role', accountId, name: role.name });
  return found?.id === role.id ? found : undefined;
}
