/** The configs of a machine that becomes a host, and of the new hosts. Nothing here reads or writes. */
import { dirname, isAbsolute, join, relative } from 'node:path';
import { stringify } from 'smol-toml';
import { given } from '../../base/given.ts';
import { formatAddress, isLoopback } from '../../base/http/address.ts';
import { certificateDirectory } from '../../server/certificates/cluster_identity.ts';
import { ownKeys } from '../../server/cluster/join_endpoint.ts';
import type { Config } from '../../server/config/config.ts';
import { databaseKeys, hasSeeds } from '../../server/config/discovery.ts';
import { movePort } from '../../server/config/port_shift.ts';
import type { DbConfig, NodeConfig } from '../../server/config/roles.ts';
import { placeBelow } from '../plan/bundle.ts';
import { clusterPorts, type Hardware } from '../plan/cluster_choice.ts';
import { mergeTables, type Tables } from '../plan/config_tables.ts';
import { withMarkHints } from '../plan/config_text.ts';

/** New IDs begin at a multiple of this. The metadata may have reserved some that this machine's files don't show. */
const idStep = 100;

/** Returns the shard nodes of the new hosts. Their ports follow the port for clients, as those of a machine do. */
export function newNodes(config: Config, { hosts, disks }: Hardware): NodeConfig[] {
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
export function machineTables(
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
    // Only the disks of a single machine can sleep.
    ...(listed.disks.sleep_after !== undefined && { disks: { sleep_after: undefined } }),
    ...(db.length > 0 && { db, discovery: { seeds: [...new Set(seeds.map(formatAddress))].slice(0, 64) } }),
  });
}

/** Returns the config of a new host. It finds the replicas by the seeds, and gets one when the store moves it there. */
export function hostText(
  tables: Tables,
  { config, host, disks }: { readonly config: Config; readonly host: string } & Pick<Hardware, 'disks'>,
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
  return disks.length === 0 ? text : withMarkHints(text);
}

/** Paths below the base path stay relative, so that the folder can still be moved. */
function below(root: string, path: string): string {
  const place = relative(root, path);
  return place === '' || place.startsWith('..') || isAbsolute(place) ? path : place;
}
