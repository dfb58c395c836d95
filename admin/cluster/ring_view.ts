import type { Partition } from '../../backend/distributed/placement/ring_ranges.ts';
import type { Transfer } from '../../backend/distributed/transfer/transfers.ts';
import type { NodeList, Ring } from './api.ts';

/** Division of the hash ring among the shard nodes. RING.md explains the terms. */
export interface RingView {
  /** Number of nodes in a complete erasure set. Undefined for the free ring. */
  readonly setSize: number | undefined;
  readonly membersVersion: number;
  readonly virtualNodes: number;
  /** False if the partitions are estimated from a sample of the ring. */
  readonly isExact: boolean;
  /** Partitions, the largest first. */
  readonly partitions: readonly Partition[];
}

/** Erasure set with the current state of its nodes. */
export interface SetView {
  readonly id: number;
  /** Only an `active` set gets new content. */
  readonly membership: 'active' | 'incomplete' | 'draining' | 'drained';
  /** What the nodes that are up allow for content with the store's code. */
  readonly health: 'ok' | 'degraded' | 'read_only' | 'unavailable';
  readonly nodes: readonly number[];
  /** Number of nodes that answer. */
  readonly up: number;
  /** Weight on the ring. 0 unless the set is active. */
  readonly weight: number;
  readonly virtualNodes: number;
}

/** What rebalancing works on now. */
export interface MovingView {
  /** Share of the ring that the current pass has behind it, from 0 to 1. */
  readonly position: number;
  /** Nodes that all shards must leave. */
  readonly leaving: readonly { readonly node: number; readonly why: string }[];
  /** Shards that are being moved or come next. `from` is null for shards that had no node. */
  readonly transfers: readonly Transfer[];
}

/** A free ring of many nodes has thousands of partitions. */
const maxPartitions = 256;

/** Returns the ring as JSON for `/cluster`. */
export function describeRing(ring: RingView, moving: MovingView | undefined): Ring {
  return {
    placement: ring.setSize === undefined ? 'ring' : 'sets',
    set_size: ring.setSize ?? null,
    members_version: ring.membersVersion,
    virtual_nodes: ring.virtualNodes,
    exact: ring.isExact,
    partition_count: ring.partitions.length,
    partitions: ring.partitions
      .slice(0, maxPartitions)
      .map(({ set, share, holders }) => ({ set: set ?? null, share: rounded(share), holders })),
    moving: moving === undefined ? null : { ...moving, position: rounded(moving.position) },
  };
}

/** Returns the field `sets` of `/cluster` and `/nodes`, which only a cluster with erasure sets has. */
export function describeSets(sets: readonly SetView[] = []): Pick<NodeList, 'sets'> {
  if (sets.length === 0) return {};
  return { sets: sets.map(({ virtualNodes, ...set }) => ({ ...set, virtual_nodes: virtualNodes })) };
}

function rounded(share: number): number {
  return Number(share.toFixed(6));
}

/** Returns one line for each erasure set that needs the operator. */
export function setWarnings(sets: readonly Omit<SetView, 'virtualNodes'>[]): string[] {
  return sets.flatMap(({ id, membership, health, nodes, up }) => {
    if (membership === 'incomplete')
      return [`set ${id} is incomplete: it gets no objects until more nodes join it`];
    const state = `set ${id} has ${up} of ${nodes.length} nodes up`;
    if (health === 'unavailable') return [`${state}: its objects can't be read`];
    return health === 'read_only' ? [`${state}: its objects can be read, but it takes no new ones`] : [];
  });
}
