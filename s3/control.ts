import { S3Error } from './errors.ts';
import type { RequestHeaders } from './http/headers.ts';
import { decodePercent } from './http/percent.ts';

const pathPrefix = '/v20180820/';

/** Returns whether a request is for S3 Control. Clients of S3 don't send this header, so a bucket may be named `v20180820`. */
export function isControlCall(rawPath: string, headers: RequestHeaders): boolean {
  return rawPath.startsWith(pathPrefix) && headers.has('x-amz-account-id');
}

/**
 * Returns the bucket whose tags a call of S3 Control is about.
 * @throws S3Error NotImplemented for its other calls
 */
export function controlledBucket(rawPath: string): string {
  const bucket = /^tags\/arn:aws:s3:::([^/]+)$/.exec(decodePercent(rawPath.slice(pathPrefix.length)))?.[1];
  if (bucket === undefined) throw missingControlCall();
  return bucket;
}

export function missingControlCall(): S3Error {
  return new S3Error(
    'NotImplemented',
    'Of S3 Control, this store has only the calls for the tags of a bucket.',
  );
}
