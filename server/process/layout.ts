import type { Config } from '../config/config.ts';
import type { Roles } from '../config/roles.ts';
import type { ThreadContext } from './thread_context.ts';

/** The part of the config that the disks file changes, and the roles that follow from it. */
export interface Layout {
  readonly members: Pick<Config, 'nodes' | 'db' | 'released_nodes'>;
  readonly roles: Roles;
}

interface HasLayout {
  readonly config: Config;
  readonly roles: Roles;
}

export function layoutOf({ config: { nodes, db, released_nodes = [] }, roles }: HasLayout): Layout {
  return { members: { nodes, db, released_nodes }, roles };
}

/**
 * Changes the config and the roles of a thread in place, because all its parts share these two objects. The lists in them
 * are replaced, so one that somebody is walking through stays as it is.
 */
export function useLayout(
  { config, roles, meters }: HasLayout & Pick<ThreadContext, 'meters'>,
  layout: Layout,
): void {
  const names = ({ nodes, dbs }: Roles): Set<string> =>
    new Set([...nodes.map(({ id }) => `node-${id}`), ...dbs.map(({ id }) => `db-${id}`)]);
  for (const name of names(roles).difference(names(layout.roles))) meters?.disks.forgetSpace(name);
  Object.assign(config, layout.members);
  Object.assign(roles, layout.roles);
}
