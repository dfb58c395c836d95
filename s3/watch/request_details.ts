import { unescape } from 'node:querystring';
import type { Exchange } from '../exchange.ts';
import { headersOf } from '../middleware/request_log.ts';
import { minioUserOf } from '../request/origin.ts';
import { siteCallName } from '../replication/site_call.ts';

/** What MinIO's traces and audit entries have beyond a `RequestRecord`. It has no secret and no body. */
export interface RequestDetails extends ReturnType<typeof headersOf> {
  readonly api: 's3' | 'sts' | 'admin' | 'internal';
  /** MinIO's name of the operation. */
  readonly name: string;
  readonly path: string;
  /** Also for a form, which has key and signer in its body. */
  readonly key: string;
  readonly accessKeyId: string | undefined;
  readonly user: string | undefined;
  readonly firstByteMs: number | undefined;
  /** The objects of a DeleteObjects. */
  readonly objects: readonly { objectName: string; versionId: string | undefined }[] | undefined;
}

const minioNames: Readonly<Record<string, string>> = {
  CreateBucket: 'PutBucket',
  CreateMultipartUpload: 'NewMultipartUpload',
  DeleteObjects: 'DeleteMultipleObjects',
  GetBucketLifecycleConfiguration: 'GetBucketLifecycle',
  GetBucketNotificationConfiguration: 'GetBucketNotification',
  GetObjectLockConfiguration: 'GetBucketObjectLockConfig',
  ListenBucketNotification: 'ListenNotification',
  ListObjects: 'ListObjectsV1',
  ListParts: 'ListObjectParts',
  PostObject: 'PostPolicyBucket',
  PutBucketLifecycleConfiguration: 'PutBucketLifecycle',
  PutBucketNotificationConfiguration: 'PutBucketNotification',
  PutObjectLockConfiguration: 'PutBucketObjectLockConfig',
  UploadPart: 'PutObjectPart',
  UploadPartCopy: 'CopyObjectPart',
};
/** Parameters of MinIO's admin API that say whom a call concerns. Others may be secrets. */
const subjects = ['accessKey', 'bucket', 'group', 'name', 'policyName', 'status', 'user', 'userOrGroup'];

export function detailsOf(exchange: Exchange): RequestDetails {
  const { target, access } = exchange;
  const caller = access.form?.caller ?? exchange.caller;
  const credential = caller?.kind === 'signed' ? caller.credential : undefined;
  const api = apiOf(exchange);
  const { query, requestHeaders, responseHeaders } = headersOf(exchange);
  const ofAdmin = api === 'admin' ? [...new URLSearchParams(target.rawQuery)] : [];
  return {
    api,
    name: api === 'admin' ? adminName(target.rawPath) : operationName(exchange),
    path: unescape(target.rawPath),
    key: access.form?.key ?? exchange.resource?.key ?? '',
    accessKeyId: credential?.accessKeyId,
    user: credential && minioUserOf(credential),
    firstByteMs: exchange.firstByteMs,
    objects: access.deletions?.map(({ key, versionId }) => ({ objectName: key, versionId })),
    query: { ...query, ...Object.fromEntries(ofAdmin.filter(([name]) => subjects.includes(name))) },
    requestHeaders: inGoSpelling(requestHeaders),
    responseHeaders: inGoSpelling(responseHeaders),
  };
}

function apiOf({ operation = '', isQueryCall }: Exchange): RequestDetails['api'] {
  if (isQueryCall === true) return 'sts';
  if (operation === 'MinioAdmin') return 'admin';
  return ['Health', 'MinioMetrics', siteCallName].includes(operation) ? 'internal' : 's3';
}

function operationName({ operation = 'Unknown' }: Exchange): string {
  return minioNames[operation] ?? operation;
}

/** Turns `/minio/admin/v3/add-user` into `AddUser`. */
function adminName(path: string): string {
  return path
    .replace(/^\/minio\/\w+\/v\d+/, '')
    .replace(/[/-](\w)/g, (_, letter: string) => letter.toUpperCase());
}

function inGoSpelling(headers: Record<string, string>): Record<string, string> {
  const spelled = (name: string): string =>
    name === 'etag' ? 'ETag' : name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [spelled(name), value]));
}
