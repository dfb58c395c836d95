import type { Refusal, S3ErrorCode } from '../errors.ts';
import type { Call } from '../exchange.ts';

interface Renaming {
  readonly code: S3ErrorCode;
  readonly operation?: RegExp;
  readonly details?: Refusal['details'];
  /** Tells errors with one code apart. */
  readonly message?: RegExp;
  readonly to: readonly [status: number, code: string];
}

/** Errors that MinIO reports with another status or code. The first row that fits wins. */
const renamings: readonly Renaming[] = [
  { code: 'AccessDenied', message: /protected by object lock/, to: [400, 'InvalidRequest'] },
  { code: 'BadDigest', message: /calculated checksum/, to: [400, 'XAmzContentChecksumMismatch'] },
  { code: 'BadDigest', message: /COMPOSITE checksum mode/, to: [400, 'XAmzContentChecksumMismatch'] },
  { code: 'BadDigest', message: /FULL_OBJECT checksum mode/, to: [400, 'InvalidArgument'] },
  {
    code: 'InvalidArgument',
    operation: /Copy|^DeleteObjects$/,
    details: { ArgumentName: 'versionId' },
    to: [404, 'NoSuchVersion'],
  },
  {
    code: 'InvalidArgument',
    operation: /^UploadPart/,
    details: { ArgumentName: 'partNumber', ArgumentValue: '0' },
    to: [400, 'InvalidPart'],
  },
  { code: 'InvalidBucketState', operation: /^PutBucketVersioning$/, to: [400, 'InvalidBucketState'] },
  { code: 'InvalidRetentionPeriod', to: [400, 'InvalidArgument'] },
  { code: 'InvalidTag', operation: /^PutBucketTagging$/, to: [400, 'MalformedXML'] },
  {
    code: 'MalformedXML',
    operation: /^PutBucketVersioning$/,
    to: [400, 'IllegalVersioningConfigurationException'],
  },
  {
    code: 'NoSuchKey',
    operation: /^PutObject(?:LegalHold|Retention)$/,
    details: { deleteMarker: 'true' },
    to: [405, 'MethodNotAllowed'],
  },
  {
    code: 'ReplicationConfigurationNotFoundError',
    operation: /^Delete/,
    to: [404, 'XMinioAdminRemoteTargetNotFoundError'],
  },
  {
    code: 'MalformedXML',
    operation: /^CompleteMultipartUpload$/,
    message: /must have 1 to/,
    to: [400, 'InvalidRequest'],
  },
  { code: 'KMS.NotFoundException', to: [404, 'kms:KeyNotFound'] },
  {
    code: 'NotImplemented',
    details: { Header: 'x-amz-server-side-encryption' },
    to: [400, 'InvalidArgument'],
  },
  { code: 'NoSuchObjectLockConfiguration', to: [400, 'NoSuchObjectLockConfiguration'] },
  { code: 'NoSuchPublicAccessBlockConfiguration', to: [501, 'NotImplemented'] },
  { code: 'OwnershipControlsNotFoundError', to: [501, 'NotImplemented'] },
  { code: 'QuotaExceeded', to: [400, 'XMinioAdminBucketQuotaExceeded'] },
];

/** Returns MinIO's status and code for an error, if the request gets them in place of AWS's. */
export function minioError(
  { code, details, message }: Refusal,
  { services, isOwn, operation = '' }: Pick<Call, 'services' | 'isOwn'> & { readonly operation?: string },
): Renaming['to'] | undefined {
  if (!services.dialect().errorCodes || isOwn === true) return undefined;
  return renamings.find(
    (row) =>
      row.code === code &&
      row.operation?.test(operation) !== false &&
      row.message?.test(message) !== false &&
      Object.entries(row.details ?? {}).every(([name, value]) => details[name] === value),
  )?.to;
}
