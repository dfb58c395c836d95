import type {
  Owner,
  Bucket,
  ExistingObject,
  Tags,
  Retention,
  ObjectEncryption,
  ObjectLock,
  Authorize,
  DecideOwnership,
  BucketRequest,
} from './buckets.ts';
import type { DeletedVersion, ForeignVersion } from './foreign.ts';
import type { SealedRow } from './sealed.ts';

/** Headers that are stored and returned unchanged. */
export interface SystemMetadata {
  readonly contentType?: string;
  readonly cacheControl?: string;
  readonly contentDisposition?: string;
  readonly contentEncoding?: string;
  readonly contentLanguage?: string;
  readonly expires?: string;
  readonly websiteRedirectLocation?: string;
}

export interface ObjectMetadata {
  readonly system: SystemMetadata;
  /** User metadata. Names are in lower case and without `x-amz-meta-`. */
  readonly user: Readonly<Record<string, string>>;
}

export type ChecksumAlgorithm =
  | 'CRC32'
  | 'CRC32C'
  | 'CRC64NVME'
  | 'MD5'
  | 'SHA1'
  | 'SHA256'
  | 'SHA512'
  | 'XXHASH64'
  | 'XXHASH3'
  | 'XXHASH128';
export type ChecksumType = 'FULL_OBJECT' | 'COMPOSITE';

export interface Checksum {
  readonly algorithm: ChecksumAlgorithm;
  readonly type: ChecksumType;
  /** Base64. For composite checksums, `-N` (the number of parts) follows. */
  readonly value: string;
}

/** Uploaded content, with the length and checksums that it must match. */
export interface IncomingBody {
  readonly stream: AsyncIterable<Uint8Array>;
  /** Length of the payload, if the client sent it. A different length fails with IncompleteBody. */
  readonly sizeBytes?: number;
  /** Expected MD5 (16 bytes). A different one fails with BadDigest. */
  readonly contentMd5?: Uint8Array;
  /**
   * Checksum from the client. `value` is called after the stream has ended, because the checksum may be in a trailer.
   * If it returns undefined, the checksum is computed but not compared.
   */
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly value: () => string | undefined };
}

/** Describes a body that is the stored form of an object or a part under a client's key (SSE-C) in another store. */
export interface Ciphertext {
  /** Salt and digest by which the client's key is recognized. */
  readonly keyCheck: Uint8Array;
  readonly sealed: SealedRow;
  /** Size of the plaintext. */
  readonly sizeBytes: number;
  /** Checksum of the plaintext. A part must have one. */
  readonly checksum?: Checksum;
}

/** Encryption that a client requests for an object. */
export type EncryptionRequest =
  | { readonly type: 'AES256' }
  | {
      readonly type: 'aws:kms';
      /** ID of the master key. Absent: the keyring's default key for KMS. */
      readonly keyId?: string;
      /** Encryption context: the key can decrypt the object only with the same context. */
      readonly context?: Readonly<Record<string, string>>;
      readonly bucketKey?: boolean;
    }
  | {
      readonly type: 'customer';
      /** Key of 32 bytes. It is never stored. */
      readonly key: Uint8Array;
    };

/**
 * Parsed conditional headers. ETags have no quotes; `*` matches any. Times are in milliseconds, rounded to whole
 * seconds.
 */
export interface Preconditions {
  readonly ifMatch?: readonly string[];
  readonly ifNoneMatch?: readonly string[];
  readonly ifModifiedSinceMs?: number;
  readonly ifUnmodifiedSinceMs?: number;
  /** Whether a condition on the time counts beside one on the ETag. Default: false. */
  readonly mustAllHold?: boolean;
}

export interface PutObjectRequest extends BucketRequest {
  readonly key: string;
  /** Whether a browser's form sends the object. Its event has another name. Default: false. */
  readonly isForm?: boolean;
  /** Whether a folder gets a version like any other key, also in the dialect `minio`. */
  readonly keepsHistory?: boolean;
  /** Writer of the object. They own it unless `ownership` decides otherwise. */
  readonly owner: Owner;
  readonly ownership?: DecideOwnership;
  readonly metadata: ObjectMetadata;
  readonly body: IncomingBody;
  readonly preconditions?: Preconditions;
  /** Default: STANDARD. */
  readonly storageClass?: string;
  /** Encryption of the object. Absent: use the bucket's setting. */
  readonly encryption?: EncryptionRequest;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  /** Identity of the version, if another store created it. */
  readonly foreign?: ForeignVersion;
  /** Only beside `foreign`, and in place of `encryption`. */
  readonly ciphertext?: Ciphertext;
}

export interface StageContentRequest extends BucketRequest {
  readonly body: IncomingBody;
}

/** Verified content that belongs to no object. Disposing of it frees its space. */
export interface StagedContent
  extends AsyncDisposable, Pick<ObjectWritten, 'etag' | 'checksum' | 'sizeBytes'> {
  read(): AsyncGenerator<Uint8Array>;
}

export interface ObjectWritten {
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly checksum?: Checksum;
  readonly encryption?: ObjectEncryption;
  /** ID of the new version. Absent if versioning isn't enabled. */
  readonly versionId?: string;
  readonly sizeBytes: number;
  readonly expiration?: ObjectExpiration;
}

/** Time at which a lifecycle rule will delete the object, in milliseconds since 1970, and the ID of that rule. */
export interface ObjectExpiration {
  readonly atMs: number;
  readonly ruleId: string;
}

export interface ObjectCopied extends ObjectWritten {
  /** Version ID of the source. Present if its bucket has or had versioning. */
  readonly sourceVersionId?: string;
}

export interface HeadObjectRequest extends BucketRequest {
  readonly key: string;
  readonly versionId?: string;
  readonly preconditions?: Preconditions;
  readonly range?: RangeRequest;
  readonly partNumber?: number;
  /** Parts to describe in the response: at most `max`, with numbers above `after`. */
  readonly parts?: { readonly after: number; readonly max: number };
  /**
   * The client's own encryption key (SSE-C). Required if the object is encrypted with one, otherwise it must be absent.
   */
  readonly customerKey?: Uint8Array;
  /**
   * Is asked after `authorize` if the object needs a client's key and there is none. If true, the answer has no checksum,
   * and a body is the whole ciphertext, whose length is then `sizeBytes`.
   */
  readonly mayReadKeyless?: () => boolean;
  /** Whether the other site of a paired bucket may answer with a version that it has yet to send here. Default: false. */
  readonly readsThrough?: boolean;
}

/** Part of a completed multipart object. */
export interface ObjectPart {
  readonly partNumber: number;
  readonly sizeBytes: number;
  readonly checksum?: Checksum;
}

/** Range header: `start` alone reads to the end, `suffix` reads that many last bytes. */
export type RangeRequest = { readonly start: number; readonly end?: number } | { readonly suffix: number };

export interface GetObjectRequest extends HeadObjectRequest {
  /**
   * Called with the size of the answer before content is read. If it returns a promise, the read waits for that, and fails
   * if it rejects. It may be called again afterwards, and must then return undefined.
   */
  readonly admit?: (sizeBytes: number) => Promise<void> | undefined;
}

export interface ObjectHead {
  readonly key: string;
  readonly sizeBytes: number;
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly metadata: ObjectMetadata;
  readonly checksum?: Checksum;
  readonly encryption?: ObjectEncryption;
  /** ID of the version. Absent if the bucket never had versioning. */
  readonly versionId?: string;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  /** Absent if no replication rule applies to the version. */
  readonly replicationStatus?: 'PENDING' | 'COMPLETED' | 'FAILED' | 'REPLICA';
  /** Expiration of the current version. Absent if the request names a version. */
  readonly expiration?: ObjectExpiration;
  /** Number of parts of a multipart object. */
  readonly partsCount?: number;
  /** Parts of a multipart object that `parts` of the request selected. */
  readonly parts?: readonly ObjectPart[];
  readonly storageClass: string;
  /** Whether the class is a tier, which an upload or a copy can't name. */
  readonly isInTier?: true;
  /** Whether a client has deleted the version at the other site of a pair, so that it is only kept here. */
  readonly isWithdrawn?: true;
  /**
   * Range of the response (status 206), present if the request asked for one. For an empty part, `end` is `start - 1`.
   */
  readonly range?: { readonly start: number; readonly end: number };
}

export interface ObjectRead extends ObjectHead {
  /**
   * Content of the object. A body that is cut short always throws. Read it to the end or call the iterator's `return`;
   * otherwise its file stays open until JavaScript's garbage collector closes it.
   */
  readonly body: AsyncIterable<Uint8Array>;
}

export interface DeleteObjectRequest extends BucketRequest {
  readonly key: string;
  readonly versionId?: string;
  /**
   * Preconditions from `If-Match`, `x-amz-if-match-last-modified-time` and `x-amz-if-match-size`, as S3 defines them.
   */
  readonly preconditions?: Preconditions & { readonly sizeBytes?: number; readonly lastModifiedMs?: number };
  /**
   * Checks whether the caller may bypass GOVERNANCE retention, and throws if not. Absent if the caller doesn't ask for
   * this.
   */
  readonly bypassGovernance?: Authorize;
  /** Whether a versioned bucket gets a delete marker also where MinIO adds none. */
  readonly keepsHistory?: boolean;
  /** Whether this is part of a forced deletion. Only a pair of sites passes that on, and no replication rule. */
  readonly isForced?: boolean;
  /** Identity of the new delete marker, if another store created it. */
  readonly foreign?: ForeignVersion;
  /**
   * Version whose deletion another store replicates, in place of `versionId` and `preconditions`. The deletion isn't
   * passed on, and fails with VersionIsLocked under any lock.
   */
  readonly replicated?: DeletedVersion;
  /** Whether that store is the other site of the pair. The deletion of a third store is passed on to that site. */
  readonly isFromSite?: boolean;
}

export interface ObjectDeleted {
  /** ID of the deleted version, or of the new delete marker. */
  readonly versionId?: string;
  /** True if a delete marker was created, or if the deleted version was one. */
  readonly deleteMarker?: boolean;
}

export interface ObjectSource {
  readonly bucket: string;
  readonly key: string;
  readonly versionId?: string;
  readonly authorize: Authorize;
  readonly preconditions?: Preconditions;
  /** The client's own encryption key for the source (SSE-C), if the source is encrypted with one. */
  readonly customerKey?: Uint8Array;
  /** Returns the same content at the speed at which it may be copied. */
  readonly pace?: (content: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;
}

export interface CopyObjectRequest extends BucketRequest {
  readonly key: string;
  readonly owner: Owner;
  /** Decides who owns the copy. Owner and ACL of the source are not copied. */
  readonly ownership?: DecideOwnership;
  readonly source: ObjectSource;
  /** New metadata (`x-amz-metadata-directive: REPLACE`). Absent: copy the source's metadata. */
  readonly metadata?: ObjectMetadata;
  /** Redirect of the copy, if `metadata` is absent. The source's is never copied. */
  readonly websiteRedirectLocation?: string;
  readonly checksumAlgorithm?: ChecksumAlgorithm;
  readonly preconditions?: Preconditions;
  /** Default: STANDARD, whatever class the source has. */
  readonly storageClass?: string;
  /** Encryption of the copy. Absent: use the setting of its bucket, however the source is encrypted. */
  readonly encryption?: EncryptionRequest;
  /** New tags (`x-amz-tagging-directive: REPLACE`). Absent: copy the source's tags. */
  readonly tags?: Tags;
  /** Tags of the copy if `tags` is absent and the source has none. */
  readonly fallbackTags?: Tags;
  /** Object lock of the copy. The source's is never copied. */
  readonly lock?: ObjectLock;
}

export interface RenameObjectRequest extends Omit<BucketRequest, 'authorize'> {
  /** The new key. */
  readonly key: string;
  readonly preconditions?: Preconditions;
  readonly source: { readonly key: string; readonly preconditions?: Preconditions };
  /** Another key that the caller may have meant as the source. If it has an object, the request is refused. */
  readonly otherReading?: string;
  /** A request that repeats a finished one with this token succeeds and does nothing. */
  readonly token?: string;
  /** Refuses callers who can't rename any object of the bucket. */
  readonly authorizeBucket: Authorize;
  /** Decides with the objects that the two keys have now, and throws to refuse. */
  readonly authorize: (
    bucket: Bucket,
    objects: Readonly<Record<'source' | 'target', ExistingObject | undefined>>,
  ) => void;
}

export interface UpdateObjectAclRequest extends BucketRequest {
  readonly key: string;
  readonly versionId?: string;
  /** Returns the new ACL, or undefined for the default. Gets the current bucket and object. Throws to refuse. */
  readonly change: (bucket: Bucket, object: ExistingObject) => string | undefined;
}

export interface ObjectAclUpdated {
  /** ID of the version. Absent if the bucket never had versioning. */
  readonly versionId?: string;
}

/** Changes to an object's tags and lock. Given fields replace the old values, so an empty `tags` removes all tags. */
export interface UpdateObjectRequest extends BucketRequest {
  readonly key: string;
  readonly versionId?: string;
  readonly tags?: Tags;
  readonly retention?: Retention | 'none';
  readonly legalHold?: boolean;
  /**
   * The version's state in a store that replicates it, together with `tags`. Tags, retention and legal hold are each taken
   * if they are newer than those here.
   */
  readonly foreign?: Pick<ForeignVersion, 'lock' | 'changedMs' | 'standing' | 'original' | 'receipt'>;
  /**
   * Checks whether the caller may bypass GOVERNANCE retention, and throws if not. Needed to weaken such a retention.
   */
  readonly bypassGovernance?: Authorize;
}

export interface ObjectUpdated {
  /** ID of the version. Absent if the bucket never had versioning. */
  readonly versionId?: string;
}
