import type { Condition, Operation } from '../s3db/database.ts';
import type { Bucket, ForeignVersion, ObjectMetadata, RequestOrigin } from './backend.ts';

/** S3's event names for changes of objects, without the prefix `s3:`. */
export type ObjectEvent =
  | 'ObjectCreated:Put'
  | 'ObjectCreated:Post'
  | 'ObjectCreated:Copy'
  | 'ObjectCreated:CompleteMultipartUpload'
  | 'ObjectRemoved:Delete'
  | 'ObjectRemoved:DeleteMarkerCreated'
  | 'Replication:OperationCompletedReplication'
  | 'Replication:OperationFailedReplication'
  | 'LifecycleExpiration:Delete'
  | 'LifecycleExpiration:DeleteMarkerCreated';

/** Change that a metadata batch makes to one object. Quotas and notifications are based on it. */
export interface ObjectChange {
  readonly event: ObjectEvent;
  readonly bucket: Bucket & { readonly id: Uint8Array };
  readonly key: string;
  /** ID of the version that is created or removed. Absent in buckets without versioning. */
  readonly versionId?: string;
  /** The new version. Absent for deletions, also those that create a delete marker. */
  readonly made?: { readonly sizeBytes: number; readonly etag: string; readonly metadata?: ObjectMetadata };
  /** Time of the change in milliseconds since 1970. Later changes of the same key have later times. */
  readonly atMs: number;
  /** Growth of the bucket by this change, negative if it shrinks. All versions count, delete markers don't. */
  readonly growth: Growth;
  /** Whether only a listing of versions shows the change, because it isn't one of the key's current object. */
  readonly isUnlisted?: boolean;
  /** Present if another store created the version. `atMs` is then its time there, which may be before other changes. */
  readonly foreign?: ForeignVersion['kind'];
  /** Whether that store is the other site of a pair. */
  readonly isFromSite?: boolean;
  /** Fields of the version that is removed, for the record that a paired site keeps. */
  readonly removed?: { readonly etag: string; readonly revivedMs?: number };
  /** Whether the rule of a pair removes an old version. No event tells of it, because clients would take the object for deleted. */
  readonly isDiscard?: boolean;
  readonly origin?: RequestOrigin;
  /** Key of the row of the upload that the change completes. */
  readonly uploadKey?: Uint8Array;
}

/** Change that a metadata batch makes to an unfinished upload, without making an object. */
export interface UploadChange {
  /** Key of the upload's row. */
  readonly uploadKey: Uint8Array;
  /** The part that is written. Absent if the upload ends. */
  readonly part?: PartChange;
}

export interface PartChange {
  readonly bucket: ObjectChange['bucket'];
  readonly partNumber: number;
  /** Growth of the upload. A part that replaces another one adds only the difference. */
  readonly growth: { readonly bytes: number; readonly parts: number };
  /** Whether a migration brings the part. */
  readonly isImport: boolean;
}

/** Something that a rule can ask for: a change, or one of MinIO's events for a request that makes or removes no version. */
export interface ReportedEvent extends Omit<ObjectChange, 'event' | 'bucket' | 'growth'> {
  readonly event: string;
  readonly bucket: Bucket;
}

/** Queues an event that belongs to no batch of a change. */
export type EventReporter = (event: ReportedEvent) => Promise<void>;

export interface Growth {
  readonly bytes: number;
  readonly versions: number;
}

/** Operations and conditions that an observer adds to the batch of a change. */
export interface ChangeRows {
  readonly operations: readonly Operation[];
  /** If one of these conditions fails, the change is built again and the observer is called again. */
  readonly conditions?: readonly Condition[];
}

/**
 * Function that is called for every change of an object before the change's metadata batch is sent, and again each time
 * the batch is rebuilt. The returned operations go into the same batch, so they are stored if and only if the change
 * is. Throws to reject the change.
 */
export interface ChangeObserver {
  (change: ObjectChange): Promise<ChangeRows> | ChangeRows;
  /** The same for changes of uploads. */
  readonly ofUpload?: (change: UploadChange) => Promise<ChangeRows>;
}
