/** The lifecycle rule that `site pair -expire-versions` adds to the buckets that have versioning only because of the pair. */
import type { Bucket } from '../backend.ts';
import { replicationOf } from '../replication_configuration.ts';
import { actionOf, matches, prefixesOf, type Position, type RuledVersion, type RuleTime } from './due.ts';
import type { LifecycleRule } from './rules.ts';

type Configured = Pick<Bucket, 'settings' | 'isVersionedByPair'>;

/** Returns the days after which the pair's rule removes a bucket's old versions. Undefined if it doesn't apply. */
export function pairRuleDays(bucket: Configured): number | undefined {
  return bucket.isVersionedByPair === true ? replicationOf(bucket)?.expireVersionsDays : undefined;
}

/** Returns whether the bucket has lifecycle rules, of its own or of the pair. */
export function hasAnyRule(bucket: Configured): boolean {
  return bucket.settings.has('lifecycle') || pairRuleDays(bucket) !== undefined;
}

/** Like `prefixesOf`, for a bucket's own rules together with that of the pair. */
export function prefixesIn(bucket: Configured, own: readonly LifecycleRule[]): string[] {
  return pairRuleDays(bucket) === undefined ? prefixesOf(own) : [''];
}

/** Returns whether a rule says what happens to noncurrent versions. The pair's rule leaves those to it. */
export function governsOldVersions(rule: LifecycleRule): boolean {
  return rule.enabled && (rule.noncurrentExpiration ?? rule.noncurrentTransitions) !== undefined;
}

/** Returns whether the pair's rule removes a noncurrent version, or a delete marker that is alone, now. */
export function isDiscarded(
  bucket: Configured,
  version: RuledVersion & { readonly position: Position },
  { own, now }: { readonly own: readonly LifecycleRule[]; readonly now: RuleTime },
): boolean {
  const days = version.isDisposable === true ? pairRuleDays(bucket) : undefined;
  if (days === undefined) return false;
  if (!version.position.newest && own.some((rule) => governsOldVersions(rule) && matches(rule, version)))
    return false;
  const rule = { id: 'paired-site', enabled: true, filter: { form: 'filter' } } as const;
  // The expiration only removes delete markers here, and never hides a current object.
  return (
    actionOf([{ ...rule, expiration: { days }, noncurrentExpiration: { days } }], version, now) === 'remove'
  );
}
