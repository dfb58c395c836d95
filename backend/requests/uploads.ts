import type { Owner, Tags, ObjectLock, ObjectEncryption, DecideOwnership, BucketRequest } from './buckets.ts';
import type { ForeignVersion } from './foreign.ts';
import type {
  ObjectMetadata,
  ChecksumAlgorithm,
  ChecksumType,
  Checksum,
  Ciphertext,
  IncomingBody,
  EncryptionRequest,
  Preconditions,
  ObjectSource,
} from './objects.ts';

export interface CreateUploadRequest extends BucketRequest {
  readonly key: string;
  /** Who starts the upload. They will own the object unless `ownership` decides otherwise. */
  readonly owner: Owner;
  readonly ownership?: DecideOwnership;
  readonly metadata: ObjectMetadata;
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly type?: ChecksumType };
  /** Default: STANDARD. */
  readonly storageClass?: string;
  /** Encryption of the final object. Absent: use the bucket's current setting. */
  readonly encryption?: EncryptionRequest;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  /** Version of another store that the upload will become. The completion names it again. */
  readonly foreign?: ForeignVersion;
  /** Present if the parts of `foreign` will be `Ciphertext`. It stands in place of `encryption`. */
  readonly keyCheck?: Uint8Array;
  /** Facts about this request that `authorize` gets again for each part and for the completion. */
  readonly accessFacts?: Readonly<Record<string, string>>;
}

export interface UploadCreated {
  readonly uploadId: string;
  readonly encryption?: ObjectEncryption;
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };
}

export interface UploadRequest extends BucketRequest {
  readonly key: string;
  readonly uploadId: string;
}

export interface UploadPartRequest extends UploadRequest {
  /** 1 to 10,000. */
  readonly partNumber: number;
  readonly body: IncomingBody;
  /** Whether the part belongs to another store's version, so that it may be larger than the dialect allows. */
  readonly isForeign?: boolean;
  readonly ciphertext?: Ciphertext;
  /** Whether a migration brings the part, so that no quota refuses it. */
  readonly isImport?: boolean;
  /** The client's own encryption key (SSE-C). Required if the upload was started with one. */
  readonly customerKey?: Uint8Array;
}

export interface UploadPartCopyRequest extends UploadRequest {
  readonly partNumber: number;
  readonly source: ObjectSource;
  readonly range?: { readonly start: number; readonly end: number };
  /** The client's own encryption key (SSE-C). Required if the upload was started with one. */
  readonly customerKey?: Uint8Array;
}

export interface PartWritten {
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly checksum?: Checksum;
  readonly encryption?: ObjectEncryption;
}

export interface ListPartsRequest extends UploadRequest {
  readonly partNumberMarker: number;
  readonly maxParts: number;
  /** The client's own encryption key (SSE-C). Without it, the parts have no checksums if the upload has such a key. */
  readonly customerKey?: Uint8Array;
}

export interface PartSummary {
  readonly partNumber: number;
  readonly etag: string;
  readonly sizeBytes: number;
  readonly lastModifiedMs: number;
  readonly checksum?: Checksum;
}

export interface PartPage {
  readonly parts: readonly PartSummary[];
  readonly owner: Owner;
  readonly initiator: Owner;
  readonly storageClass: string;
  readonly encryption?: ObjectEncryption;
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };
  readonly next?: number;
}

interface PartChecksum {
  readonly algorithm: ChecksumAlgorithm;
  readonly value: string;
}

export interface CompleteUploadRequest extends UploadRequest {
  /** Parts in the order in which the client listed them. */
  readonly parts: readonly {
    readonly partNumber: number;
    readonly etag: string;
    /** Expected checksum of the part. */
    readonly checksum?: PartChecksum;
    /** Further checksums that the client has listed for this part. */
    readonly moreChecksums?: readonly PartChecksum[];
  }[];
  /** Expected checksum of the whole object. */
  readonly checksum?: {
    readonly algorithm: ChecksumAlgorithm;
    readonly type?: ChecksumType;
    readonly value: string;
  };
  /** Expected type of the object's checksum, if the client names no value. */
  readonly checksumType?: ChecksumType;
  /** Expected size of the object (`x-amz-mp-object-size`). */
  readonly sizeBytes?: number;
  readonly preconditions?: Preconditions;
  /** The client's own encryption key (SSE-C). Required if the upload was started with one. */
  readonly customerKey?: Uint8Array;
  /** Identity of the version, if another store created it. */
  readonly foreign?: ForeignVersion;
  /** Whether an upload that is complete already counts as missing. Default: its answer is repeated. */
  readonly refusesRepeat?: boolean;
  /** Stands in place of `customerKey` if the upload was begun with it. */
  readonly keyCheck?: Uint8Array;
}

export interface ListUploadsRequest extends BucketRequest {
  readonly prefix: string;
  readonly delimiter?: string;
  readonly keyMarker?: string;
  readonly uploadIdMarker?: string;
  readonly maxUploads: number;
}

export interface UploadSummary {
  readonly key: string;
  readonly uploadId: string;
  readonly initiatedMs: number;
  readonly owner: Owner;
  readonly initiator: Owner;
  readonly storageClass: string;
}

export interface UploadPage {
  readonly uploads: readonly UploadSummary[];
  readonly prefixes: readonly string[];
  readonly nextKeyMarker?: string;
  readonly nextUploadIdMarker?: string;
}
