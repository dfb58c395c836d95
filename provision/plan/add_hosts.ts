/** Makes the machine of a store that exists a host of a cluster, and the folders of the other hosts. */
import { chown, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative } from 'node:path';
import { stringify } from 'smol-toml';
import { createFile, syncDirectory } from '../../base/files/durable_files.ts';
import { isThere } from '../../base/files/is_there.ts';
import { given } from '../../base/given.ts';
import { formatAddress, isLoopback } from '../../base/http/address.ts';
import { certificateDirectory, makeIdentity } from '../../server/certificates/cluster_identity.ts';
import { ownKeys } from '../../server/cluster/join_endpoint.ts';
import type { Config } from '../../server/config/config.ts';
import { readConfigText } from '../../server/config/config_text.ts';
import { databaseKeys, hasSeeds } from '../../server/config/discovery.ts';
import { withEmbeddedDatabase } from '../../server/config/embedded_database.ts';
import { parseFlags } from '../../server/config/flags.ts';
import { loadConfig, parseToml, type Overrides } from '../../server/config/load.ts';
import { movePort } from '../../server/config/port_shift.ts';
import { usesPostgres } from '../../server/config/postgres.ts';
import type { DbConfig, NodeConfig } from '../../server/config/roles.ts';
import { replicaListPath } from '../../server/database/discovery.ts';
import { giveFile, ownerToGiveTo } from '../../server/disks/owners.ts';
import { copyBundle, copyPrivately, placeBelow } from './bundle.ts';
import { clusterPorts, type Hardware } from './cluster_choice.ts';
import { mergeTables, type Tables } from './config_tables.ts';
import { withMarkHints } from './config_text.ts';
import { allOrNothing, requireAbsent } from './created_paths.ts';
import { refusal } from './lists.ts';
import { startScript } from './start_script.ts';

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
}

/** New IDs begin at a multiple of this. The metadata may have reserved some that this machine's files don't show. */
const idStep = 100;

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
  const [loaded, listed] = [await load({ text: before }), await load({ text: before, diskEntries: [] })];
  await requireGrowable(loaded, own);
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
  await allOrNothing(async (create) => {
    const { written } = await makeIdentity(config);
    const owner = await ownerToGiveTo(config);
    if (owner !== undefined) for (const path of written) await giveFile(path, owner);
    for (const host of hosts) {
      const folder = join(out, host);
      await create.folder(folder);
      await copyBundle(config, { host, folder });
      const keys = config.encryption.key_file;
      if (keys !== '') await copyPrivately(keys, join(folder, placeBelow(config, keys)));
      await create.file(join(folder, 'cluster.toml'), {
        text: hostText(tables, { config, host, order }),
        mode: 0o600,
      });
      await create.file(join(folder, 'start'), { text: startScript(host), mode: 0o700 });
    }
    if (formerFile !== undefined && !(await isThere(formerFile)))
      await create.file(formerFile, { text: before, mode: 0o600 });
  });
  await replaceConfig(file, text);
  return { config, hosts, formerFile };
}

async function requireGrowable(config: Config, own: string): Promise<void> {
  const { file, node_host: known } = config;
  if (config.disks.copy_state)
    throw refusal(`-grow: a store of 's3d server' takes its hosts from its command line`);
  if (config.backend !== 'distributed')
    throw refusal(
      `-grow: ${file} is for a store in one folder; give it another disk with 's3d disk add' first`,
    );
  if (known !== undefined && known !== own)
    throw refusal(`-hosts: this machine is ${known}, so name that host first`);
  if (
    known === undefined &&
    (hasSeeds(config) || new Set([...config.nodes, ...config.db].map(({ host }) => host)).size > 1)
  )
    throw refusal(`-grow: ${file} is for a cluster already; 's3d join' adds a host to that`);
  if (config.minio.disks.length > 0)
    throw refusal(
      `-grow: other hosts can't read MinIO's disks; finish moving in, and remove disks from [minio] first`,
    );
  if (config.nodes.some(({ zone, rack }) => (zone ?? rack) !== undefined))
    throw refusal(
      `-grow: the nodes have zones or racks, so add each host with 's3d join', which takes those`,
    );
  if (usesPostgres(config)) {
    const { hostname = '' } = URL.parse(config.metadata.url ?? '') ?? {};
    if (hostname === '' || (isLoopback(hostname.replaceAll(/[[\]]/g, '')) && !isLoopback(own)))
      throw refusal(
        `-grow: the other hosts can't reach PostgreSQL at metadata.url; put its network address there first`,
      );
  } else if (!(await isThere(replicaListPath(config)))) {
    // A config with seeds founds no database.
    throw refusal(
      `-grow: the store in ${config.base_path} has never run; start s3d once, or make a new cluster without -grow`,
    );
  }
  if (!(await isThere(join(certificateDirectory(config), 'ca.key'))))
    throw refusal(
      `-grow: ${certificateDirectory(config)} lacks ca.key, which signs the certificates of the hosts; restore it`,
    );
}

/** Returns the shard nodes of the new hosts. Their ports follow the port for clients, as those of a machine do. */
function newNodes(config: Config, { hosts, disks }: Hardware): NodeConfig[] {
  const highest = Math.max(...config.nodes.map(({ id }) => id), ...(config.released_nodes ?? []));
  let id = idStep * Math.ceil((highest + idStep / 2) / idStep);
  return hosts.flatMap((host) =>
    (disks.length === 0 ? [`shards/node-${id}/`] : disks).map((path, at) => ({
      id: id++,
      host,
      port: movePort(clusterPorts.node + at, config.port - 8443),
      path,
    })),
  );
}

/** Returns the machine's config. It names the nodes of the new hosts too, so that `s3d certs` renews their certificates. */
function machineTables(
  tables: Tables,
  {
    listed,
    own,
    added,
  }: { readonly listed: Config; readonly own: string; readonly added: readonly NodeConfig[] },
): Tables {
  const named = <T extends NodeConfig | DbConfig>({ bind, ...member }: T, root: string): Omit<T, 'bind'> => ({
    ...member,
    host: listed.node_host === undefined ? own : member.host,
    path: below(root, member.path),
    ...given({ bind: bind === undefined || isLoopback(bind) ? undefined : bind }),
  });
  const db = listed.db.map((replica) => named(replica, listed.metadata.path));
  const nodes = [...listed.nodes.map((node) => named(node, listed.base_path)), ...added];
  // A replica that moves to another host takes the ports of the first one there, if it can.
  const seeds = [
    ...listed.discovery.seeds,
    ...db,
    ...db.slice(0, 1).flatMap(({ port }) => added.map(({ host }) => ({ host, port }))),
  ];
  // A store that began in one folder has these from the file of its conversion, which a config with nodes doesn't read.
  const laidOver = {
    archive: { disks: listed.archive.disks },
    objects: { inline: `${listed.objects.inline}B` },
    metadata: { move_replicas: listed.metadata.move_replicas },
  };
  return mergeTables('nodes' in tables ? {} : laidOver, tables, {
    backend: 'distributed',
    node_host: own,
    rs: listed.rs,
    nodes,
    ...(db.length > 0 && { db, discovery: { seeds: [...new Set(seeds.map(formatAddress))].slice(0, 64) } }),
  });
}

/** Returns the config of a new host. It finds the replicas by the seeds, and gets one when the store moves it there. */
function hostText(
  tables: Tables,
  { config, host, order }: { readonly config: Config; readonly host: string; readonly order: HostsToAdd },
): string {
  const shared = Object.entries(tables).filter(([key]) => ![...ownKeys, 'db', 'cluster'].includes(key));
  const { metrics_token_file: token } = config.admin;
  const { key_file: keys } = config.encryption;
  const own = {
    host: ['0.0.0.0', '::'].includes(config.host) ? config.host : host,
    base_path: '.',
    cluster: {
      secret_file: placeBelow(config, config.cluster.secret_file),
      certs_dir: dirname(placeBelow(config, join(certificateDirectory(config), 'ca.pem'))),
    },
    admin: { bind: undefined, metrics_token_file: token === '' ? undefined : placeBelow(config, token) },
    ...(keys !== '' && { encryption: { key_file: placeBelow(config, keys) } }),
    metadata: { path: undefined },
    disks: { offered: undefined },
    ...(hasSeeds(config) && {
      discovery: { seeds: config.discovery.seeds.map(formatAddress), ...databaseKeys(config) },
    }),
    nodes: config.nodes.map(({ id, host: at, port, path }) => ({
      id,
      host: at,
      port,
      path: below(config.base_path, path),
    })),
  };
  const text = `# The config of s3d on ${host}. s3d reads it when it starts.\n${stringify(mergeTables(Object.fromEntries(shared), own))}`;
  return order.disks.length === 0 ? text : withMarkHints(text);
}

/** Paths below the base path stay relative, so that the folder can still be moved. */
function below(root: string, path: string): string {
  const place = relative(root, path);
  return place === '' || place.startsWith('..') || isAbsolute(place) ? path : place;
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
