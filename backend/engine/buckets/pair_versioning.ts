/** Tells the buckets that have versioning only because of a pair from those whose owner has asked for it. */
import type { BucketSetting } from '../../backend.ts';
import type { BucketRow } from '../rows/bucket_row.ts';

type Changes = Iterable<readonly [BucketSetting, string | undefined]>;

/**
 * Returns `isVersionedByPair` of a bucket after changes of its settings. Only the pair sets `site`. Whoever else sets
 * versioning or object lock asks for versions, also if the bucket has versioning already.
 */
export function versionedByPairAfter(before: BucketRow, ...steps: readonly Changes[]): boolean {
  let isByPair = before.isVersionedByPair === true;
  for (const changes of steps) {
    const texts = new Map(changes);
    if (texts.has('site')) isByPair ||= texts.has('versioning') && !before.settingPlaces.has('versioning');
    else if (texts.has('versioning') || texts.has('object-lock')) return false;
  }
  return isByPair;
}
