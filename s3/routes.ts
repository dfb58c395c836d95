import { given } from '../base/given.ts';
import { servedSettings } from './settings/table.ts';
import type { RequestHeaders } from './http/headers.ts';
import type { Query } from './http/query.ts';
import type { Operation } from './operation.ts';
import { abortMultipartUpload } from './operations/uploads/abort_multipart_upload.ts';
import { configurationLists, getBucketAccelerate } from './operations/buckets/unsupported_settings.ts';
import { getBucketPolicyStatus } from './settings/policy.ts';
import { completeMultipartUpload } from './operations/uploads/complete_multipart_upload.ts';
import { copyObject } from './operations/objects/copy_object.ts';
import { createBucket } from './operations/buckets/create_bucket.ts';
import { createMultipartUpload } from './operations/uploads/create_multipart_upload.ts';
import { deleteBucket } from './operations/buckets/delete_bucket.ts';
import { deleteObject } from './operations/objects/delete_object.ts';
import { deleteObjects } from './operations/objects/delete_objects.ts';
import { getBucketLocation } from './operations/buckets/get_bucket_location.ts';
import { getObject } from './operations/objects/get_object.ts';
import { getObjectAttributes } from './operations/objects/get_object_attributes.ts';
import { headBucket } from './operations/buckets/head_bucket.ts';
import { headObject } from './operations/objects/head_object.ts';
import { listBuckets } from './operations/buckets/list_buckets.ts';
import { listMultipartUploads } from './operations/uploads/list_multipart_uploads.ts';
import { listObjects } from './operations/objects/list_objects.ts';
import { listObjectsV2 } from './operations/objects/list_objects_v2.ts';
import { listObjectVersions } from './operations/objects/list_object_versions.ts';
import { listParts } from './operations/uploads/list_parts.ts';
import { preflight } from './cors/preflight.ts';
import { getObjectAcl, putObjectAcl } from './operations/objects/object_acl.ts';
import { postObject } from './operations/objects/post_object.ts';
import {
  getObjectLegalHold,
  getObjectRetention,
  putObjectLegalHold,
  putObjectRetention,
} from './operations/objects/object_lock.ts';
import {
  deleteObjectTagging,
  getObjectTagging,
  putObjectTagging,
} from './operations/objects/object_tagging.ts';
import { putObject } from './operations/objects/put_object.ts';
import { renameObject } from './operations/objects/rename_object.ts';
import { restoreObject } from './operations/objects/restore_object.ts';
import { uploadPart } from './operations/uploads/upload_part.ts';
import { uploadPartCopy } from './operations/uploads/upload_part_copy.ts';
import { overrideParameters } from './request/read_request.ts';
import { missingControlCall } from './control.ts';
import { controlOperations } from './operations/buckets/control_tags.ts';
import { S3Error } from './errors.ts';
import type { ResourceLevel } from './resource.ts';
import type { Dialect } from '../base/dialect/dialect.ts';

type Method = 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';

interface Route {
  readonly method: Method;
  readonly level: ResourceLevel;
  /** Sub-resources: query parameters that must all be present. */
  readonly query: readonly string[];
  /** Header that must be present. */
  readonly header?: string;
  /** Further query parameters that are allowed. */
  readonly optional: readonly string[];
  readonly operation: Operation;
}

interface RouteOptions {
  readonly query?: readonly string[];
  readonly header?: string;
  readonly optional?: readonly string[];
}

function route(
  method: Method,
  level: ResourceLevel,
  operation: Operation,
  options: RouteOptions = {},
): Route {
  const { query = [], optional = [], header } = options;
  return { method, level, operation, query, optional, ...given({ header }) };
}

/** Returns the route of a GET for one of a bucket's configuration documents. */
function configuration(subresource: string, operation: Operation): Route {
  return route('GET', 'bucket', operation, { query: [subresource] });
}

const listing = ['prefix', 'delimiter', 'encoding-type'];

/**
 * Maps requests to operations. The first row that fits wins, so more specific rows stand first: those with
 * sub-resources before those without, and of two rows with the same sub-resources, the one that needs a header.
 *
 * A row fits only if it names every parameter in the query (for exceptions, see `refuseOtherParameters`). A
 * sub-resource without a row is answered with NotImplemented and never treated as the plain operation: a
 * `PUT key?tagging` that overwrote the object would lose data.
 */
export const routes: readonly Route[] = [
  route('GET', 'service', listBuckets, {
    optional: ['prefix', 'max-buckets', 'continuation-token', 'bucket-region'],
  }),

  route('GET', 'bucket', getBucketLocation, { query: ['location'] }),
  route('GET', 'bucket', listObjectVersions, {
    query: ['versions'],
    optional: [...listing, 'key-marker', 'version-id-marker', 'max-keys'],
  }),
  route('GET', 'bucket', listMultipartUploads, {
    query: ['uploads'],
    optional: [...listing, 'key-marker', 'upload-id-marker', 'max-uploads'],
  }),
  ...servedSettings.map((of) => configuration(of.subresource, of.get)),
  configuration('policyStatus', getBucketPolicyStatus),
  configuration('accelerate', getBucketAccelerate),
  ...configurationLists.flatMap(({ subresource, get, list }) => [
    route('GET', 'bucket', get, { query: [subresource, 'id'] }),
    configuration(subresource, list),
  ]),
  route('GET', 'bucket', listObjectsV2, {
    query: ['list-type'],
    optional: [...listing, 'max-keys', 'continuation-token', 'start-after', 'fetch-owner'],
  }),
  route('GET', 'bucket', listObjects, { optional: [...listing, 'marker', 'max-keys'] }),
  route('HEAD', 'bucket', headBucket),
  ...servedSettings.map((of) => route('PUT', 'bucket', of.put, { query: [of.subresource] })),
  route('PUT', 'bucket', createBucket),
  ...servedSettings.flatMap((of) =>
    of.delete === undefined ? [] : route('DELETE', 'bucket', of.delete, { query: [of.subresource] }),
  ),
  route('DELETE', 'bucket', deleteBucket),
  route('POST', 'bucket', deleteObjects, { query: ['delete'] }),
  route('POST', 'bucket', postObject, { header: 'content-type' }),

  route('GET', 'object', listParts, {
    query: ['uploadId'],
    optional: ['max-parts', 'part-number-marker', 'encoding-type'],
  }),
  route('GET', 'object', getObjectAcl, { query: ['acl'], optional: ['versionId'] }),
  route('GET', 'object', getObjectTagging, { query: ['tagging'], optional: ['versionId'] }),
  route('PUT', 'object', putObjectTagging, { query: ['tagging'], optional: ['versionId'] }),
  route('DELETE', 'object', deleteObjectTagging, { query: ['tagging'], optional: ['versionId'] }),
  route('GET', 'object', getObjectRetention, { query: ['retention'], optional: ['versionId'] }),
  route('PUT', 'object', putObjectRetention, { query: ['retention'], optional: ['versionId'] }),
  route('GET', 'object', getObjectLegalHold, { query: ['legal-hold'], optional: ['versionId'] }),
  route('PUT', 'object', putObjectLegalHold, { query: ['legal-hold'], optional: ['versionId'] }),
  route('GET', 'object', getObjectAttributes, { query: ['attributes'], optional: ['versionId'] }),
  route('GET', 'object', getObject, { optional: ['versionId', 'partNumber', ...overrideParameters] }),
  route('HEAD', 'object', headObject, { optional: ['versionId', 'partNumber', ...overrideParameters] }),
  route('PUT', 'object', putObjectAcl, { query: ['acl'], optional: ['versionId'] }),
  route('PUT', 'object', renameObject, { query: ['renameObject'] }),
  route('PUT', 'object', uploadPartCopy, { query: ['partNumber', 'uploadId'], header: 'x-amz-copy-source' }),
  route('PUT', 'object', uploadPart, { query: ['partNumber', 'uploadId'] }),
  route('PUT', 'object', copyObject, { header: 'x-amz-copy-source' }),
  route('PUT', 'object', putObject),
  route('POST', 'object', createMultipartUpload, { query: ['uploads'] }),
  route('POST', 'object', completeMultipartUpload, { query: ['uploadId'] }),
  route('POST', 'object', restoreObject, { query: ['restore'], optional: ['versionId'] }),
  route('DELETE', 'object', abortMultipartUpload, { query: ['uploadId'] }),
  route('DELETE', 'object', deleteObject, { optional: ['versionId'] }),
];

const routesOf = new Map<string, Route[]>();
for (const row of routes) {
  const place = `${row.method} ${row.level}`;
  routesOf.set(place, [...(routesOf.get(place) ?? []), row]);
}

/**
 * Parameters that SDKs add to any request, and those of presigned URLs. They don't affect which operation is chosen.
 */
const neutralParameter =
  /^(?:x-id|x-amz-.*|awsaccesskeyid|signature|expires|content-md5|content-type|if-match|if-none-match)$/i;

/** All sub-resources of S3, in lower case. One that no route names is refused, never ignored. */
const subresources: ReadonlySet<string> = new Set(
  [
    'abac accelerate analytics annotation append attributes default-storage-class delete intelligent-tiering',
    'inventory legal-hold list-type location metadataAnnotationTable metadataConfiguration metadataInventoryTable',
    'metadataJournalTable metadataTable metrics part partNumber policyStatus renameObject restore retention',
    'select select-type session torrent uploadId uploads versionId versions',
    ...servedSettings.map(({ subresource }) => subresource),
  ].flatMap((names) => names.toLowerCase().split(' ')),
);

/** Returns whether a query parameter is a sub-resource of S3, in any spelling. */
export function isSubresource(name: string): boolean {
  const lower = name.toLowerCase();
  return subresources.has(lower) || subresources.has(lower.replace(/[-_]/g, ''));
}

/**
 * Chooses the operation for a request.
 * @throws S3Error NotImplemented if no row fits, MethodNotAllowed for writes to the service itself, InvalidRequest.
 */
export function selectOperation(request: {
  readonly method: string;
  readonly level: ResourceLevel;
  readonly query: Query;
  readonly headers: RequestHeaders;
  readonly isControl?: boolean | undefined;
  readonly dialect?: Dialect;
}): Operation {
  const { method, level, query, headers } = request;
  // A browser's CORS preflight is about the whole URL, whatever the query says.
  if (method === 'OPTIONS') return preflight;
  if (request.isControl === true) {
    const operation = controlOperations.get(method);
    if (operation === undefined) throw missingControlCall();
    return operation;
  }
  const meant = query.get('x-id');
  for (const row of routesOf.get(`${method} ${level}`) ?? []) {
    if (
      (row.header !== undefined && !headers.has(row.header)) ||
      !row.query.every((name) => query.has(name))
    ) {
      if (row.operation.name === meant) throw incomplete(row);
      continue;
    }
    if (query.size > 0) refuseOtherParameters(row, query);
    return row.operation;
  }
  const isForm = method === 'POST' && headers.get('content-type')?.startsWith('multipart/form-data') === true;
  if (level === 'object' && isForm && request.dialect?.formErrors === true)
    throw new S3Error('MethodNotAllowed', '', { Method: method, ResourceType: 'OBJECT' });
  if (level === 'service')
    throw new S3Error('MethodNotAllowed', '', { Method: method, ResourceType: 'SERVICE' });
  throw new S3Error('NotImplemented', `${method} isn't implemented for this resource.`, { Method: method });
}

/**
 * Returns the error for a request that lacks a part of the operation that its `x-id` names. The SDK for JavaScript sends
 * such requests, and a later row would take an AbortMultipartUpload without its ID for the deletion of the object.
 */
function incomplete({ operation, query, header }: Route): S3Error {
  return new S3Error(
    'InvalidRequest',
    `${operation.name} needs ${query.concat(header ?? []).join(' and ')}.`,
  );
}

/**
 * Refuses parameters that the route doesn't name. Unknown parameters are ignored, as in S3, unless they are
 * sub-resources in any spelling: otherwise `DELETE key?versionid=1` would delete the newest version. A write also refuses
 * what looks like a sub-resource that S3 may get later: a word without a value.
 */
function refuseOtherParameters(row: Route, query: Query): void {
  const isRead = row.method === 'GET' || row.method === 'HEAD';
  for (const [name, value] of query.entries()) {
    if (row.query.includes(name) || row.optional.includes(name) || neutralParameter.test(name)) continue;
    const ignorable = !isSubresource(name) && (isRead || value !== '' || !/^[a-z][\w-]*$/i.test(name));
    if (!ignorable) throw new S3Error('NotImplemented', '', { Parameter: name });
  }
}
