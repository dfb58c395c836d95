import { LRUCache } from 'lru-cache';
import { given } from '../../base/given.ts';
import type { Bucket, LifecycleRule } from '../backend.ts';

export type {
  Expiration,
  LifecycleFilter,
  LifecycleRule,
  NoncurrentExpiration,
  NoncurrentTransition,
  Transition,
} from '../backend.ts';

export function encodeLifecycle(rules: readonly LifecycleRule[]): string {
  return JSON.stringify(rules);
}

export function decodeLifecycle(text: string): readonly LifecycleRule[] {
  return JSON.parse(text) as LifecycleRule[];
}

export function areMinioRules(rules: readonly LifecycleRule[]): boolean {
  return rules.some(({ isMinio }) => isMinio === true);
}

/** End of a migration's note about a rule. Such notes are stored, and `migrate finish` finds them by these words. */
export const idleRuleNote =
  'may have had no effect in MinIO, but here its DelMarkerExpiration removes all versions of deleted objects';

/** A migration's note at a paired site. `migrate finish` finds it by these words. */
export const pairedRulesNote =
  'lifecycle: the paired site gets the rules at the finish, so deleting them there before has no effect';

export function onlyAborts(rule: LifecycleRule): boolean {
  return (
    (rule.expiration ??
      rule.deletedKeyDays ??
      rule.noncurrentExpiration ??
      rule.transitions ??
      rule.noncurrentTransitions) === undefined
  );
}

export function deletesAllVersions({ expiration, deletedKeyDays }: LifecycleRule): boolean {
  return deletedKeyDays !== undefined || expiresAllVersions(expiration);
}

export function expiresAllVersions(expiration: LifecycleRule['expiration']): boolean {
  return expiration !== undefined && 'days' in expiration && expiration.allVersions === true;
}

/** S3's archive classes. No upload can name them here, so they can be aliases of tiers. */
export const archiveClasses: readonly string[] = ['GLACIER', 'DEEP_ARCHIVE'];

export function minimumSizeOf(text = '[]'): LifecycleRule['minimumSize'] {
  return decodeLifecycle(text)[0]?.minimumSize;
}

export function withMinimumSize(
  rules: readonly LifecycleRule[],
  minimumSize: LifecycleRule['minimumSize'],
): LifecycleRule[] {
  return rules.map((rule) => ({ ...rule, ...given({ minimumSize }) }));
}

/** Cache of decoded lifecycle rules, by the text of the bucket setting. */
export class LifecycleRules {
  readonly #known: LRUCache<string, readonly LifecycleRule[]>;

  constructor(max = 256) {
    this.#known = new LRUCache({ max });
  }

  /** Returns the bucket's rules. Empty if it has none. */
  of(bucket: Pick<Bucket, 'settings'>): readonly LifecycleRule[] {
    const text = bucket.settings.get('lifecycle');
    if (text === undefined) return [];
    const known = this.#known.get(text);
    if (known !== undefined) return known;
    const rules = decodeLifecycle(text);
    this.#known.set(text, rules);
    return rules;
  }
}
