/** Owner of a bucket, an object or an upload. */
export interface Owner {
  readonly id: string;
  readonly displayName: string;
}

export interface BucketInfo {
  readonly name: string;
  readonly owner: Owner;
  readonly createdMs: number;
  readonly region: string;
  /** Whether anyone may read and list the bucket (`[[buckets]] public = true`). */
  readonly public: boolean;
}

/**
 * Name of a bucket setting. Each setting is stored as text, which its file in `s3/settings/` validates. The engine
 * reads only the settings that change its behaviour, such as `versioning` and `object-lock`.
 */
export type BucketSetting =
  | 'acl'
  | 'cors'
  | 'encryption'
  | 'lifecycle'
  | 'logging'
  | 'migration'
  | 'no-mfa-delete'
  | 'notification'
  | 'object-lock'
  | 'ownership'
  | 'policy'
  | 'public-access-block'
  | 'quota'
  | 'replication'
  | 'request-payment'
  | 'site'
  | 'tagging'
  | 'unversioned'
  | 'versioning'
  | 'watch'
  | 'website';

/** Bucket with all its current settings. Settings that were never made or were deleted are absent. */
export interface Bucket extends BucketInfo {
  /** Unique ID of the bucket. `Authorize` gets it. */
  readonly id?: Uint8Array;
  readonly settings: ReadonlyMap<BucketSetting, string>;
  /** Set by `headBucket` if new objects get SSE-S3 even if nobody asks for it. */
  readonly isEncryptedAtRest?: boolean;
  /** Whether a pair of sites has turned versioning on, and the owner has never asked for it. */
  readonly isVersionedByPair?: boolean;
}

/** Object that a request reads or replaces, with the fields on which access decisions can depend. */
export interface ExistingObject {
  readonly key: string;
  readonly owner: Owner;
  readonly versionId: string;
  /** ACL as it was set. If absent, only the owner has access, with full control. */
  readonly acl?: string;
  readonly tags?: Tags;
  /** Whether a client has deleted it at the other site of a pair, so that it is only kept here. */
  readonly isWithdrawn?: true;
}

/** Encryption that was requested for an object, as shown to clients. Encryption at rest isn't shown. */
export type ObjectEncryption =
  | { readonly type: 'AES256' }
  | { readonly type: 'aws:kms'; readonly keyId: string; readonly bucketKey: boolean }
  | { readonly type: 'customer' };

/** Multipart upload in progress, with the fields on which access decisions can depend. */
export interface ExistingUpload {
  /** Account that will own the object. */
  readonly owner: Owner;
  /** ACL for the object. If absent, only the owner will have access. */
  readonly acl?: string;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  /** The `accessFacts` of the request that started the upload. */
  readonly accessFacts?: Readonly<Record<string, string>>;
}

/** Object tags: at most ten, ordered by the UTF-8 bytes of their keys. */
export type Tags = ReadonlyMap<string, string>;

/**
 * Time until which a version may not be deleted. GOVERNANCE can be bypassed with a special permission, COMPLIANCE
 * can't.
 */
export interface Retention {
  readonly mode: 'GOVERNANCE' | 'COMPLIANCE';
  readonly untilMs: number;
}

/** Settings that protect a version from deletion. */
export interface ObjectLock {
  readonly retention?: Retention;
  /** Whether a legal hold protects the version. Absent if it was never set. */
  readonly legalHold?: boolean;
}

/**
 * Checks whether the request is allowed. Gets the exact bucket row that the request will use and, for a request about
 * one existing object or upload, that object or upload. Throws `BackendError` (AccessDenied) to refuse. Called before
 * anything is revealed or changed, and again each time the rows are read again.
 */
export type Authorize = (bucket: Bucket, object?: ExistingObject, upload?: ExistingUpload) => void;

export interface UpdateBucketSettingsRequest extends BucketRequest {
  /**
   * Returns the settings to change: a text sets one, undefined deletes it. Gets the current bucket and throws to
   * refuse. Called again if another writer changed the bucket first.
   */
  readonly change: (bucket: Bucket) => Partial<Record<BucketSetting, string | undefined>>;
  /** Whether a new default of SSE-KMS must name a key that exists. */
  readonly checksKey?: boolean;
}

/** Owner of a new object, and its ACL if it isn't the default. Only `s3/` interprets the text of the ACL. */
export interface ObjectOwnership {
  readonly owner: Owner;
  readonly acl?: string;
}

/** Decides who owns a new object. Gets the exact bucket row with which the object is committed. Throws to refuse. */
export type DecideOwnership = (bucket: Bucket) => ObjectOwnership;

/** Origin of a request, as included in events. */
export interface RequestOrigin {
  readonly requestId: string;
  /** ID of the process that answers the request. */
  readonly hostId?: string | undefined;
  /** Account of the caller, or `Anonymous`. */
  readonly principalId: string;
  /** Name of the caller, as MinIO's events have it. */
  readonly userName?: string | undefined;
  readonly sourceAddress: string;
  readonly userAgent?: string | undefined;
}

export interface BucketRequest {
  readonly bucket: string;
  readonly authorize: Authorize;
  /**
   * Returns whether the caller may change who has access to the bucket. For all others, a read confirms after it has
   * read the object that the bucket's settings are still those by which it was allowed. Default: false.
   */
  readonly controlsAccess?: (bucket: Bucket) => boolean;
  /**
   * Reads the caller's rights again. Called before content is committed, because it may have taken long to arrive.
   * Returns whether they have changed; then `authorize` decides by the new ones and is called again.
   * @throws if the caller's key no longer exists
   */
  readonly renewCaller?: () => Promise<boolean>;
  readonly origin?: RequestOrigin;
  readonly signal?: AbortSignal;
}

export interface ListBucketsRequest {
  readonly owner: Owner;
  /** Whether the buckets of other accounts are listed too. Default: false. */
  readonly ofAllOwners?: boolean;
  /** Whether each bucket comes with its settings. Default: false. */
  readonly withSettings?: boolean;
  readonly prefix?: string;
  readonly startAfter?: string;
  readonly maxBuckets: number;
}

export interface BucketPage {
  readonly buckets: readonly (BucketInfo & Partial<Pick<Bucket, 'settings'>>)[];
  readonly next?: string;
}

export interface CreateBucketRequest {
  readonly bucket: string;
  readonly owner: Owner;
  readonly region: string;
  readonly settings?: ReadonlyMap<BucketSetting, string>;
  /** Whether the owner's existing bucket is an error in us-east-1 too. Default: false. */
  readonly mustBeNew?: boolean;
}

export interface HeadBucketRequest extends BucketRequest {
  /** Whether to show lifecycle rules that wait for the finish of a migration. Default: as the dialect says. */
  readonly withHeldRules?: boolean;
}
