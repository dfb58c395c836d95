/**
 * S3 error codes with which a backend refuses a request. The HTTP layer maps every code to a status and a message.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
 */
export type BackendErrorCode =
  | 'AccessDenied'
  | 'BadDigest'
  | 'BucketAlreadyExists'
  | 'BucketAlreadyOwnedByYou'
  | 'BucketNotEmpty'
  | 'ConditionalRequestConflict'
  | 'EntityTooLarge'
  | 'EntityTooSmall'
  | 'IdempotencyParameterMismatch'
  | 'IncompleteBody'
  | 'InternalError'
  | 'InvalidArgument'
  | 'InvalidBucketName'
  | 'InvalidBucketState'
  | 'InvalidPart'
  | 'InvalidPartNumber'
  | 'InvalidPartOrder'
  | 'InvalidRange'
  | 'InvalidRequest'
  | 'InvalidStorageClass'
  | 'KMS.NotFoundException'
  | 'KeyTooLongError'
  | 'MethodNotAllowed'
  | 'NoSuchBucket'
  | 'NoSuchKey'
  | 'NoSuchUpload'
  | 'NoSuchVersion'
  | 'NotImplemented'
  | 'NotModified'
  | 'OperationAborted'
  | 'PreconditionFailed'
  | 'QuotaExceeded'
  | 'ServiceUnavailable'
  | 'SiteSettingsDiffer'
  | 'SlowDown'
  | 'VersionAlreadyExists'
  | 'VersionIsLocked'
  | 'VersionWasDeleted';

/** Refused request. The client may see the message as it is. */
export class BackendError extends Error {
  override readonly name = 'BackendError';
  readonly code: BackendErrorCode;
  /**
   * Values for further elements of the XML error and for response headers (`versionId`, `deleteMarker`, `etag`,
   * `lastModified`).
   */
  readonly details: Readonly<Record<string, string>>;
  constructor(code: BackendErrorCode, message: string, details: Readonly<Record<string, string>> = {}) {
    super(message);
    this.code = code;
    this.details = details;
  }
}
