/** Finds lifecycle rules that expire objects but free no space, because versioning keeps what they expire. */
import type { Bucket } from '../backend.ts';
import { isUnversioned, unversionedKeysOf } from '../unversioned_keys.ts';
import { governsOldVersions } from './pair_rule.ts';
import { decodeLifecycle, expiresAllVersions, type LifecycleFilter } from './rules.ts';

/**
 * Returns whether a bucket, once its versioning is enabled, keeps some expired objects for ever.
 * @param hasPairRule whether the rule of the pair applies to it
 */
export function hasIdleExpiry(bucket: Pick<Bucket, 'settings'>, hasPairRule: boolean): boolean {
  const rules = decodeLifecycle(bucket.settings.get('lifecycle') ?? '[]').filter(({ enabled }) => enabled);
  const purges = !bucket.settings.has('object-lock');
  // An expired object is the newest noncurrent version of its key, so a rule that keeps some always keeps that one.
  const freeing = rules.filter(
    ({ noncurrentExpiration: old, deletedKeyDays }) =>
      (old !== undefined && (old.newer ?? 0) === 0) || (purges && deletedKeyDays !== undefined),
  );
  const keeping = rules.filter((rule) => governsOldVersions(rule) && !freeing.includes(rule));
  return rules.some(({ expiration, filter }) => {
    if (expiration === undefined || 'deleteMarker' in expiration) return false;
    if (purges && expiresAllVersions(expiration)) return false;
    if (isUnversioned(unversionedKeysOf(bucket), filter.prefix ?? '')) return false;
    if (freeing.some((rule) => covers(rule.filter, filter))) return false;
    return !hasPairRule || keeping.some((rule) => mayOverlap(rule.filter, filter));
  });
}

/** Returns whether a filter matches all that another one matches. */
function covers(wide: LifecycleFilter, narrow: LifecycleFilter): boolean {
  return (
    (narrow.prefix ?? '').startsWith(wide.prefix ?? '') &&
    (wide.tags ?? []).every(([key, value]) =>
      narrow.tags?.some((tag) => tag[0] === key && tag[1] === value),
    ) &&
    (wide.largerThan ?? -1) <= (narrow.largerThan ?? -1) &&
    (wide.smallerThan ?? Infinity) >= (narrow.smallerThan ?? Infinity)
  );
}

function mayOverlap({ prefix: one = '' }: LifecycleFilter, { prefix: other = '' }: LifecycleFilter): boolean {
  return one.startsWith(other) || other.startsWith(one);
}
