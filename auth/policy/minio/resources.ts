/**
 * Translates MinIO's resources, given without their ARN's beginning. MinIO matches a request for a bucket as `bucket/`,
 * so `bucket/*` covers the bucket too, and `*-old` covers none. A pattern also matches if it equals the path without a
 * slash at its end. Only a bucket policy sees the bucket without the slash.
 */
import { wildcardMatcher } from '../grants.ts';
import { replaceVariables } from '../pattern.ts';
import type { Level } from './actions.ts';

const wildcard = /[*?]/;

interface Use {
  readonly level: Level;
  readonly isOfBucket: boolean | undefined;
  /** Whether a match takes rights away. Then `*-old` covers the buckets that its author meant. */
  readonly isClosing: boolean;
}

/** Returns the patterns that match in s3d what a pattern matches in MinIO, among the resources of one level. */
export function ourPatterns(pattern: string, use: Use): string[] {
  switch (use.level) {
    case 'service':
      return wildcardMatcher(pattern)('/') ? ['*'] : [];
    case 'bucket':
      return bucketPatterns(pattern, use);
    case 'objectsOfBucket':
      return bucketPatterns(pattern, use).map((bucket) => `${bucket}/*`);
    case 'object':
      if (wildcard.test(pattern)) return [pattern];
      if (!pattern.slice(0, -1).includes('/')) return [];
      return pattern.endsWith('/') ? [pattern] : [pattern, `${pattern}/`];
  }
}

function bucketPatterns(pattern: string, { isOfBucket, isClosing }: Use): string[] {
  // The slash in the name of a variable separates nothing.
  const slash = replaceVariables(pattern, (variable) => '_'.repeat(variable.length)).indexOf('/');
  if (isOfBucket === true) return slash >= 0 ? [] : [pattern];
  let stem = pattern;
  while (stem.endsWith('*')) stem = stem.slice(0, -1);
  if (slash >= 0) return slash === stem.length - 1 ? [stem.slice(0, -1)] : [];
  return [
    ...(isClosing || stem !== pattern || !wildcard.test(pattern) ? [pattern] : []),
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
