/** MinIO's keys are paths on its disks, so it strips leading slashes and refuses some names. */
import type { Authorize, DeleteObjectRequest } from '../../backend/backend.ts';
import { maxKeyBytes } from '../../backend/engine/object_keys.ts';
import { BackendError } from '../../backend/errors.ts';
import { isUnversioned, unversionedKeysOf } from '../../backend/unversioned_keys.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { historyRequest } from '../request/history.ts';

type KeyCall = Pick<Call, 'services' | 'bucket' | 'signal' | 'isOwn' | 'headers' | 'operation'>;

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
 * @throws S3Error XMinioInvalidResourceName, XMinioInvalidObjectName
 */
export async function meantKey(
  call: KeyCall,
  { key, creates = false }: { readonly key: string; readonly creates?: boolean },
): Promise<string> {
  if (!call.services.dialect().keyNames || isMinioKey(key) || (call.isOwn === true && !creates)) return key;
  if ((await firstKey(call, key)) === key) return key;
  if (call.isOwn === true) throw new S3Error('XMinioInvalidObjectName');
  if (historyRequest(call).keepsHistory === true)
    throw new S3Error(
      'XMinioInvalidObjectName',
      'The dialect minio has no such keys. Import into a store with the dialect aws.',
    );
  // A forced deletion also names a folder, which needs no object of its own.
  const isPurge = /^(?:true|t|1)$/i.test(call.headers.get('x-minio-force-delete') ?? '');
  return isPurge && call.operation === 'DeleteObject' && (await hasFolder(call, key)) ? key : storedKey(key);
}

/**
 * Returns the check of a deletion. Once a stored `/x` is gone, the same request means `x`, and clients repeat requests whose
 * answer was lost. So it is refused while both exist, unless it names its object or leaves a delete marker.
 */
export async function sparingTwin(
  call: KeyCall,
  request: Pick<DeleteObjectRequest, 'key' | 'authorize' | 'versionId' | 'preconditions' | 'isForced'>,
): Promise<Authorize> {
  const { key, authorize, versionId, preconditions, isForced = false } = request;
  const twin = stripped(key);
  if (twin === key || !call.services.dialect().keyNames || call.isOwn === true || !isMinioKey(twin))
    return authorize;
  if ((versionId ?? 'null') !== 'null' || preconditions?.ifMatch?.includes('*') === false) return authorize;
  if ((await firstKey(call, twin)) !== twin && !(isForced && (await hasFolder(call, twin)))) return authorize;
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

async function hasFolder(call: KeyCall, key: string): Promise<boolean> {
  const prefix = key.endsWith('/') ? key : `${key}/`;
  return Buffer.byteLength(prefix) <= maxKeyBytes && (await firstKey(call, prefix)) !== undefined;
}

/** Returns the first key with this prefix that has a version. It checks no access, so the key must not be shown. */
export async function firstKey(
  { services, bucket, signal }: KeyCall,
  prefix: string,
): Promise<string | undefined> {
  try {
    const request = { bucket, prefix, signal, maxKeys: 1, authorize: () => undefined };
    return (await services.backend.listObjectVersions(request)).versions[0]?.key;
  } catch (error) {
    // The operation reports that.
    if (error instanceof BackendError && error.code === 'NoSuchBucket') return undefined;
    throw error;
  }
}
