import { coveringPrefixes } from '../../base/text/covering_prefixes.ts';
import type { Tags } from '../backend.ts';
import { archiveClasses, expiresAllVersions, type LifecycleRule, type Transition } from './rules.ts';

const dayMs = 24 * 60 * 60 * 1000;
/** S3's default for the size below which transitions leave a version alone. */
const minMovedBytes = 128 * 1024;

/** Creation time of a version or upload. */
export interface MakingTime {
  /** Time by the clock of the gateway that created it. */
  readonly mtimeMs: number;
  /** Time by the store's clock (`GlobalState.timeMs`), if it was different. */
  readonly storedMs?: number | undefined;
}

/** Current time by two clocks. Something is old enough only if both agree, so a single wrong clock deletes nothing. */
export interface RuleTime {
  /** Time by the clock of this gateway. */
  readonly wallMs: number;
  /** Time by the store's clock. */
  readonly storeMs: number;
  /** Only for tests: length of a day in rules. */
  readonly debugDayMs: number | undefined;
}

/** Fields of a version that rules check. */
export interface RuledVersion extends MakingTime {
  readonly key: string;
  readonly sizeBytes: number;
  readonly deleteMarker: boolean;
  readonly tags?: Tags | undefined;
  /** Whether the rule of a pair may remove it. */
  readonly isDisposable?: boolean;
}

/** Position of a version among those of its key. */
export type Position =
  | { readonly newest: true; /** Whether it is the only version. */ readonly alone: boolean }
  | {
      readonly newest: false;
      /** Creation time of the next newer version. */
      readonly noncurrentSince: MakingTime;
      /** Number of newer noncurrent versions that are kept. Counting can stop at `mostKept`. */
      readonly newerNoncurrent: number;
      /** Whether the action for the key's newest version is `purge`. */
      readonly isPurged?: boolean;
    };

/**
 * `hide`: delete like a request without a version ID. `remove`: delete exactly this version permanently. `purge`: the same,
 * because all versions of the key are due with its newest one. `discard`: the same, by the rule of a pair alone.
 */
export type LifecycleAction = 'hide' | 'remove' | 'purge' | 'discard';

/**
 * Returns when an action is due that a rule requires `days` days after `fromMs`: at the next midnight (UTC), as in S3.
 * With a debug day, there is no rounding to midnight.
 */
export function dueMs(fromMs: number, days: number, debugDayMs?: number): number {
  if (debugDayMs !== undefined) return fromMs + days * debugDayMs;
  return Math.ceil((fromMs + days * dayMs) / dayMs) * dayMs;
}

function isDue(made: MakingTime, days: number, now: RuleTime): boolean {
  const { mtimeMs, storedMs = mtimeMs } = made;
  return (
    now.wallMs >= dueMs(mtimeMs, days, now.debugDayMs) && now.storeMs >= dueMs(storedMs, days, now.debugDayMs)
  );
}

/** Returns the action that the rules require for a version now. Undefined if none. */
export function actionOf(
  rules: readonly LifecycleRule[],
  version: RuledVersion & { readonly position: Position },
  now: RuleTime,
): LifecycleAction | undefined {
  const { position } = version;
  const applying = rules.filter((rule) => rule.enabled && matches(rule, version));
  if (!position.newest) {
    const counting = applying.some(({ isMinio }) => isMinio) ? countingRule(rules, version) : undefined;
    const removed = applying.some((rule) => {
      const wanted = rule.noncurrentExpiration;
      if (wanted === undefined || position.newerNoncurrent < (wanted.newer ?? 0)) return false;
      if (rule.isMinio === true && wanted.newer !== undefined && rule !== counting) return false;
      return wanted.days === 0 || isDue(position.noncurrentSince, wanted.days, now);
    });
    if (removed) return 'remove';
    return position.isPurged === true ? 'purge' : undefined;
  }
  if (version.deleteMarker) {
    const removed = applying.some(({ expiration: wanted }) => {
      if (wanted === undefined || !position.alone) return false;
      if ('deleteMarker' in wanted) return wanted.deleteMarker;
      return 'days' in wanted && isDue(version, wanted.days, now);
    });
    if (removed) return 'remove';
    return applying.some(({ deletedKeyDays: days }) => days !== undefined && isDue(version, days, now))
      ? 'purge'
      : undefined;
  }
  // As in MinIO, the last rule that is due says whether the older versions go too.
  const expiring = applying.findLast(({ expiration: wanted }) => {
    if (wanted === undefined || 'deleteMarker' in wanted) return false;
    if ('days' in wanted) return isDue(version, wanted.days, now);
    return Math.min(now.wallMs, now.storeMs) >= wanted.dateMs;
  });
  if (expiring === undefined) return undefined;
  return expiresAllVersions(expiring.expiration) ? 'purge' : 'hide';
}

/** Returns the only rule by which MinIO limits the number of a key's versions: the first that matches it without tags and size. */
function countingRule(rules: readonly LifecycleRule[], { key }: RuledVersion): LifecycleRule | undefined {
  const bare = { key, mtimeMs: 0, sizeBytes: 0, deleteMarker: false };
  return rules.find(
    (rule) => rule.enabled && rule.noncurrentExpiration?.newer !== undefined && matches(rule, bare),
  );
}

/** Kind of each storage class of the store. A `recalled` tier takes no content. */
export type ClassKinds = ReadonlyMap<string, 'local' | 'tier' | 'recalled'>;

/**
 * Returns the class to which the rules move a version now. Undefined if it stays. Classes have no order of their own, so
 * the transition that became due last wins, and a version that is in the class of a later one is ahead of its rules.
 */
export function transitionOf(
  rules: readonly LifecycleRule[],
  version: RuledVersion & { readonly position: Position; readonly storageClass: string },
  { now, kinds }: { readonly now: RuleTime; readonly kinds: ClassKinds },
): string | undefined {
  if (version.deleteMarker || kinds.size === 0) return undefined;
  const isLocal = (kinds.get(version.storageClass) ?? 'local') === 'local';
  const steps = rules
    .filter((rule) => rule.enabled && matches(rule, version))
    .flatMap((rule) =>
      stepsOf(rule, version, now).filter((step) => {
        if (step.storageClass === version.storageClass) return true;
        const kind = kinds.get(step.storageClass);
        if (!step.isDue || !(kind === 'tier' || (kind === 'local' && isLocal))) return false;
        return version.sizeBytes >= minMovedBytes || movesSmallVersions(rule, step, kind);
      }),
    );
  const last = steps.sort((a, b) => a.atMs - b.atMs).at(-1)?.storageClass;
  return last === version.storageClass ? undefined : last;
}

function movesSmallVersions(
  { filter, minimumSize, isMinio }: LifecycleRule,
  step: Transition,
  kind: 'local' | 'tier',
): boolean {
  if ((filter.largerThan ?? filter.smallerThan) !== undefined) return true;
  if (minimumSize === undefined) return kind === 'local' || isMinio === true;
  return (
    minimumSize === 'varies_by_storage_class' && archiveClasses.includes(step.alias ?? step.storageClass)
  );
}

/** Returns the transitions of a rule for a version in its position. */
function stepsOf(
  rule: LifecycleRule,
  version: RuledVersion & { readonly position: Position },
  now: RuleTime,
): (Transition & { readonly atMs: number; readonly isDue: boolean })[] {
  const { position } = version;
  const since = position.newest ? version : position.noncurrentSince;
  const transitions = position.newest
    ? rule.transitions
    : rule.noncurrentTransitions?.filter(({ newer = 0 }) => position.newerNoncurrent >= newer);
  return (transitions ?? []).map((step) =>
    'days' in step
      ? {
          ...step,
          atMs: dueMs(since.mtimeMs, step.days, now.debugDayMs),
          isDue: isDue(since, step.days, now),
        }
      : { ...step, atMs: step.dateMs, isDue: Math.min(now.wallMs, now.storeMs) >= step.dateMs },
  );
}

/** Returns the storage classes that the rules name, including disabled rules. */
export function classesOf(rules: readonly LifecycleRule[]): ReadonlySet<string> {
  return new Set(allTransitions(rules).map(({ storageClass }) => storageClass));
}

export function allTransitions(rules: readonly LifecycleRule[]): Transition[] {
  return rules.flatMap((rule) => [...(rule.transitions ?? []), ...(rule.noncurrentTransitions ?? [])]);
}

/** Returns the largest number of noncurrent versions that any rule leaves alone whatever their age. */
export function mostKept(rules: readonly LifecycleRule[]): number {
  return rules
    .flatMap((rule) =>
      rule.enabled ? [rule.noncurrentExpiration, ...(rule.noncurrentTransitions ?? [])] : [],
    )
    .reduce((most, action) => Math.max(most, action?.newer ?? 0), 0);
}

/** Returns whether a rule requires the upload to be aborted now. */
export function abortsUpload(
  rules: readonly LifecycleRule[],
  upload: MakingTime & { readonly key: string },
  now: RuleTime,
): boolean {
  return rules.some(({ enabled, filter, abortDays }) => {
    if (!enabled || abortDays === undefined || !upload.key.startsWith(filter.prefix ?? '')) return false;
    return isDue(upload, abortDays, now);
  });
}

/**
 * Returns when a current object will expire, and by which rule. If several rules apply, the earliest expiration counts.
 * Debug days are ignored.
 */
export function expirationOf(
  rules: readonly LifecycleRule[],
  version: RuledVersion,
): { readonly atMs: number; readonly ruleId: string } | undefined {
  let earliest: { readonly atMs: number; readonly ruleId: string } | undefined;
  for (const rule of rules) {
    const { id, enabled, expiration } = rule;
    if (!enabled || expiration === undefined || 'deleteMarker' in expiration) continue;
    if (!matches(rule, version)) continue;
    const atMs = 'days' in expiration ? dueMs(version.mtimeMs, expiration.days) : expiration.dateMs;
    if (earliest === undefined || atMs < earliest.atMs) earliest = { atMs, ruleId: id };
  }
  return earliest;
}

/**
 * Returns whether the filter matches. Delete markers have no tags or size, so filters by tag or size never match them,
 * except that MinIO leaves out the size.
 */
export function matches({ filter, isMinio }: LifecycleRule, version: RuledVersion): boolean {
  const { prefix = '', tags = [], largerThan, smallerThan } = filter;
  if (!version.key.startsWith(prefix)) return false;
  if (version.deleteMarker && isMinio === true) return tags.length === 0;
  if (version.deleteMarker && (largerThan !== undefined || smallerThan !== undefined)) return false;
  if (largerThan !== undefined && version.sizeBytes <= largerThan) return false;
  if (smallerThan !== undefined && version.sizeBytes >= smallerThan) return false;
  return tags.every(([key, value]) => version.tags?.get(key) === value);
}

/** Returns the fewest prefixes that cover all object keys to which the rules apply, ordered by their UTF-8 bytes. */
export function prefixesOf(rules: readonly LifecycleRule[]): string[] {
  return coveringPrefixes(rules.filter(({ enabled }) => enabled).map(({ filter }) => filter.prefix ?? ''));
}
