import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Config } from '../../config/config.ts';
import { isLocalAddress } from '../../config/roles.ts';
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

function say(line: string): void {
  process.stderr.write(`s3d: ${line}\n`);
}
