/** MinIO's keys are paths on its disks, so it strips leading slashes and refuses some names. */
import { BackendError } from '../../backend/errors.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';

type KeyCall = Pick<Call, 'services' | 'bucket' | 'signal' | 'isOwn'>;

const maxSegmentBytes = 255;

export function hasDotSegment(path: string): boolean {
  return path.includes('.') && path.split('/').some((segment) => /^\.\.?$/.test(segment.trim()));
}

/** Returns whether MinIO could have an object with exactly this key. */
export function isMinioKey(key: string): boolean {
  if (key === '' || key.startsWith('/') || key.includes('//') || hasDotSegment(key)) return false;
  return key.split('/').every((segment) => Buffer.byteLength(segment) <= maxSegmentBytes);
}

/**
 * Returns the key that a new object gets.
 * @throws S3Error XMinioInvalidResourceName, XMinioInvalidObjectName
 */
function storedKey(asked: string): string {
  if (hasDotSegment(asked)) throw new S3Error('XMinioInvalidResourceName');
  const key = asked.startsWith('/') ? asked.replace(/\/+/g, '/').slice(1) : asked;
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
  return storedKey(key);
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
