import type { Batch, ScanPage, ScanRequest } from '../database.ts';
import type { LogFeed } from '../backup/archive/log_feed.ts';
import type { Outcome } from '../tables/request_memory.ts';
import type { DbAddress } from '../cluster/db_address.ts';
import type { ReplicaList } from '../cluster/replica_list.ts';

/** Functions of a replica for the REST routes. All timeouts are in milliseconds from the call. */
export interface DatabaseService {
  /**
   * Applies a batch.
   * @throws UnavailableError, UnknownOutcomeError, InvalidRequestError, ReplicaFailedError
   */
  write(
    batch: Batch,
    request: { readonly requestId: Uint8Array; readonly timeoutMs: number },
  ): Promise<Outcome>;
  get(table: string, key: Uint8Array, read: ReadRequest): Promise<Uint8Array | undefined>;
  scan(request: ScanRequest, read: ReadRequest): Promise<ScanPage>;
  /**
   * Returns the current log time, by which request IDs are judged, in milliseconds since 1970.
   * @throws the same errors as `get`
   */
  time(timeoutMs: number): Promise<number>;
  leader(timeoutMs: number): Promise<LeaderInfo>;
  /** Returns `host:port` of the leader's REST listener, if the leader is known. */
  leaderAddress(): string | undefined;
  status(): StatusInfo;
  /** Returns the metrics in the text format of Prometheus. */
  metrics(): Promise<{ readonly contentType: string; readonly text: string }>;
  /** Whether the replica runs and knows a leader. */
  healthy(): boolean;
  /** Transfers leadership to the replica of a slot and waits until it leads. */
  transfer(id: number, timeoutMs: number): Promise<void>;
  /** Announces the address of a new replica. Once it is started with an empty directory, it joins by itself. */
  join(address: DbAddress, timeoutMs: number): Promise<void>;
  /**
   * Returns a consistent backup of all rows that includes every write acknowledged before the call, in the format of
   * `s3db/state/backup_file.ts`. The stream is aborted if it is not read for a minute.
   */
  backup(timeoutMs: number): Promise<AsyncIterable<Uint8Array>>;
  /** Returns what an archiver reads the log from. Only the leader has it. */
  logFeed(timeoutMs: number): Promise<LogFeed>;
  /** Restores a backup into the empty database, in parts (`s3db/backup/restore.ts`). Only the leader can do this. */
  restoreBegin(id: string, timeoutMs: number): Promise<{ readonly parts: number }>;
  restorePart(
    id: string,
    part: { readonly number: number; readonly batch: Batch },
    timeoutMs: number,
  ): Promise<void>;
  restoreFinish(
    id: string,
    expected: { readonly rows: number; readonly contents: string },
    timeoutMs: number,
  ): Promise<void>;
  /** Compacts this replica's log. Resolves with the last compacted index. */
  snapshot(timeoutMs: number): Promise<{ readonly index: number }>;
  /**
   * Removes the replica of a slot from the cluster and waits until that is committed. Also withdraws the announcement of
   * a replica that hasn't joined yet.
   */
  leave(id: number, timeoutMs: number): Promise<void>;
}

export interface ReadRequest {
  readonly stale: boolean;
  readonly timeoutMs: number;
}

export interface LeaderInfo {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly term: number;
}

/**
 * Answer of `GET /status`. Members are named by the `id` of their `[[db]]`, or by their replica ID as text if the `id`
 * is unknown.
 */
export interface StatusInfo {
  readonly id: number;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'forming' | 'failed';
  readonly term: number;
  readonly leader_id: number | null;
  readonly commit_index: number;
  readonly applied_index: number;
  readonly last_index: number;
  readonly voters: readonly (number | string)[];
  readonly learners: readonly (number | string)[];
  /** The learners that are never promoted. Like `replica_list`, it is absent in the answers of older versions. */
  readonly read_replicas?: readonly number[];
  /** Newest list of the cluster's replicas that this one knows. */
  readonly replica_list?: ReplicaList | null;
  readonly cluster_id: string | null;
  /** ID of this replica. Changes if the replica loses its directory. */
  readonly incarnation: string;
  readonly uptime_s: number;
  /** Reason why the role is `failed` or remains `forming`. */
  readonly failure: string | null;
  readonly log: {
    readonly durable_index: number;
    /** Last compacted index: earlier entries exist only in the state. */
    readonly snapshot_index: number;
    readonly segments: number;
    readonly bytes: number;
    /** Number of fdatasyncs since the process started. */
    readonly syncs: number;
  };
  readonly state: {
    /** Highest timestamp of any applied write. */
    readonly log_time: string | null;
    readonly remembered_requests: number;
    /** Number of rows that were read from the row cache, and from LevelDB, since the state was opened. */
    readonly row_cache_hits: number;
    readonly row_cache_misses: number;
    /** Command version in use, and the newest one that this program supports. */
    readonly command_version: number;
    readonly newest_command_version: number;
    readonly restoring: boolean;
    /**
     * Result of the latest comparison of the replicas' states; null before the first one. `waiting`: some voters have
     * not reported yet. `minority`: a majority has the same rows, but other voters differ. `undecided`: no majority has
     * the same rows.
     */
    readonly comparison: 'waiting' | 'equal' | 'minority' | 'undecided' | null;
    /** Keys of the rows on which no majority of the replicas agrees, in hexadecimal: table, zero byte, key. */
    readonly differing_rows: readonly string[];
  };
  readonly disk: {
    /** Free disk space; null before the first check. */
    readonly free_bytes: number | null;
    /** Free space below which only deletes are accepted. */
    readonly reserve_bytes: number;
    readonly low: boolean;
    /** Size of the state's files. Null unless this replica leads and has measured them. Absent before 0.12.0. */
    readonly state_bytes?: number | null;
  };
  readonly queue: {
    readonly writes_waiting: number;
    readonly writes_waiting_bytes: number;
    /** Writes in the log whose outcome is not known yet. */
    readonly writes_undecided: number;
    readonly reads_waiting: number;
  };
  /** All other replicas that are configured here or joined later. */
  readonly peers: readonly PeerStatus[];
}

interface PeerStatus {
  readonly id: number | string;
  readonly address: string | null;
  readonly member: 'voter' | 'learner' | 'none';
  readonly connection: 'up' | 'suspect' | 'down';
  /** Time since the last Raft message from the replica; null if there was none. */
  readonly last_contact_ms: number | null;
  /** Newest command version that the replica says it supports. */
  readonly command_version: number | null;
  /**
   * Last log index that is known to be durable on the replica. Like the following fields, null unless the replica that
   * answers is the leader.
   */
  readonly match_index: number | null;
  readonly lag_entries: number | null;
  readonly progress: 'probe' | 'replicate' | 'snapshot' | null;
}
