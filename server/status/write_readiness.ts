import type { DatabaseView, DiskView, NodeView } from '../../admin/cluster/cluster_view.ts';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { writeQuorum, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { completeSets } from '../../backend/distributed/placement/erasure_sets.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';

interface Hosts {
  readonly nodes: readonly NodeView[];
  readonly databases: readonly DatabaseView[];
  /** Size of the erasure sets. Undefined on the free ring. */
  readonly setSize?: number | undefined;
}

/** Returns the disks of all shard nodes and database replicas. */
export function clusterDisks({ nodes, databases }: Hosts): DiskView[] {
  return [
    ...nodes
      .filter(({ state }) => state !== 'removed')
      .map((node) => ({ name: `node ${node.id}`, freeBytes: node.freeBytes, isFull: isFull(node) })),
    ...databases.map(({ id, disk }) => ({ name: `db ${id}`, freeBytes: undefined, isFull: false, ...disk })),
  ];
}

/** Like `clusterWriteObstacles`, but writes are unknown if they depend on nodes that have not told their free space. */
export function clusterWriteProblems(hosts: Hosts, rs: CodeShape): Problem[] {
  const obstacles = clusterWriteObstacles(hosts, rs);
  if (obstacles.length > 0) return obstacles;
  const nodes = hosts.nodes.map((node) => ({ ...node, freeBytes: node.freeBytes ?? 0 }));
  const isCertain = clusterWriteObstacles({ ...hosts, nodes }, rs).length === 0;
  return isCertain ? [] : [unread('the free space of the disks')];
}

/** Returns the reasons why a cluster that serves reads can't store an object with this erasure code. */
function clusterWriteObstacles({ nodes, databases, setSize }: Hosts, rs: CodeShape): string[] {
  const obstacles: string[] = [];
  const usable = nodes.filter(
    (node) => node.membership === 'active' && node.state !== 'down' && !isFull(node),
  );
  const needed = writeQuorum(rs);
  if (usable.length < needed)
    obstacles.push(`${usable.length} shard nodes are up and have space; writing needs ${needed}`);
  else if (setSize !== undefined) {
    const active = nodes.filter((node) => node.membership === 'active');
    const counts = completeSets(active, setSize).map(
      ({ id }) => usable.filter(({ set }) => set === id).length,
    );
    if (counts.every((count) => count < needed))
      obstacles.push(`no complete erasure set has ${needed} nodes that are up and have space`);
  }
  return [...obstacles, ...databaseWriteObstacles(databases)];
}

/** Returns the reason why the database takes no new objects although it answers, if there is one. */
export function databaseWriteObstacles(databases: readonly DatabaseView[]): string[] {
  const voters = databases.filter((db) => db.read_replica !== true && db.role !== 'learner');
  const full = voters.filter(({ disk }) => disk?.isFull === true);
  if (full.some(({ role }) => role === 'leader')) return ["the disk of the database's leader is full"];
  return full.length > 0 && 2 * full.length >= voters.length
    ? ['the disks of most database replicas are full']
    : [];
}

/**
 * Adds to the leader why the database takes no writes, if that is so.
 * @param isFailing whether this process's own writes fail
 */
export function withWriteObstacle(databases: readonly DatabaseView[], isFailing: boolean): DatabaseView[] {
  const [obstacle = isFailing ? "the gateway's writes fail; its log has the reason" : undefined] =
    databaseWriteObstacles(databases);
  return databases.map((db) =>
    db.role === 'leader' && obstacle !== undefined ? { ...db, write_obstacle: obstacle } : db,
  );
}

export function isFull({ freeBytes = Infinity }: NodeView): boolean {
  return freeBytes < RESERVE_BYTES;
}
