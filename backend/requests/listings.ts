import type { Owner, Bucket, BucketRequest, ExistingObject } from './buckets.ts';
import type { ChecksumAlgorithm, ChecksumType, ObjectHead } from './objects.ts';

export interface ListObjectsRequest extends BucketRequest {
  readonly prefix: string;
  readonly delimiter?: string;
  /** Key or common prefix after which the page starts (marker in v1, start-after or decoded token in v2). */
  readonly startAfter?: string;
  /** Limit for keys and common prefixes together, 0 to 1000. */
  readonly maxKeys: number;
  /** Lists only objects whose current version has this tag, and the common prefixes of such objects. */
  readonly tag?: TagFilter;
  /** Whether the entries get `details`. Default: false. */
  readonly withDetails?: boolean;
}

export interface TagFilter {
  readonly key: string;
  readonly value: string;
  /** Returns whether the caller may learn the tags of an object. If not, it is left out. Default: true. */
  readonly isVisible?: (bucket: Bucket, object: ExistingObject) => boolean;
}

export interface ObjectSummary {
  readonly key: string;
  readonly sizeBytes: number;
  readonly etag: string;
  readonly lastModifiedMs: number;
  /** Whether a migration brought the version. */
  readonly isImported?: true;
  readonly owner: Owner;
  readonly storageClass: string;
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };
  /** Present if the request asks for it, except in delete markers. */
  readonly details?: ObjectDetails;
}

/** What the right to list doesn't reveal. The caller decides by `bucket` and `object` who may see it. */
export interface ObjectDetails extends Pick<ObjectHead, 'metadata' | 'encryption' | 'lock'> {
  readonly bucket: Bucket;
  readonly object: ExistingObject;
}

export interface ObjectPage {
  readonly objects: readonly ObjectSummary[];
  readonly prefixes: readonly string[];
  /** Last key or prefix of this page. Absent on the last page. */
  readonly next?: string;
}

export interface ListVersionsRequest extends BucketRequest {
  readonly prefix: string;
  readonly delimiter?: string;
  readonly keyMarker?: string;
  readonly versionIdMarker?: string;
  /** Whether the entries get `details`. Default: false. */
  readonly withDetails?: boolean;
  readonly maxKeys: number;
}

export interface VersionSummary extends ObjectSummary {
  /** Version ID; `null` if versioning wasn't enabled when the version was written. */
  readonly versionId: string;
  readonly isLatest: boolean;
  readonly deleteMarker: boolean;
}

export interface VersionPage {
  readonly versions: readonly VersionSummary[];
  readonly prefixes: readonly string[];
  readonly nextKeyMarker?: string;
  readonly nextVersionIdMarker?: string;
}
