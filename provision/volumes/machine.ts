/** Prepares a store whose disks are all on this machine. */
import { join } from 'node:path';
import { isThere } from '../../base/files/is_there.ts';
import { counted } from '../../base/text/counted.ts';
import { identityFile } from '../../s3db/replica/replica_identity.ts';
import type { Config } from '../../server/config/config.ts';
import { movePort } from '../../server/config/port_shift.ts';
import { markNode, markReplica } from '../../server/disks/marks.ts';
import { UsageError } from '../../server/errors.ts';
import { machineDbPorts, type Tables } from '../plan/config_text.ts';
import { foldersOnDisk } from '../plan/local_disks.ts';
import { defaultReplicas, machineCode } from '../plan/machine_plan.ts';
import { clusterPorts, codeText, usablePercent } from '../plan/plan.ts';
import { chooseCode } from './generated_config.ts';
import { checkMinioDisks } from './minio_check.ts';
import type { PreparedStore } from './prepared_store.ts';
import { recoverSecrets } from './recovery_key.ts';
import {
  clusterFileName,
  databaseKey,
  makeSecretFiles,
  openSecrets,
  sealFor,
  type Secrets,
} from './secrets.ts';
import type { VolumeSettings } from './settings.ts';
import { openDisks, placeDisks, type PlacedDisk } from './store.ts';

/** @throws UsageError */
export async function prepareMachine(
  settings: VolumeSettings,
  paths: readonly string[],
): Promise<PreparedStore> {
  const code = chooseCode(settings, {
    disks: paths.length,
    usual: machineCode(paths.map((path) => ({ path }))),
  });
  await checkMinioDisks(settings, { paths, code });
  const { disks: found, files, isFounding, besideMinio, lock } = await openDisks(paths);
  try {
    const secrets =
      files.length === 0
        ? await sealFor(await makeSecretFiles(), settings.passwords.root)
        : await openSecrets(files, settings.passwords, (key) => recoverSecrets(found, key));
    if (clusterFileName in secrets.files)
      throw new UsageError(
        'these are disks of a cluster, and nothing was changed; start each host with the URLs of all',
      );
    const disks = placeDisks(found);
    const common = { secrets, disks, count: disks.length, isFounding, besideMinio, lock, flags: [] };
    if (disks.length === 1) {
      const layout = { backend: 'filesystem', base_path: disks[0]?.folder };
      return { ...common, layout, lines: [], mark: () => Promise.resolve() };
    }
    return {
      ...common,
      layout: { ...disksLayout(disks, { port: settings.address.port, secrets }), rs: code },
      lines: [
        `${counted(disks.length, 'disk')} with erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable`,
      ],
      mark: (config) => markMembers(config, { config, clusterId: secrets.clusterId }),
    };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** The keys that all stores on several disks have. */
export const distributedTables = {
  backend: 'distributed',
  archive: { disks: true },
  metadata: { move_replicas: true },
  disks: { copy_state: true },
} as const;

/** Returns the layout of `s3d init -disks`, below the own folder of each disk. */
function disksLayout(
  disks: readonly PlacedDisk[],
  { port, secrets }: { readonly port: number; readonly secrets: Secrets },
): Tables {
  const member = { host: '127.0.0.1', require_mark: true };
  return {
    ...distributedTables,
    db: disks.slice(0, defaultReplicas).map(({ folder }, at) => ({
      id: at + 1,
      ...member,
      ...machineDbPorts(port, at),
      path: join(folder, foldersOnDisk.db),
      ...databaseKey(secrets.files),
    })),
    nodes: disks.map(({ folder, position }) => ({
      id: position,
      ...member,
      port: movePort(clusterPorts.node + position, port - 8443),
      path: join(folder, foldersOnDisk.node),
    })),
  };
}

/** Marks the folders of a new store. It can be repeated after a crash. */
export async function markMembers(
  { nodes, db }: Pick<Config, 'nodes' | 'db'>,
  { mayFound = true, ...store }: Parameters<typeof markNode>[1] & { readonly mayFound?: boolean },
): Promise<void> {
  for (const node of nodes) await markNode(node, store);
  for (const replica of db) {
    if (!(await isThere(join(replica.path, identityFile)))) await markReplica(replica, { mayFound });
  }
}
