import type {
  BucketInfo,
  Bucket,
  UpdateBucketSettingsRequest,
  BucketRequest,
  HeadBucketRequest,
  ListBucketsRequest,
  BucketPage,
  CreateBucketRequest,
} from './requests/buckets.ts';
import type {
  PutObjectRequest,
  ObjectWritten,
  ObjectCopied,
  HeadObjectRequest,
  GetObjectRequest,
  ObjectHead,
  ObjectRead,
  DeleteObjectRequest,
  ObjectDeleted,
  CopyObjectRequest,
  RenameObjectRequest,
  UpdateObjectAclRequest,
  ObjectAclUpdated,
  UpdateObjectRequest,
  ObjectUpdated,
  StageContentRequest,
  StagedContent,
} from './requests/objects.ts';
import type {
  ListObjectsRequest,
  ObjectPage,
  ListVersionsRequest,
  VersionPage,
} from './requests/listings.ts';
import type { DescribeVersionRequest } from './requests/foreign.ts';
import type { LifecyclePreview, LifecyclePreviewRequest } from './requests/lifecycle.ts';
import type {
  CreateUploadRequest,
  UploadCreated,
  UploadRequest,
  UploadPartRequest,
  UploadPartCopyRequest,
  PartWritten,
  ListPartsRequest,
  PartPage,
  CompleteUploadRequest,
  ListUploadsRequest,
  UploadPage,
} from './requests/uploads.ts';

export type * from './requests/buckets.ts';
export type * from './requests/foreign.ts';
export type * from './requests/objects.ts';
export type * from './requests/listings.ts';
export type * from './requests/lifecycle.ts';
export type * from './requests/uploads.ts';

/**
 * S3 operations on buckets and objects, without HTTP. The filesystem backend and the distributed backend use the same
 * engine (`engine/`) on top of two interfaces: `GlobalState` for metadata and `DataStore` for content. A refused
 * operation throws a `BackendError`.
 *
 * Object keys are opaque strings of at most 1,024 bytes in UTF-8. Times are milliseconds since 1970. Bodies are streams
 * in both directions; no body is ever held in memory as a whole.
 */
export interface Backend {
  readonly type: 'filesystem' | 'distributed';

  /** Returns the name of the key that one of AWS's IDs for SSE-KMS stands for. Any other ID stays as it is. */
  kmsKeyName?(keyId: string): Promise<string>;

  listBuckets(request: ListBucketsRequest): Promise<BucketPage>;
  createBucket(request: CreateBucketRequest): Promise<BucketInfo>;
  headBucket(request: HeadBucketRequest): Promise<Bucket>;
  updateBucketSettings(request: UpdateBucketSettingsRequest): Promise<void>;
  deleteBucket(request: BucketRequest): Promise<void>;

  putObject(request: PutObjectRequest): Promise<ObjectWritten>;
  /** Verifies and keeps a body from which the caller makes several objects. */
  stageContent(request: StageContentRequest): Promise<StagedContent>;
  getObject(request: GetObjectRequest): Promise<ObjectRead>;
  headObject(request: HeadObjectRequest): Promise<ObjectHead>;
  deleteObject(request: DeleteObjectRequest): Promise<ObjectDeleted>;
  /**
   * Does what `deleteObject` does for each request, with far fewer writes to the metadata. Requests for the same key take
   * effect in their order. Each request succeeds or fails by itself.
   * @returns the outcomes in the order of the requests
   */
  deleteObjects(requests: readonly DeleteObjectRequest[]): Promise<PromiseSettledResult<ObjectDeleted>[]>;
  copyObject(request: CopyObjectRequest): Promise<ObjectCopied>;
  /** Absent in a backend that can't rename objects. */
  renameObject?(request: RenameObjectRequest): Promise<void>;
  updateObjectAcl(request: UpdateObjectAclRequest): Promise<ObjectAclUpdated>;
  updateObject(request: UpdateObjectRequest): Promise<ObjectUpdated>;
  /** Returns the text that tells another s3d about a version and its replication. */
  describeVersion?(request: DescribeVersionRequest): Promise<string>;
  /**
   * Comes before each request of a paired site.
   * @throws BackendError ServiceUnavailable if this store is a copy, whose versions that site must not take for the original's
   */
  admitOtherSite?(): Promise<void>;
  /** Returns whether all processes of the store know the notices of a paired site. */
  takesNotices?(): Promise<boolean>;

  listObjects(request: ListObjectsRequest): Promise<ObjectPage>;
  listObjectVersions(request: ListVersionsRequest): Promise<VersionPage>;
  previewLifecycle(request: LifecyclePreviewRequest): Promise<LifecyclePreview>;

  createMultipartUpload(request: CreateUploadRequest): Promise<UploadCreated>;
  uploadPart(request: UploadPartRequest): Promise<PartWritten>;
  uploadPartCopy(request: UploadPartCopyRequest): Promise<PartWritten>;
  listParts(request: ListPartsRequest): Promise<PartPage>;
  completeMultipartUpload(request: CompleteUploadRequest): Promise<ObjectWritten>;
  abortMultipartUpload(request: UploadRequest): Promise<void>;
  listMultipartUploads(request: ListUploadsRequest): Promise<UploadPage>;

  close(): Promise<void>;
}
