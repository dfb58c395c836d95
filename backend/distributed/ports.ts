import type { ShardStorage } from '../../shards/shard_storage.ts';
import type { CachedBlocks } from '../../shards/store/cached_blocks.ts';

/** Member of the cluster that stores shards. It can be up or down. */
export interface ShardNode {
  readonly id: number;
  /** Name of the host. Nodes on the same host fail together. */
  readonly host: string;
  /** Failure domains above the host. A zone has racks, and a rack has hosts. */
  readonly zone?: string | undefined;
  readonly rack?: string | undefined;
  /** Relative share of the shards: weight 2 gets about twice as many as weight 1. Above 0 (default 1). */
  readonly weight?: number;
  /** Whether the cluster uses balanced placement, the same for all members (default false). */
  readonly isBalanced?: boolean | undefined;
  /** ID of the node's erasure set. Undefined on the free ring. */
  readonly set?: number | undefined;
  /** Number of nodes in a complete erasure set, the same for all members. Undefined on the free ring. */
  readonly setSize?: number | undefined;
  /**
   * Whether the node accepts no new shards, because its shards are being moved to other nodes or are gone already
   * (default false).
   */
  readonly emptying?: boolean;
  /** Whether the node runs in this process (default false). */
  readonly isLocal?: boolean;
  /** The node's shards, in this process or behind the network transport. */
  readonly storage: ShardStorage;
  state(): NodeState;
  /** Returns the protocol of this process's connection to the node, if it has one. */
  readonly protocol?: () => string | undefined;
  /** Returns the reader of the node's blocks in the page cache, if the node is in this process and is up. */
  readonly cachedBlocks?: () => CachedBlocks | undefined;
}

/** `suspect`: silent for a second. `down`: treated as failed until it answers again. */
export type NodeState = 'up' | 'suspect' | 'down';

/**
 * Returns all members in any state. The data of a node that is no longer a member counts as lost. A list should be
 * marked as `unchanging`, and be replaced when a member changes. Otherwise each object costs time for every member.
 */
export type Membership = () => readonly ShardNode[];

/** Time limits. The defaults suit a cluster; tests use shorter ones. */
export interface Timing {
  /** A write stops using a node that has been suspect for this long. */
  readonly suspectGraceMs: number;
  /**
   * A transfer is aborted if the node makes no progress for this long. Time in which the node waits for data doesn't
   * count.
   */
  readonly stallMs: number;
  /**
   * Minimum time for which a write waits for the last shards, once enough are stored. Shards that take longer are given
   * up and repaired later.
   */
  readonly lateMs: number;
  /** Interval at which running writes check their nodes. */
  readonly pollMs: number;
  /** Deadline for a short call to one node, such as a delete or stat. */
  readonly callMs: number;
  /** Delay after which a read requests another shard (a hedged request), until measured times are available. */
  readonly hedgeMs: number;
  /** Lower limit for the measured hedge delay. */
  readonly minHedgeMs: number;
  /** A short read that has waited this long for a block sends a hedged request even if the budget for these is used up. */
  readonly maxHedgeMs: number;
  /** Time for which a read retries when too few nodes answer. */
  readonly unavailableMs: number;
}

export const defaultTiming: Timing = {
  suspectGraceMs: 1000,
  stallMs: 10_000,
  lateMs: 500,
  pollMs: 100,
  callMs: 10_000,
  hedgeMs: 100,
  minHedgeMs: 20,
  maxHedgeMs: 1000,
  unavailableMs: 8000,
};
