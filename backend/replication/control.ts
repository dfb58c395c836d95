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
   * @throws as `retry`; BackendError InvalidArgument for a wrong cursor; RemoteError
   */
  compare(request: CompareRequest): Promise<ComparePage>;
}

export interface RouteStatus extends Route {
  /** Number of versions and deletions that wait, including the failed ones. */
  readonly backlog: number;
  readonly backlogBytes: number;
  readonly failed: number;
  /** Time for which the oldest entry has waited, or 0. SSE-C, and deletions that a lock has stopped, don't count. */
  readonly oldestAgeMs: number;
  /** Whether the four numbers come from a sample, because the queue is long. */
  readonly isEstimate: boolean;
  /** Whether existing objects are still being queued, or looked for at the destination. */
  readonly isBackfilling: boolean;
  /** Whether the destination may lack versions that count as sent, because it has changed or refuses to be asked. */
  readonly isUnconfirmed: boolean;
  /** Up to ten of the failed versions. */
  readonly failures: readonly { readonly key: string; readonly versionId: string; readonly error: string }[];
  /** Absent if nothing waits, and the destination is confirmed. */
  readonly lastError?: { readonly message: string; readonly atMs: number };
  readonly lastSuccessMs?: number;
}

export interface CompareRequest {
  readonly bucket: string;
  /** Whether to queue what the destination lacks. Nothing is ever deleted. */
  readonly mend: boolean;
  /** Whether mending may hide newer versions in a store that makes its own IDs. Default: false. */
  readonly force?: boolean | undefined;
  /** `next` of the previous page. */
  readonly cursor?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ComparePage {
  /** Number of this store's versions that were compared. */
  readonly compared: number;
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
   * `content`: the destination has other bytes under its ID. `hidden`: it is current here, but not there. `extra`: only
   * the destination has it. `newer`: it is current here, and the destination has a later version that this store doesn't know.
   * `unfit`: the destination doesn't keep this key as it is.
   */
  readonly kind:
    'pending' | 'failed' | 'missing' | 'attributes' | 'content' | 'hidden' | 'extra' | 'newer' | 'unfit';
  /** Whether this call queued the version. */
  readonly isQueued: boolean;
}
