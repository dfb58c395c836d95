/**
 * Translates MinIO's resources, given without their ARN's beginning. MinIO matches a request for a bucket as `bucket/`,
 * so `bucket/*` covers the bucket too, and `*-old` covers none. A pattern also matches if it equals the path without a
 * slash at its end.
 */
import { wildcardMatcher } from '../../auth/policy/grants.ts';
import type { Level } from './actions.ts';

const wildcard = /[*?]/;

/** Returns the patterns that match in s3d what a pattern matches in MinIO, among the resources of one level. */
export function ourPatterns(pattern: string, level: Level): string[] {
  switch (level) {
    case 'service':
      return wildcardMatcher(pattern)('/') ? ['*'] : [];
    case 'bucket':
      return bucketPatterns(pattern);
    case 'objectsOfBucket':
      return bucketPatterns(pattern).map((bucket) => `${bucket}/*`);
    case 'object':
      if (wildcard.test(pattern)) return [pattern];
      if (!pattern.slice(0, -1).includes('/')) return [];
      return pattern.endsWith('/') ? [pattern] : [pattern, `${pattern}/`];
  }
}

function bucketPatterns(pattern: string): string[] {
  let stem = pattern;
  while (stem.endsWith('*')) stem = stem.slice(0, -1);
  const slash = stem.indexOf('/');
  if (slash >= 0) return slash === stem.length - 1 ? [stem.slice(0, -1)] : [];
  return [
    ...(stem !== pattern || !wildcard.test(pattern) ? [pattern] : []),
    ...(stem.endsWith('?') ? [stem.slice(0, -1)] : []),
  ];
}

/**
 * Returns whether the pattern's translations for buckets and for objects can stand in one statement. For others, such as
 * `a*z/`, the translation for buckets would match objects too.
 */
export function isPlain(pattern: string): boolean {
  const [bucket = ''] = pattern.split('/', 1);
  if (!wildcard.test(bucket)) return true;
  return bucket.endsWith('*') && !wildcard.test(bucket.slice(0, -1)) && pattern !== `${bucket}/`;
}
