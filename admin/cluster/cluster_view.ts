import type { ContentLayout } from '../../backend/distributed/locator.ts';
import type { FailedDisk, Health, MetadataArchive, Repair, ShardNode, Suggestion } from './api.ts';
import type { MayFail, ProtectionView } from './protection.ts';
import type { MovingView, RingView, SetView } from './ring_view.ts';
import type { Problem } from './verdict.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';

/** State of the cluster for the admin listener. `server/` collects it from the parts of the system. */
export interface ClusterView {
  readonly clusterId: string;
  /** Undefined until this gateway has read it. */
  dialect?(): DialectName | undefined;
  /** Replicas of the metadata database. Empty for the filesystem backend. */
  databases(): Promise<readonly DatabaseView[]>;
  /** Whether `databases` stands for PostgreSQL, whose roles mean nothing. */
  readonly usesPostgres?: boolean;
  nodes(): Promise<readonly NodeView[]>;
  /** Division of the hash ring. Absent for the filesystem backend. */
  ring?(): RingView;
  /** Erasure sets. Absent or empty if the cluster has none. */
  sets?(): readonly SetView[];
  repair(): Promise<RepairView>;
  /** Reasons why requests can't be served now, one line each. Empty if they can. */
  obstacles(): Promise<readonly string[]>;
  /** Asks the nodes for their time, and describes those whose clocks are behind this host's, one line each. */
  earlierClocks?(): Promise<readonly string[]>;
  /** Further reasons why new objects can't be stored now, one line each. Everybody may read them. */
  writeObstacles(): Promise<readonly Problem[]>;
  /** Reasons why clients should use the paired site, although this one takes their writes. Everybody may read them. */
  diversions?(): Promise<readonly Problem[]>;
  disks(): Promise<readonly DiskView[]>;
  /** Directories that hold data, as far as they are known. */
  directories?(): Promise<readonly DirectoryView[]>;
  /** While the disks sleep, the time of the last synced write to each, in milliseconds since 1970. */
  checkedBeforeSleepMs?(): number | undefined;
  /** Directories of all hosts that are out of service while their processes run; undefined if unknown. Only in a cluster. */
  failedDisks?(): Promise<readonly FailedDiskView[] | undefined>;
  /** Problems that don't stop requests but need the operator, one line each. */
  warnings?(): Promise<readonly Problem[]>;
  /** Warnings about changes that still have to give the store its protection. They are costly, so only administrators see them. */
  changes?(): Promise<readonly string[]>;
  /** Reads the members, which the other sources know only from a poll. Resolves with whether they have changed since the call. */
  wasOutdated?(): Promise<boolean>;
  /** Weaknesses of the layout that the operator may have chosen, one line each. Only for administrators. */
  notes?(): Promise<readonly string[]>;
  /** What would make the store safer, although nothing is wrong. Only for administrators. */
  suggestions?(): Promise<readonly Suggestion[]>;
  recoveryFiles?(): Promise<Health['recovery_files']>;
  /** The archives of the metadata that are turned on; undefined if unknown. */
  archives?(): Promise<readonly MetadataArchive[] | undefined>;
  /** Notes about policies with parts that never apply. They have names, so only administrators see them. */
  policies?(): Promise<readonly string[]>;
  /** What may fail now. Absent for the filesystem backend, like `protectionOf`. */
  protection?(): Promise<ProtectionView>;
  /** What may fail for some content, of whose shards those with the indexes `usable` were found. */
  protectionOf?(content: ContentLayout, usable: readonly number[]): Promise<ContentProtection>;
  /** Drops cached results, so that the next answer shows a change that was just made. */
  invalidate?(): void;
}

export interface ContentProtection {
  readonly mayFail: MayFail;
  /** Whether a failure domain has more of the shards than the members require. */
  readonly isCrowded: boolean;
}

export interface DatabaseView {
  readonly id: number;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  readonly up: boolean;
  /** True for a learner that is never promoted; absent otherwise. */
  readonly read_replica?: boolean;
  /** Reason why the database takes no writes although it answers. Only a leader has it. */
  readonly write_obstacle?: string;
  /** Position in the replicated log. Absent if the replica doesn't answer, like `disk`. */
  readonly progress?: { readonly commitIndex: number; readonly appliedIndex: number };
  readonly disk?: Omit<DiskView, 'name'>;
}

export interface DiskView {
  /** User of the disk, such as `node 2` or `metadata`. */
  readonly name: string;
  /** Undefined if the disk or its host doesn't answer. */
  readonly freeBytes: number | undefined;
  /** Whether only the reserve is left, so that new data is refused. */
  readonly isFull: boolean;
}

export interface DirectoryView {
  readonly role: 'node' | 'db' | 'content' | 'metadata' | 'bucket';
  /** ID of the node or replica. */
  readonly id?: number;
  readonly bucket?: string;
  readonly host: string;
  readonly path: string;
  /** Number of its file system on that host. Undefined if it wasn't measured, like `sizeBytes`. */
  readonly device?: number | undefined;
  readonly sizeBytes?: number | undefined;
  readonly freeBytes?: number | undefined;
  /** Version of the process that last recorded the directory, and its start in milliseconds since 1970. */
  readonly version?: string;
  readonly startedMs?: number;
  /** Whether the config of its process names only one replica, and no seeds. */
  readonly needsSeeds?: boolean | undefined;
  /** Whether its disk also has `base_path`, so that the process can't start without that disk. */
  readonly hasBasePath?: boolean | undefined;
}

/**
 * Directory of a shard node or database replica that is out of service because of its disk. In the state `opening`, the
 * disk works, but the directory is still being read. `reason` is an error message, or the result of the failed probe.
 */
export type FailedDiskView = FailedDisk;

export interface NodeView extends Pick<
  ShardNode,
  'id' | 'host' | 'port' | 'weight' | 'zone' | 'rack' | 'protocol'
> {
  /** Whether the node answers. A node that was removed for good is not expected to. */
  readonly state: 'up' | 'suspect' | 'down' | 'removed';
  /** Erasure set of the node. Absent on the free ring. */
  readonly set?: number | undefined;
  /**
   * Role of the node in the placement of shards. Only an `active` node gets new shards. The shards of a `draining` or
   * `removing` node are being moved to other nodes.
   */
  readonly membership: 'active' | 'draining' | 'drained' | 'removing' | 'removed';
  /** Bytes on disk that the node's shards use. Absent if the node doesn't answer, like `freeBytes` and `shards`. */
  readonly usedBytes?: number;
  readonly freeBytes?: number;
  readonly shards?: number;
  /** True while the node may have lost shards without the metadata saying so. */
  readonly isUnchecked?: true;
}

/** State of the repair of missing shards, of rebalancing and of the orphan audit. */
export interface RepairView {
  /** Number of objects with shards that are missing, or on nodes that are down. */
  readonly objects: number;
  /** Whether the figures come from a sample. */
  readonly isEstimated?: boolean;
  /** Bytes of the shards to rebuild. */
  readonly bytes: number;
  /** Estimated seconds until all objects are repaired, at the configured repair rate. */
  readonly etaSeconds: number;
  /**
   * Numbers of objects with missing shards. Entry `i` counts the objects that can lose `i` more shards and still be
   * read.
   */
  readonly bySpare: readonly number[];
  /** Reasons why shards are missing or must be moved, one line each. */
  readonly reasons: readonly string[];
  /**
   * Reasons why more objects may have missing shards than are known yet, one line each. Absent or empty if all objects
   * were checked.
   */
  readonly comparing?: readonly string[];
  readonly rebalance: RebalanceView;
  readonly audit: AuditView;
}

export interface RebalanceView {
  readonly active: boolean;
  /** Whether `objectsLeft` isn't known yet, because the search for objects to move has only begun. */
  readonly counting?: boolean;
  /** Whether an administrator has stopped rebalancing. */
  readonly stopped?: boolean;
  readonly objectsLeft: number;
  readonly bytesLeft: number;
  readonly etaSeconds: number;
  readonly movedObjects: number;
  readonly movedBytes: number;
  /** Number of objects that the current rebalancing run couldn't move. The next run tries again. */
  readonly waiting: number;
  /** Number of objects that must move because a failure domain has too many of their shards. */
  readonly crowded?: number;
  /** Whether more objects may be crowded, because not all placements have been checked yet. */
  readonly unchecked?: boolean;
  /** Full nodes for which repairs or moves wait, because no other node can take the shards. */
  readonly fullNodes?: readonly number[];
  /** What is being moved. Only meaningful while rebalancing is active. */
  readonly moving?: MovingView;
}

export interface AuditView {
  /** Whether deletions are halted, because the metadata may not list everything that was stored. */
  readonly halted: boolean;
  /** Reason for the halt. */
  readonly reason?: string | undefined;
  /** End of the last audit in milliseconds since 1970; undefined before the first one. */
  readonly finishedMs?: number | undefined;
  readonly orphans: number;
  readonly deleted: number;
  /**
   * Nodes with so many orphans that the operator must approve their deletion. For the filesystem backend, `node` is 0.
   */
  readonly awaitingApproval: Repair['audit']['asking'];
}

export const nothingToMove: RebalanceView = {
  active: false,
  objectsLeft: 0,
  bytesLeft: 0,
  etaSeconds: 0,
  movedObjects: 0,
  movedBytes: 0,
  waiting: 0,
};

export const nothingToRepair: RepairView = {
  objects: 0,
  bytes: 0,
  etaSeconds: 0,
  bySpare: [],
  reasons: [],
  rebalance: nothingToMove,
  audit: { halted: false, orphans: 0, deleted: 0, awaitingApproval: [] },
};
