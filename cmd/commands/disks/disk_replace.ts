import { resolve } from 'node:path';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import type { Call } from '../../cli/call.ts';
import type { Config } from '../../../server/config/config.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { directoriesOf, nameOf, type DataDirectory } from '../../../server/disks/directories.ts';
import { isOn, markDisk, NotMountedError } from '../../../server/disks/mark_disk.ts';
import { UsageError } from '../../../server/errors.ts';
import { runningFlagsOf } from '../server_flags.ts';
import { thisHost } from './this_host.ts';

/**
 * Runs `s3d disk replace PATH`, which marks an empty disk for the shard nodes and replicas that the config puts on it. A
 * running process finds the marks by itself, so the command needs no connection to it.
 */
export async function replaceDisk(call: Call): Promise<void> {
  const flags = runningFlagsOf(call);
  const config = await loadConfig(flags.configFile, flags);
  const disk = resolve(call.arg(0));
  const directories = directoriesOn(disk, { config, host: flags.nodeHost });
  const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const { marked, kept, warnings } = await markDisk(disk, {
    config,
    clusterId,
    directories,
    allowsSystemDisk: call.has('system-disk'),
  }).catch((error: unknown) => {
    if (!(error instanceof NotMountedError)) throw error;
    throw new UsageError(`${error.message}, or add -system-disk if it belongs there`);
  });
  const describe = ({ role, id, path }: DataDirectory): object => ({ role, id, path });
  call.output.result({ path: disk, marked: marked.map(describe), unchanged: kept.map(describe), warnings }, [
    ...marked.map((one) => `marked ${one.path} for ${nameOf(one)}`),
    ...kept.map((one) => `${one.path} has a mark already; nothing was changed there`),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...(marked.length === 0
      ? []
      : [
          "s3d uses the disk within seconds, without a restart, and fills it from the others; 's3d admin health' says when all is whole",
        ]),
  ]);
}

/**
 * Returns the directories of this machine that are at or below the path.
 * @throws UsageError if there are none
 */
function directoriesOn(
  disk: string,
  { config, host }: { readonly config: Config; readonly host: string | undefined },
): DataDirectory[] {
  const all = directoriesOf({ nodes: config.nodes, dbs: config.db });
  const there = all.filter((directory) => isOn(disk, directory));
  if (there.length === 0) {
    const paths = [...new Set(all.map(({ path }) => path))].slice(0, 20).join(', ');
    throw new UsageError(
      `${config.file} has no [[nodes]] or [[db]] at or below ${disk}; its paths are: ${paths || 'none'}`,
    );
  }
  const chosen = thisHost(there, { config, host, what: disk });
  return there.filter((directory) => directory.host === chosen);
}
