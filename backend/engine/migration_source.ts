import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Batch, Condition, Operation, ScanPage, ScanRequest } from '../../s3db/database.ts';
import type { Authorize, Bucket } from '../backend.ts';
import { disksRemote } from '../remotes/remote.ts';
import type { BucketRow } from './rows/bucket_row.ts';

/** The store that a bucket with the setting `migration` is moving in from. `backend/migration` implements it. */
export interface MigrationSource {
  /** Refuses a request for a bucket that doesn't exist here only because it could not move in yet. */
  readonly checkAbsent?: (bucket: string) => Promise<void>;
  /** Refuses a new setting `replication` that leads back to the source. */
  readonly checkReplication?: (bucket: Bucket, setting: string) => Promise<void>;
  /** Returns what ends the migration in the batch that deletes its bucket. It refuses unless nothing is left to arrive. */
  readonly endWithBucket?: (bucket: BucketRow & Bucket, signal: AbortSignal | undefined) => Promise<Batch>;
  /** Returns undefined if no rules of the source wait, or if the migration has been finished since the bucket was read. */
  readonly heldRules?: (bucket: Bucket) => Promise<HeldRules | undefined>;
  /** Resolves when the key's rows are complete: every version that the source has is here, or was deleted here. */
  readonly admit: (
    bucket: BucketRow & Bucket,
    request: { readonly key: string; readonly authorize: Authorize },
  ) => Promise<void>;
  /** Returns the page that the scan will have when everything has arrived. */
  readonly scan: (bucket: BucketRow & Bucket, listing: Listing) => Promise<ScanPage>;
}

/** Lifecycle rules that wait for the finish of a migration. */
export interface HeldRules {
  /** The bucket's settings as clients see them. */
  readonly settings: Bucket['settings'];
  readonly unchanged: Condition;
  readonly replace: (text: string | undefined) => Operation;
}

/** A listing, and the scan that answers it. */
export interface Listing {
  readonly scan: ScanRequest & { readonly table: 'objects' | 'versions' };
  readonly prefix: string;
  readonly delimiter?: string;
  /** Key or common prefix after which the page starts. If it starts within this key, the key must have been admitted. */
  readonly marker: string | undefined;
  readonly signal?: AbortSignal;
}

/** Returns whether a migration keeps the bucket from being deleted. Only the listing of MinIO's disks is known to be complete. */
export function isHeldByMigration({ settings }: Bucket, dialect: Dialect): boolean {
  const text = settings.get('migration');
  if (text === undefined) return false;
  return !dialect.deletionOfMovingBucket || (JSON.parse(text) as { remote: string }).remote !== disksRemote;
}
