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
  /** A time at which the other site had not deleted the version: when it was first queued, or last checked. */
  readonly knownMs: number;
  /** Whether a walk has queued a version that the other site once had. */
  readonly isOfWalk: boolean;
  /** Whether an entry of the key that goes before it is held back. It then goes only if a grant waits for it. */
  readonly isOutOfTurn?: boolean;
}

/** Says that a shipment may go. */
export interface Admission {
  /** Hashes of the settings for access that each site had. The other one refuses the shipment if it has changed them since. */
  readonly terms?: readonly string[];
  /** Whether the other site is meant to refuse the terms. The shipment then only asks whether that site has deleted the version. */
  readonly isProbe?: boolean;
}
