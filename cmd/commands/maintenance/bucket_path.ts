import { UsageError } from '../../../server/errors.ts';

/** Returns the path parameters of a route for a bucket. */
export function bucketPath(bucket: string): { readonly bucket: string } {
  // In a path, these names would lead to another route.
  if (/^\.{0,2}$/.test(bucket)) throw new UsageError(`there is no bucket '${bucket}'`, { kind: 'not_found' });
  return { bucket };
}
