/** Makes the files and marks of a new store. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { isThere } from '../../base/files/is_there.ts';
import { identityFile } from '../../s3db/replica/replica_identity.ts';
import { certificateDirectory, makeIdentity } from '../../server/certificates/cluster_identity.ts';
import type { Config } from '../../server/config/config.ts';
import { loadConfig } from '../../server/config/load.ts';
import { directoriesOf } from '../../server/disks/directories.ts';
import { markNode, markReplica } from '../../server/disks/marks.ts';
import {
  makeRecipients,
  recipientsFile,
  recipientsText,
  type StoreSecret,
} from '../../server/recovery_file/recipients.ts';
import { hasArgon2 } from '../../server/recovery_file/slots.ts';
import { draftOf, needsFile, renewRecoveryFile } from '../../server/recovery_file/write.ts';
import { copyBundle } from './bundle.ts';
import { clusterTexts, machineText, metricsTokenFile } from './config_text.ts';
import { allOrNothing, type Creator } from './created_paths.ts';
import type { MachineChoice } from './machine_choice.ts';
import type { NewCluster } from './cluster_choice.ts';
import { startScript } from './start_script.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';

export interface Machine extends MachineChoice {
  readonly file: string;
  readonly basePath: string;
  readonly host: string;
  readonly port: number;
  readonly dialect?: DialectName | undefined;
}

/** For a config that gets its name only when the store is complete. */
interface Staging {
  /** Where the config is written meanwhile. */
  readonly file: string;
  /** The last step, which gets the paths of all else that was made. If it fails, they are removed. */
  readonly finish: (made: readonly string[]) => Promise<void>;
}

/** Returns the recovery key. */
export function writeMachine(machine: Machine, staging?: Staging): Promise<string> {
  const configText = machineText(machine);
  return allOrNothing(async (create) => {
    await create.file(staging?.file ?? machine.file, { text: configText, mode: 0o600 });
    const config = await loadConfig(machine.file, { text: configText });
    await create.folder(certificateDirectory(config));
    create.adopt(config.cluster.secret_file);
    const identity = await makeIdentity(config);
    for (const { path } of [...config.nodes, ...config.db]) await create.folder(path);
    await markMembers(config, { config, clusterId: identity.clusterId });
    const { recoveryKey, recipients } = await createRecoveryKey(create, { config, identity });
    const roles = { gateway: true, nodes: config.nodes, dbs: config.db, isWholeStore: true };
    const draft = await draftOf({ config, configText, roles, flags: {}, identity }, recipients);
    for (const directory of directoriesOf(roles))
      await renewRecoveryFile(directory, {
        draft,
        nowMs: recipients.madeMs,
        creates: needsFile(directory, config),
      });
    await staging?.finish([
      ...[certificateDirectory(config), config.cluster.secret_file, recipientsFile(config)],
      ...directoriesOf(roles).map(({ path }) => path),
    ]);
    return recoveryKey;
  });
}

/** Absolute paths of what is made on this machine. */
export interface Places {
  readonly file: string;
  readonly basePath: string;
  /** Folder that has a folder for each host. */
  readonly out: string;
}

/** Returns the recovery key. Each host writes its recovery files when it starts. */
export function writeCluster(plan: NewCluster, { file, basePath, out }: Places): Promise<string> {
  const texts = clusterTexts(plan);
  return allOrNothing(async (create) => {
    await create.folder(basePath);
    await create.folder(out);
    await create.file(file, { text: texts.forAdministrator(basePath), mode: 0o600 });
    await create.file(join(basePath, metricsTokenFile), {
      text: randomBytes(32).toString('hex'),
      mode: 0o600,
    });
    const config = await loadConfig(file);
    const { recoveryKey } = await createRecoveryKey(create, { config, identity: await makeIdentity(config) });
    for (const host of plan.hosts) {
      const folder = join(out, host);
      await create.folder(folder);
      await copyBundle(config, { host, folder });
      await create.file(join(folder, 'cluster.toml'), { text: texts.forHost(host), mode: 0o600 });
      await create.file(join(folder, 'start'), { text: startScript(host), mode: 0o700 });
    }
    return recoveryKey;
  });
}

/** Makes the recovery key of a new store. The config's secret key is random, so it may open the recovery files too. */
async function createRecoveryKey(
  create: Creator,
  { config, identity }: { readonly config: Config; readonly identity: StoreSecret },
): ReturnType<typeof makeRecipients> {
  const made = await makeRecipients(identity, { admins: hasArgon2() ? config.auth : [], madeMs: Date.now() });
  await create.file(recipientsFile(config), { text: recipientsText(made.recipients, identity), mode: 0o600 });
  return made;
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
