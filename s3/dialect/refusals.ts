/** Requests that AWS's dialect serves and MinIO refuses. */
import type { Tags } from '../../backend/backend.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { taggingHeader } from '../request/tags.ts';

const changesOfAwsSettings =
  /^(?:PutBucket(?:Website|Logging|RequestPayment)|(?:Put|Delete)(?:BucketCors|PublicAccessBlock|BucketOwnershipControls))$/;
const creations = /^(?:(?:Put|Post|Copy)Object|CreateMultipartUpload)$/;
const maxMetadataBytes = 2048;

/** @throws S3Error */
export function refuseAsMinio(call: Call): void {
  const { services, operation, caller, headers } = call;
  const { awsSettings, unconfiguredFeatures, stricterInput } = services.dialect();
  if (
    awsSettings &&
    changesOfAwsSettings.test(operation) &&
    !(call.isOwn === true && caller.kind === 'signed' && caller.credential.admin)
  )
    throw new S3Error(
      'NotImplemented',
      "In the dialect minio, only an administrator changes this setting, in the console or with 's3d admin apply'.",
    );
  if (call.isOwn === true) return;
  if (unconfiguredFeatures) refuseUnconfigured(call);
  if (!stricterInput) return;
  if (creations.test(operation)) checkNewObject(call);
  if (operation === 'GetObject' || operation === 'HeadObject') checkRange(call);
  if (
    operation === 'ListObjects' ||
    operation === 'ListObjectVersions' ||
    operation === 'ListMultipartUploads'
  )
    checkMarker(call);
  if (operation === 'CreateMultipartUpload' && call.key.endsWith('/'))
    throw new S3Error('XMinioInvalidObjectName');
  // MinIO takes a list for one ETag, which no object has.
  if (['if-match', 'x-amz-copy-source-if-match'].some((name) => headers.get(name)?.includes(',') === true))
    throw new S3Error('PreconditionFailed');
}

/** @throws S3Error InvalidTag */
export function checkTagsAsMinio({ services, isOwn }: Call, tags: Tags | undefined): void {
  if (!services.dialect().stricterInput || isOwn === true) return;
  if (/[^ -~]/.test([...(tags ?? [])].join()))
    throw new S3Error('InvalidTag', 'In the dialect minio, tags must be ASCII.');
}

/**
 * MinIO adds the tags to the request before it verifies a change of them, which breaks a signature of version 2.
 * @throws S3Error SignatureDoesNotMatch
 */
export function checkTaggerAsMinio({ services, caller }: Call, tags: Tags | undefined): void {
  if (
    services.dialect().stricterInput &&
    caller.kind === 'signed' &&
    caller.version === 2 &&
    (tags?.size ?? 0) > 0
  )
    throw new S3Error(
      'SignatureDoesNotMatch',
      'In the dialect minio, changing tags needs signature version 4.',
    );
}

function refuseUnconfigured({ services: { configured }, operation, headers }: Call): void {
  const creates = creations.test(operation);
  const name = creates ? headers.get('x-amz-storage-class') : undefined;
  if (name !== undefined && !['STANDARD', 'REDUCED_REDUNDANCY', ...configured.storageClasses].includes(name))
    throw new S3Error('InvalidStorageClass');
  if (
    !configured.hasMasterKey &&
    (creates ? headers.has('x-amz-server-side-encryption') : operation === 'PutBucketEncryption')
  )
    throw new S3Error(
      'NotImplemented',
      'In the dialect minio, encryption needs a master key: set MINIO_KMS_SECRET_KEY or [encryption] key_file.',
    );
}

function checkNewObject(call: Call): void {
  const { headers, operation } = call;
  let sizeBytes = 0;
  for (const [name, [value = '']] of headers.map)
    if (name.startsWith('x-amz-meta-')) sizeBytes += name.length + value.length;
  if (sizeBytes > maxMetadataBytes) throw new S3Error('MetadataTooLarge');
  if ((headers.get('x-amz-server-side-encryption-context') ?? '').length % 4 !== 0)
    throw new S3Error('InvalidArgument', 'The encryption context must be Base64 with padding.');
  if (operation !== 'CopyObject' || headers.get('x-amz-tagging-directive') === 'REPLACE')
    checkTagsAsMinio(call, taggingHeader(headers));
}

function checkRange({ headers, query }: Call): void {
  const text = headers.get('range');
  if (text === undefined) return;
  if (query.has('partNumber'))
    throw new S3Error('InvalidRequest', "A request can't have both a range and a part number.");
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(text) ?? [];
  if (text === 'bytes=-0' || Number(first) > Number(last)) throw new S3Error('InvalidRange');
}

function checkMarker({ query, operation }: Call): void {
  const marker = query.get(operation === 'ListObjects' ? 'marker' : 'key-marker') ?? '';
  if (marker !== '' && !marker.startsWith(query.get('prefix') ?? ''))
    throw new S3Error('NotImplemented', 'In the dialect minio, the marker must begin with the prefix.');
}
