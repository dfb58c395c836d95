import type { InspectedShard, InspectOptions } from '../../backend/distributed/inspect_shards.ts';
import type { ContentLayout } from '../../backend/distributed/locator.ts';
import type { Inspector } from '../../backend/engine/inspector.ts';

/** What the maintenance routes need of a store. */
export interface Maintenance {
  /** Returns the version of this program. */
  readonly version: () => Promise<string>;
  readonly inspector: Inspector;
  /** Buckets whose objects are the files of a directory. The metadata doesn't know their objects. */
  readonly servedBuckets: readonly string[];
  /** Absent on the filesystem backend. */
  readonly cluster?: ClusterMaintenance | undefined;
  /** The scrubber of the filesystem backend. */
  readonly fileScrub?: Scrubbing | undefined;
}

export type Scrubbing = Pick<ClusterMaintenance, 'scrub' | 'orderScrub'>;

/** Background work of a cluster. Its state is in the metadata and on the nodes, so every gateway shows the same. */
export interface ClusterMaintenance {
  readonly code: { readonly data: number; readonly parity: number };
  heal(): Promise<HealState>;
  /** Has all objects compared with the nodes that are up. Returns the other nodes. */
  startHeal(): Promise<readonly number[]>;
  /** Asks all nodes, which makes them read the order at once. */
  scrub(): Promise<ScrubState>;
  orderScrub(order: 'start' | 'pause' | 'resume'): Promise<void>;
  /** `isPending`: the members have changed, and nothing has looked yet at what that means for the objects. */
  rebalance(): Promise<{ readonly isStopped: boolean; readonly isPending: boolean }>;
  switchRebalance(order: 'start' | 'stop'): Promise<void>;
  shards(content: ContentLayout, options: InspectOptions): Promise<readonly InspectedShard[]>;
}

export interface HealState {
  /** Share of the objects that are still to be compared with the nodes, 0 to 1. Undefined if no comparison is due. */
  readonly left: number | undefined;
  /** End of the last comparison, in milliseconds since 1970. */
  readonly finishedMs: number | undefined;
  /** Whether any object waits for repair. */
  readonly hasRepairs: boolean;
}

export interface ScrubState {
  readonly isPaused: boolean;
  readonly bytesPerSecond: number;
  readonly isAutomatic?: boolean;
  readonly intervalMs: number;
  /** True on the filesystem backend, whose folder is node 0. */
  readonly hasFiles?: true;
  readonly nodes: readonly NodeScrub[];
}

export interface NodeScrub {
  readonly id: number;
  /** `unsupported`: the node runs an earlier version, which scrubs by its schedule alone. */
  readonly state: 'running' | 'paused' | 'idle' | 'unreachable' | 'unsupported';
  readonly startedAtMs?: number | undefined;
  readonly finishedAtMs?: number | undefined;
  readonly checkedBytes?: number;
  readonly totalBytes?: number;
  readonly damagedRanges?: number;
  readonly damagedShards?: number;
}
