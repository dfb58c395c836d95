import type { Backend, Bucket } from '../backend.ts';

/** The other s3d of a bucket with `readThrough`. `backend/replication` implements it. */
export interface OtherSite extends Pick<Backend, 'getObject' | 'headObject'> {
  readonly describeVersion: NonNullable<Backend['describeVersion']>;
}

/** Something of a paired bucket that is about to go to the other site. */
export interface Shipment {
  /** The bucket as it was read after the version. */
  readonly bucket: Bucket;
  readonly queuedMs: number;
  /** Earliest time at which the version may have been queued, also by an entry that this one has replaced. */
  readonly waitingSinceMs: number;
  /** `QueueEntry.checkedRestoreMs`. */
  readonly checkedRestoreMs?: number | undefined;
  /** Whether a walk has queued a version that the other site once had. */
  readonly isOfWalk: boolean;
  /** Whether an entry of the key that goes before it is held back. It then goes only if a grant waits for it. */
  readonly isOutOfTurn?: boolean;
}

/** Says that a shipment may go. */
export interface Admission {
  /** Hashes of the settings for access that each site had. The other one refuses the shipment if it has changed them since. */
  readonly terms?: readonly string[];
  /**
   * Present for a probe, which only asks whether the other site has deleted the version. It is the time of the restore that
   * has raised this question.
   */
  readonly restoreMs?: number;
}
