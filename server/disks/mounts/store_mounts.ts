import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Config } from '../../config/config.ts';
import { isLocalAddress, type DbConfig, type NodeConfig, type Roles } from '../../config/roles.ts';
import { directoriesOf } from '../directories.ts';
import { isOnlyReplica } from '../own_disks.ts';
import { awaitMounts } from './await_mounts.ts';

/** The folder of the config may be on the disk of its store. Call this before the config is read. */
export async function awaitConfigMount(file: string): Promise<void> {
  if (!existsSync(file)) await awaitMounts([resolve(file)], { say });
}

/** Waits for the disks of the folders in which a start would make a new store if they were empty. */
export async function awaitStoreMounts(config: Config): Promise<void> {
  const replicas = directoriesOf({
    nodes: [],
    dbs: config.db.filter(({ host }) => isLocalAddress(host)),
  }).filter((one) => !one.requiresMark && isOnlyReplica(one, config));
  const metadata = config.backend === 'filesystem' ? [config.metadata] : replicas;
  const paths = [config.base_path, ...metadata.map(({ path }) => path)];
  await awaitMounts([...new Set(paths.map((path) => resolve(path)))], { say });
}

/**
 * Waits for the disks of the process's directories that need no mark. Returns the config in which those that are still
 * missing need one, so that nothing is written to their mount points.
 */
export async function awaitUnmarkedMounts(
  config: Config,
  roles: Pick<Roles, 'nodes' | 'dbs'>,
): Promise<Config> {
  const paths = directoriesOf(roles).flatMap(({ path, requiresMark }) => (requiresMark ? [] : resolve(path)));
  if (paths.length === 0) return config;
  const canGoOn = async (mounted: readonly string[]): Promise<'soon' | 'never'> =>
    mounted.length > 0 || paths.length < directoriesOf(roles).length ? 'soon' : 'never';
  const missing = await awaitMounts(paths, { say, canGoOn });
  if (missing.size === 0) return config;
  const guarded = <T extends NodeConfig | DbConfig>(own: readonly T[], one: T): T =>
    own.some(({ id }) => id === one.id) && missing.has(resolve(one.path))
      ? { ...one, require_mark: true }
      : one;
  return {
    ...config,
    nodes: config.nodes.map((node) => guarded(roles.nodes, node)),
    db: config.db.map((db) => guarded(roles.dbs, db)),
  };
}

function say(line: string): void {
  process.stderr.write(`s3d: ${line}\n`);
}
