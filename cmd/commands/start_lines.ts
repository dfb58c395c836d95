import { visibleText } from '../../base/text/visible_text.ts';
import type { Config } from '../../server/config/config.ts';
import type { Roles } from '../../server/config/roles.ts';
import { nameOf } from '../../server/disks/directories.ts';
import type { OwnDisks } from '../../server/disks/own_disks.ts';

/** Returns the warnings about nodes and databases of this process that can't serve. */
export function diskWarnings(config: Config, { failed }: Pick<OwnDisks, 'failed'>): string[] {
  const problems = failed.map((disk) =>
    visibleText(
      `warning: ${nameOf(disk)} is out of service; its disk, ${disk.path}, is ${disk.state}: ${disk.reason}`,
    ),
  );
  const voters = config.db.filter((db) => db.read_replica !== true);
  const lost = failed.filter(
    ({ role, id, state }) => role === 'db' && state !== 'opening' && voters.some((db) => db.id === id),
  );
  if (lost.length > 0 && lost.length >= voters.length / 2) {
    problems.push(
      "warning: too few database replicas are left; mount their disks, or if they are lost, stop s3d and run 's3d recover'",
    );
  }
  return problems;
}

/** Returns the lines that say where a process keeps its data, which members of the cluster it runs, and which of them can't serve. */
export function startLines(
  { config, roles }: { readonly config: Config; readonly roles: Roles },
  { directories, failed }: Pick<OwnDisks, 'directories' | 'failed'>,
): string[] {
  const folder = `base path ${config.base_path}`;
  const problems = diskWarnings(config, { failed });
  const isInOneFolder = roles.isWholeStore && !directories.some(({ requiresMark }) => requiresMark);
  if (isInOneFolder || roles.nodes.length === 0) return [folder, ...problems];
  // A replica that has left the cluster is in the roles, but not among the directories.
  const dbs = directories.filter(({ role }) => role === 'db');
  return [
    folder,
    ...roles.nodes.map(({ id, path }) => `runs shard node ${id} in ${path}`),
    ...(dbs.length === 0
      ? ['runs no database']
      : dbs.map(({ id, path }) => `also runs database ${id} in ${path}`)),
    ...problems,
  ];
}
