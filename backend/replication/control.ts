import type { ComparisonResult, differenceKinds } from '../engine/rows/comparison_rows.ts';
import type { Route } from '../replication_configuration.ts';

/** What operators can ask of replication. It works on every gateway, whichever of them sends. */
export interface ReplicationControl {
  /**
   * Returns the routes of one bucket, or of all. It reads up to 10,000 queue entries of each.
   * @throws BackendError NoSuchBucket
   */
  status(bucket?: string): Promise<RouteStatus[]>;
  /**
   * Ends the pauses after the bucket's refusals and outages.
   * @throws BackendError NoSuchBucket; InvalidRequest without an enabled rule
   */
  retry(bucket: string): Promise<void>;
  /**
   * Compares one page of the versions that the rules select, including replicas and versions from before the rules.
   * The last page of a route with scheduled comparisons stores the result as that route's.
   * @throws as `retry`; BackendError InvalidArgument for a wrong cursor; RemoteError
   */
  compare(request: CompareRequest): Promise<ComparePage>;
}

export interface RouteStatus extends Route {
  /** Number of versions and deletions that wait, including the failed ones. */
  readonly backlog: number;
  readonly backlogBytes: number;
  readonly failed: number;
  /** Time for which the oldest entry has waited, or 0. SSE-C that the destination can't take, and deletions that a lock has stopped, don't count. */
  readonly oldestAgeMs: number;
  /** Whether the four numbers come from a sample, because the queue is long. */
  readonly isEstimate: boolean;
  /** Whether existing objects are still being queued, or looked for at the destination. Between paired sites, also while they are sent. */
  readonly isBackfilling: boolean;
  /** Whether the destination may lack versions that count as sent, because it has changed or refuses to be asked, or a paired site refuses an existing version. */
  readonly isUnconfirmed: boolean;
  /** Up to ten of the failed versions. */
  readonly failures: readonly { readonly key: string; readonly versionId: string; readonly error: string }[];
  /** Absent if nothing waits, and the destination is confirmed. */
  readonly lastError?: { readonly message: string; readonly atMs: number };
  readonly lastSuccessMs?: number;
  /** Absent unless the configuration has `comparison`. */
  readonly comparison?: ComparisonStatus;
}

export interface ComparisonStatus {
  readonly intervalMs: number;
  readonly sampleShare: number;
  /** Result of the last complete comparison. It is `unknown` if this destination was never compared. */
  readonly verdict: 'unknown' | 'equal' | 'different';
  readonly last?: ComparisonResult;
  readonly isRunning: boolean;
  /** Whether none has ended for two intervals. */
  readonly isOverdue: boolean;
  /** Whether the job has failed several times in a row. */
  readonly isFailing: boolean;
  /** Absent once the job has done another step. */
  readonly lastError?: { readonly message: string; readonly atMs: number };
}

export interface CompareRequest {
  readonly bucket: string;
  /** Whether to queue what the destination lacks. Nothing is ever deleted. */
  readonly mend: boolean;
  /** Whether mending may hide newer versions in a store that makes its own IDs, and sends what is `deleted`, `undeleted` or `ambiguous`. Default: false. */
  readonly force?: boolean | undefined;
  /** Share of the versions, from 0 to 1, whose bytes are compared. Default: 0. */
  readonly sampleShare?: number | undefined;
  /** `next` of the previous page. */
  readonly cursor?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ComparePage {
  /** Number of this store's versions that were compared. */
  readonly compared: number;
  /** Number of those whose bytes were compared. */
  readonly sampled: number;
  readonly differences: readonly Difference[];
  /** Absent on the last page. */
  readonly next?: string;
}

export interface Difference {
  readonly destination: string;
  readonly key: string;
  readonly versionId: string;
  /**
   * `pending` and `failed`: it is in the queue. `missing`: the destination lacks it. `attributes`: tags or lock differ.
   * `content`: the destination has other bytes under its ID, or a side can't read them. `hidden`: it is current here, but not there. `extra`: only
   * the destination has it. `newer`: it is current here, and the destination has a later version that this store doesn't know.
   * `unfit`: the destination doesn't keep this key as it is. `incoming`: it is in the queue of the other s3d.
   * `deleted`: a client has deleted it on one side, and the other one only keeps its bytes. `undeleted`: the other side still has
   * it in its place. `ambiguous`: the sites have different current versions, and no record says which is right. Only paired buckets have these three.
   */
  readonly kind: (typeof differenceKinds)[number];
  /** Whether this call queued the version. */
  readonly isQueued: boolean;
}
