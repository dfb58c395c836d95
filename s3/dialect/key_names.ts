/** MinIO's keys are paths on its disks, so it strips leading slashes and refuses some names. */
import type { Authorize, Bucket, DeleteObjectRequest } from '../../backend/backend.ts';
import { maxKeyBytes } from '../../backend/engine/object_keys.ts';
import { BackendError } from '../../backend/errors.ts';
import { isUnversioned, unversionedKeysOf } from '../../backend/unversioned_keys.ts';
import { mayHaveRight } from '../access/bucket_tags.ts';
import { isPermitted } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { historyRequest } from '../request/history.ts';

interface Search {
  readonly prefix: string;
  /** If it returns false, no key is found, so that a refusal tells nothing about the bucket's keys. */
  readonly mayKnow?: (bucket: Bucket) => boolean;
}

const keyActions = ['s3:GetObject', 's3:PutObject', 's3:DeleteObject'];
const maxSegmentBytes = 255;

export function hasDotSegment(path: string): boolean {
  return path.includes('.') && path.split('/').some((segment) => /^\.\.?$/.test(segment.trim()));
}

/** Returns whether MinIO could have an object with exactly this key. */
export function isMinioKey(key: string): boolean {
  if (key === '' || key.startsWith('/') || key.includes('//') || hasDotSegment(key)) return false;
  return key.split('/').every((segment) => Buffer.byteLength(segment) <= maxSegmentBytes);
}

function stripped(key: string): string {
  return key.startsWith('/') ? key.replace(/\/+/g, '/').slice(1) : key;
}

/**
 * Returns the key that a new object gets.
 * @throws S3Error XMinioInvalidResourceName, XMinioInvalidObjectName
 */
function storedKey(asked: string): string {
  if (hasDotSegment(asked)) throw new S3Error('XMinioInvalidResourceName');
  const key = stripped(asked);
  if (!isMinioKey(key)) throw new S3Error('XMinioInvalidObjectName');
  return key;
}

/**
 * Returns the key that a request means. A key such as `/x` can exist, from the other dialect or from a migration. It then
 * means itself, because a client that has listed it must not read or delete `x` in its place.
 * @param options.creates whether the request makes an object. Calls of s3d itself never mean another key, but add no such names.
 * @param options.isExact whether the request is refused if it means another key
 * @throws S3Error XMinioInvalidResourceName, XMinioInvalidObjectName
 */
export async function meantKey(
  call: Call,
  {
    key,
    creates = false,
    isExact = false,
  }: { readonly key: string; readonly creates?: boolean; readonly isExact?: boolean },
): Promise<string> {
  if (!call.services.dialect().keyNames || isMinioKey(key) || (call.isOwn === true && !creates)) return key;
  const isImport = historyRequest(call).keepsHistory === true;
  const hasTwin = call.isOwn !== true && !isImport && !isExact && isMinioKey(stripped(key));
  const mayKnow = (bucket: Bucket): boolean => hasTwin || mayUse({ ...call, key }, bucket);
  if ((await firstKey(call, { prefix: key, mayKnow })) === key) return key;
  if (call.isOwn === true) throw new S3Error('XMinioInvalidObjectName');
  if (isImport)
    throw new S3Error(
      'XMinioInvalidObjectName',
      'The dialect minio has no such keys. Import into a store with the dialect aws.',
    );
  // A forced deletion also names a folder, which needs no object of its own.
  const isPurge = /^(?:true|t|1)$/i.test(call.headers.get('x-minio-force-delete') ?? '');
  return isPurge && call.operation === 'DeleteObject' && (await hasFolder(call, { prefix: key, mayKnow }))
    ? key
    : storedKey(key);
}

/**
 * Returns the check of a deletion. Once a stored `/x` is gone, the same request means `x`, and clients repeat requests whose
 * answer was lost. So it is refused while both exist, unless it names its object or leaves a delete marker.
 */
export async function sparingTwin(
  call: Call,
  request: Pick<DeleteObjectRequest, 'key' | 'authorize' | 'versionId' | 'preconditions' | 'isForced'>,
): Promise<Authorize> {
  const { key, authorize, versionId, preconditions, isForced = false } = request;
  const twin = stripped(key);
  if (twin === key || !call.services.dialect().keyNames || call.isOwn === true || !isMinioKey(twin))
    return authorize;
  if ((versionId ?? 'null') !== 'null' || preconditions?.ifMatch?.includes('*') === false) return authorize;
  if (
    (await firstKey(call, { prefix: twin })) !== twin &&
    !(isForced && (await hasFolder(call, { prefix: twin })))
  )
    return authorize;
  return (bucket, ...rest) => {
    authorize(bucket, ...rest);
    const hasMarkers =
      bucket.settings.has('versioning') &&
      !key.endsWith('/') &&
      !isUnversioned(unversionedKeysOf(bucket), key);
    if (hasMarkers && versionId === undefined && !isForced) return;
    throw new S3Error(
      'InvalidRequest',
      'The key also exists without its leading slash, and a repetition of this request would delete that one. Delete it with its ETag in If-Match, or in the console.',
    );
  };
}

async function hasFolder(call: Call, search: Search): Promise<boolean> {
  const prefix = search.prefix.replace(/\/?$/, '/');
  return (
    Buffer.byteLength(prefix) <= maxKeyBytes && (await firstKey(call, { ...search, prefix })) !== undefined
  );
}

/** Conditions can depend on the object, so for the bucket's own account a right to some part of the bucket is enough. */
function mayUse(call: Call, bucket: Bucket): boolean {
  const isInAccount = call.caller.kind === 'signed' && call.caller.owner.id === bucket.owner.id;
  return keyActions.some(
    (action) => (isInAccount && mayHaveRight(call, action)) || isPermitted(call, action, [bucket]),
  );
}

/** Returns the first key with this prefix that has a version. The key must not be shown. */
export async function firstKey(
  { services, bucket, signal }: Call,
  { prefix, mayKnow }: Search,
): Promise<string | undefined> {
  const authorize = (found: Bucket): void => {
    if (mayKnow?.(found) === false) throw new S3Error('AccessDenied');
  };
  try {
    const request = { bucket, prefix, signal, maxKeys: 1, authorize };
    return (await services.backend.listObjectVersions(request)).versions[0]?.key;
  } catch (error) {
    if (error instanceof S3Error && error.code === 'AccessDenied') return undefined;
    // The operation reports that.
    if (error instanceof BackendError && error.code === 'NoSuchBucket') return undefined;
    throw error;
  }
}
