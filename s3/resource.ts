import { controlledBucket } from './control.ts';
import { refusedArgument, S3Error } from './errors.ts';
import { decodePercent } from './http/percent.ts';

export type ResourceLevel = 'service' | 'bucket' | 'object';

/** The service, bucket or object that a request is about. */
export interface Resource {
  readonly level: ResourceLevel;
  /** Name of the bucket; empty if the resource is the service. */
  readonly bucket: string;
  /** Object key; empty unless the resource is an object. */
  readonly key: string;
  /** Whether the bucket is requested as a website. */
  readonly website?: boolean;
  /** Whether the Host header names the bucket. */
  readonly hosted?: boolean;
  /** Whether the request is a call of S3 Control. */
  readonly control?: boolean;
}

/** Maximum length of a key in bytes of UTF-8. */
const maxKeyBytes = 1024;
/** Maximum length of a bucket's name, also of one that doesn't exist. Longer names would only take time to compare. */
const maxBucketLength = 255;

/**
 * Parses bucket and key from the path and the Host header. Keys are opaque: everything after the bucket's slash is the
 * key. So the key of `/bucket//k` is `/k`, and the key of `/bucket/../x` is `../x`.
 * @throws S3Error InvalidURI, InvalidBucketName, InvalidArgument (NUL) or KeyTooLongError.
 */
export function parseResource(
  rawPath: string,
  options: {
    readonly host: string | undefined;
    readonly domain?: string | undefined;
    readonly websiteDomain?: string | undefined;
    readonly websiteHosts?: ReadonlySet<string> | undefined;
    readonly isControl?: boolean;
  },
): Resource {
  const host = (options.host ?? '').replace(/:\d+$/, '').toLowerCase();
  const site =
    options.websiteHosts?.has(host) === true ? host : virtualHostBucket(host, options.websiteDomain);
  if (site !== undefined) return { ...resourceOf(site, rawPath.slice(1)), website: true };
  if (options.isControl === true) return { ...resourceOf(controlledBucket(rawPath), ''), control: true };
  const hosted = virtualHostBucket(host, options.domain);
  if (hosted !== undefined) return { ...resourceOf(hosted, rawPath.slice(1)), hosted: true };
  const at = rawPath.indexOf('/', 1);
  const rawBucket = at < 0 ? rawPath.slice(1) : rawPath.slice(1, at);
  const rawKey = at < 0 ? '' : rawPath.slice(at + 1);
  if (rawBucket === '') {
    if (rawKey === '' && at < 0) return { level: 'service', bucket: '', key: '' };
    throw new S3Error('InvalidBucketName', '', { BucketName: '' });
  }
  return resourceOf(decodePercent(rawBucket), rawKey);
}

function resourceOf(bucket: string, rawKey: string): Resource {
  if (bucket.length > maxBucketLength || bucket.includes('\0')) throw new S3Error('InvalidBucketName');
  const key = decodePercent(rawKey);
  if (key === '') return { level: 'bucket', bucket, key: '' };
  checkKey(key);
  return { level: 'object', bucket, key };
}

/**
 * Checks the length and the characters of a key.
 * @throws S3Error KeyTooLongError or InvalidArgument
 */
export function checkKey(key: string): void {
  if (key.includes('\0')) {
    throw refusedArgument('key', 'Object keys must not contain a null character.');
  }
  const sizeBytes = key.length > maxKeyBytes ? Infinity : Buffer.byteLength(key);
  if (sizeBytes > maxKeyBytes) {
    throw new S3Error('KeyTooLongError', '', {
      Size: String(Buffer.byteLength(key)),
      MaxSizeAllowed: String(maxKeyBytes),
    });
  }
}

/** Returns the bucket in a host name such as `bucket.domain`, or undefined if there is none. */
function virtualHostBucket(name: string, domain: string | undefined): string | undefined {
  if (domain === undefined || domain === '') return undefined;
  const suffix = `.${domain.toLowerCase()}`;
  return name.length > suffix.length && name.endsWith(suffix) ? name.slice(0, -suffix.length) : undefined;
}
