import { given } from '../../../base/given.ts';
import { UsageError } from '../../../server/errors.ts';

/** Returns the path of a route for a bucket, with the parameters that have a value. */
export function bucketPath(
  bucket: string,
  { route, ...query }: { readonly route?: string } & Readonly<Record<string, string | undefined>> = {},
): string {
  // In a path, these names would lead to another route.
  if (/^\.{0,2}$/.test(bucket)) throw new UsageError(`there is no bucket '${bucket}'`, { kind: 'not_found' });
  const path = [`/buckets/${encodeURIComponent(bucket)}`, ...(route === undefined ? [] : [route])].join('/');
  const parameters = Object.entries(given(query)).map(
    ([name, value = '']) => `${name}=${encodeURIComponent(value)}`,
  );
  return parameters.length === 0 ? path : `${path}?${parameters.join('&')}`;
}
