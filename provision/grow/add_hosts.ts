/** Makes the machine of a store that exists a host of a cluster, and the folders of the other hosts. */
import { chown, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { stringify } from 'smol-toml';
import { createFile, syncDirectory } from '../../base/files/durable_files.ts';
import { isThere } from '../../base/files/is_there.ts';
import { makeIdentity } from '../../server/certificates/cluster_identity.ts';
import type { Config } from '../../server/config/config.ts';
import { readConfigText } from '../../server/config/config_text.ts';
import { withEmbeddedDatabase } from '../../server/config/embedded_database.ts';
import { parseFlags } from '../../server/config/flags.ts';
import { loadConfig, parseToml, type Overrides } from '../../server/config/load.ts';
import { giveFile, ownerToGiveTo } from '../../server/disks/owners.ts';
import { recipientsFile } from '../../server/recovery_file/recipients.ts';
import { copyBundle, copyPrivately, placeBelow } from '../plan/bundle.ts';
import type { Hardware } from '../plan/cluster_choice.ts';
import { allOrNothing, requireAbsent } from '../plan/created_paths.ts';
import { refusal } from '../plan/lists.ts';
import { startScript } from '../plan/start_script.ts';
import { convertedText } from './configured_store.ts';
import { requireGrowable } from './growable.ts';
import { hostText, machineTables, newNodes } from './host_configs.ts';
import { addRecoveryKey, orderConversion } from './order.ts';

export interface HostsToAdd extends Pick<Hardware, 'hosts' | 'disks'> {
  /** Absolute paths of the machine's config, and of the folder that gets a folder for each new host. */
  readonly file: string;
  readonly out: string;
  readonly basePath: string | undefined;
}

export interface AddedHosts {
  /** The machine's config as it is now. */
  readonly config: Config;
  readonly hosts: readonly string[];
  /** Copy of the config as it was. Undefined if the machine was a host already, and needs no restart. */
  readonly formerFile: string | undefined;
  /** The recovery key that a store in one folder has got. */
  readonly recoveryKey: string | undefined;
}

/**
 * The first of the hosts is this machine. The config changes last and at once, so nothing else has an effect without it.
 * The disks file stays as it is, because its entries take their host from the config.
 * @throws UsageError
 */
export async function addHosts(order: HostsToAdd): Promise<AddedHosts> {
  const { file, out, basePath } = order;
  const [own = '', ...others] = order.hosts;
  const load = async (overrides: Overrides): Promise<Config> =>
    withEmbeddedDatabase(parseFlags([], {}), await loadConfig(file, { basePath, ...overrides }));
  const before = await readConfigText(file);
  const present = await load({ text: before });
  await requireGrowable(present, own);
  const isOneFolder = present.backend === 'filesystem';
  const given = { text: before, ...(isOneFolder && { convertedText: convertedText(present.port) }) };
  const [loaded, listed] = [await load(given), await load({ ...given, diskEntries: [] })];
  const hosts = others.filter((host) => !loaded.nodes.some((node) => node.host === host));
  if (hosts.length === 0) throw refusal(`-hosts: ${file} has all these hosts already`);
  for (const host of hosts) requireAbsent(join(out, host), '-out');

  const tables = machineTables(parseToml(file, before), {
    listed,
    own,
    added: newNodes(loaded, { ...order, hosts }),
  });
  const text = `# The config of s3d on ${own}, which 's3d init -grow' has made a host of a cluster. s3d reads it when it starts.\n${stringify(tables)}`;
  const config = await load({ text });
  const formerFile = loaded.node_host === undefined ? `${file}.before-cluster` : undefined;
  const recoveryKey = await allOrNothing(async (create) => {
    const { written } = await makeIdentity(config);
    const owner = await ownerToGiveTo(config);
    if (owner !== undefined) for (const path of written) await giveFile(path, owner);
    const lacksKey = isOneFolder && !(await isThere(recipientsFile(config)));
    if (lacksKey) create.adopt(recipientsFile(config));
    const key = lacksKey ? await addRecoveryKey(config) : undefined;
    for (const host of hosts) {
      const folder = join(out, host);
      await create.folder(folder);
      await copyBundle(config, { host, folder });
      const keys = config.encryption.key_file;
      if (keys !== '') await copyPrivately(keys, join(folder, placeBelow(config, keys)));
      await create.file(join(folder, 'cluster.toml'), {
        text: hostText(tables, { config, host, disks: order.disks }),
        mode: 0o600,
      });
      await create.file(join(folder, 'start'), { text: startScript(host), mode: 0o700 });
    }
    if (formerFile !== undefined && !(await isThere(formerFile)))
      await create.file(formerFile, { text: before, mode: 0o600 });
    if (isOneFolder) await orderConversion(config);
    return key;
  });
  await replaceConfig(file, text);
  return { config, hosts, formerFile, recoveryKey };
}

/** Keeps the owner and the mode, because a service may read the file as another user. */
async function replaceConfig(link: string, text: string): Promise<void> {
  const file = await realpath(link);
  const { uid, gid, mode } = await stat(file);
  const temporary = `${file}.new`;
  await rm(temporary, { force: true });
  await createFile(temporary, { content: text, mode: mode & 0o777 });
  if (process.getuid?.() === 0) await chown(temporary, uid, gid);
  await rename(temporary, file);
  await syncDirectory(dirname(file));
}
