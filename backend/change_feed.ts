import type { RequestOrigin } from './backend.ts';
import type { ObjectEvent } from './object_changes.ts';

/** One bucket, or all buckets of an account, including those that are created later. */
export type WatchScope = { readonly bucket: string } | { readonly account: string };

/** A committed change of an object or a bucket. */
export interface WatchedChange {
  readonly event: ObjectEvent | 'BucketCreated:*' | 'BucketRemoved:*';
  readonly bucket: string;
  readonly bucketId: Uint8Array;
  /** Account that owns the bucket. */
  readonly account: string;
  /** Whether the bucket had a policy at the time of the change. */
  readonly hadPolicy: boolean;
  /** Empty for the events of a bucket. */
  readonly key: string;
  readonly atMs: number;
  readonly versionId?: string | undefined;
  readonly sizeBytes?: number | undefined;
  readonly etag?: string | undefined;
  /** Whether only a listing of versions shows the change. */
  readonly isUnlisted?: boolean | undefined;
  readonly origin?: RequestOrigin | undefined;
}

export interface WatchRequest {
  readonly scope: WatchScope;
  /** Selects the changes that the watch keeps. */
  readonly wants: (change: WatchedChange) => boolean;
  /** Ends the watch. */
  readonly signal: AbortSignal;
}

export interface Watch {
  /**
   * Returns the next changes, or none if there are none within `waitMs`.
   * @throws BackendError as soon as a change may have been missed, and from then on
   */
  take(waitMs: number): Promise<readonly WatchedChange[]>;
}

/** Reports the changes that any gateway commits. */
export interface ChangeFeed {
  /**
   * Begins a watch. It gets every change that is committed after this has resolved, and perhaps a few from just before.
   * @throws BackendError NoSuchBucket, NotImplemented, SlowDown, ServiceUnavailable
   */
  watch(request: WatchRequest): Promise<Watch>;
}
