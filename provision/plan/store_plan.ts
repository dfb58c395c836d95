import { join } from 'node:path';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { given } from '../../base/given.ts';
import { movePort, movePorts } from '../../server/config/port_shift.ts';
import type { NodeConfig } from '../../server/config/roles.ts';
import { databasePlaces, placesOf } from './places.ts';
import { clusterPorts, type ClusterChoice } from './cluster_choice.ts';

/** A shard node or a database replica. */
export type Member = Pick<
  NodeConfig,
  'id' | 'host' | 'bind' | 'port' | 'path' | 'zone' | 'rack' | 'require_mark'
>;

/** The erasure code of a store, and the disks and ports of its members. The keys are the config's, so a config is a plan too. */
export interface StorePlan {
  readonly rs: CodeShape;
  readonly nodes: readonly Member[];
  readonly db: readonly (Member & { readonly raft_port: number })[];
}

/** Folders that a store has on a disk. */
export const foldersOnDisk = { node: 'shards', db: 'db' } as const;

/** Folder below each DIR of `s3d server` that holds everything of s3d. */
export const ownFolder = '.s3d.sys';

/**
 * Distance between the ports of the databases of one machine, which follow the port for clients. It is no round number,
 * so that stores on ports such as 8443, 8444, 8453 and 8543 don't get in each other's way.
 */
export const dbPortStep = 19;

const loopback = '127.0.0.1';

/** Plans a store on the disks of one machine, given the store's folder on each disk and the port for clients. */
export function planMachine(
  folders: Readonly<Record<'nodes' | 'db', readonly string[]>>,
  { code, port }: { readonly code: CodeShape; readonly port: number },
): StorePlan {
  const nodes = folders.nodes.map((folder, at) => ({
    host: loopback,
    port: movePort(clusterPorts.node + at, port - 8443),
    path: join(folder, foldersOnDisk.node),
    require_mark: true,
  }));
  const db = folders.db.map((folder, at) => ({
    host: loopback,
    ...movePorts({ port, raft_port: port + 1000 }, (at + 1) * dbPortStep),
    path: join(folder, foldersOnDisk.db),
    require_mark: true,
  }));
  return { rs: code, nodes: numbered(nodes, 0), db: numbered(db, 1) };
}

/**
 * Plans a database and five shard nodes, the minimum for RS(3,2). The ports are those of the example configs, and those of
 * the database move with the port for clients. The shard nodes don't open theirs while one process runs all of them.
 */
export function planOneFolder(port: number): StorePlan {
  const { db, raft, node } = clusterPorts;
  return {
    rs: { data: 3, parity: 2 },
    nodes: Array.from({ length: 5 }, (_, id) => ({
      id,
      host: loopback,
      port: node + id,
      path: `shards/node-${id}/`,
    })),
    db: [
      { id: 1, host: loopback, ...movePorts({ port: db, raft_port: raft }, port - 8443), path: 'db/node-1/' },
    ],
  };
}

/** Where a host of a cluster has its members. Without paths, they are below its base path. */
interface HostLayout {
  readonly ports: Readonly<Record<keyof typeof clusterPorts, number>>;
  readonly nodePaths: readonly string[];
  readonly dbPath?: string;
  readonly keys?: Pick<Member, 'bind' | 'require_mark'>;
}

/** Plans a cluster. The order of the hosts gives the shard nodes and replicas their IDs. */
export function planCluster(choice: ClusterChoice, layoutOf: (host: string) => HostLayout): StorePlan {
  const nodes = placesOf(choice).flatMap(({ host, zone, rack }, hostAt) => {
    const { ports, nodePaths, keys } = layoutOf(host);
    const paths = nodePaths.length === 0 ? [`shards/node-${hostAt}/`] : nodePaths;
    return paths.map((path, at) => ({
      host,
      port: ports.node + at,
      path,
      ...given({ zone, rack }),
      ...keys,
    }));
  });
  const db = databasePlaces(choice, choice.voters).map(({ host }, at) => {
    const { ports, dbPath = `db/node-${at + 1}/`, keys } = layoutOf(host);
    return { host, port: ports.db, raft_port: ports.raft, path: dbPath, ...keys };
  });
  return { rs: choice.code, nodes: numbered(nodes, 0), db: numbered(db, 1) };
}

function numbered<T>(members: readonly T[], first: number): (T & { readonly id: number })[] {
  return members.map((member, at) => ({ id: first + at, ...member }));
}

/** Returns the shard nodes or replicas that belong to a host. Without a name, it has all of them. */
export function ownMembers<T extends { readonly host: string }>(
  members: readonly T[],
  name: string | undefined,
): T[] {
  return members.filter(({ host }) => name === undefined || host === name);
}
