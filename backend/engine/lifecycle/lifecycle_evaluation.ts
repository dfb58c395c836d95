/** Evaluation of lifecycle rules on rows, which the job and the preview share. */
import {
  actionOf,
  classesOf,
  type ClassKinds,
  type LifecycleAction,
  type MakingTime,
  type Position,
  type RuledVersion,
  type RuleTime,
} from '../../lifecycle/due.ts';
import { isDiscarded } from '../../lifecycle/pair_rule.ts';
import type { LifecycleRule } from '../../lifecycle/rules.ts';
import { localClasses } from '../buckets/check_transitions.ts';
import { readTiers, type TierRow } from '../rows/tier_rows.ts';
import type { EngineContext } from '../context.ts';
import type { ReadRow } from '../read_bucket.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { isLocked } from '../versions/object_lock.ts';
import { isDisposable } from '../versions/replaced_versions.ts';
import type { NewerVersions } from './lifecycle_actions.ts';
import type { Bucket } from '../../backend.ts';

export function ruleTime(context: EngineContext, debugDayMs: number | undefined): RuleTime {
  // Nothing counts as old while the store's time isn't known.
  return { wallMs: context.clock(), storeMs: context.state.timeMs() ?? -Infinity, debugDayMs };
}

export interface StoreClasses {
  readonly kinds: ClassKinds;
  readonly tiers: readonly TierRow[];
}

/** Returns the classes of the store. For rules without transitions, it reads and returns none. */
export async function classesFor(
  context: EngineContext,
  rules: readonly LifecycleRule[],
): Promise<StoreClasses> {
  if (classesOf(rules).size === 0) return { kinds: new Map(), tiers: [] };
  const tiers = await readTiers(context.state);
  const kinds = [
    ...[...localClasses(context)].map((name) => [name, 'local'] as const),
    ...tiers.map(({ name, isRecalled }) => [name, isRecalled ? 'recalled' : 'tier'] as const),
  ];
  return { kinds: new Map(kinds.map(([name, kind]) => [name, kind])), tiers };
}

export function ruledVersion(
  key: string,
  row: VersionRow,
  position: Position,
): RuledVersion & { readonly position: Position; readonly storageClass: string } {
  const { mtimeMs, storedMs, sizeBytes, tags, storageClass } = row;
  return {
    key,
    mtimeMs,
    storedMs,
    sizeBytes,
    tags,
    storageClass,
    deleteMarker: row.deleteMarker === true,
    isDisposable: isDisposable(row),
    position,
  };
}

/** Like `actionOf`, with the rule of a pair. A migration or a paired site can bring rules that purge into a bucket with Object Lock, where they don't. */
export function actionIn(bucket: Bucket, ...asked: Parameters<typeof actionOf>): LifecycleAction | undefined {
  const action = actionOf(...asked);
  const [own, version, now] = asked;
  if (action === undefined && isDiscarded(bucket, version, { own, now })) return 'discard';
  return action === 'purge' && bucket.settings.has('object-lock') ? undefined : action;
}

/** Returns whether no expiration takes the version away, so that transitions apply. A lock can keep it for years. */
export function staysInPlace(
  context: EngineContext,
  { action, row }: { readonly action: LifecycleAction | undefined; readonly row: VersionRow },
): boolean {
  return action === undefined || (action === 'remove' && isLocked(context, row));
}

/** Position of a version among the others of its key, and the versions on which this position depends. */
export interface Place {
  readonly position: Position;
  /** Newer versions on which the position depends. Undefined for the newest version. */
  readonly newer?: NewerVersions;
}

/** The versions of a key that were evaluated so far, as far as older ones depend on them. */
export interface Evaluated {
  /** Creation time of the oldest. */
  readonly oldest: MakingTime;
  /** Number of noncurrent versions that no rule deletes, at most `mostKept`. */
  readonly kept: number;
  readonly isPurged: boolean;
}

interface EvaluationOptions<Due> {
  /** Largest number of noncurrent versions that any rule keeps. */
  readonly mostKept: number;
  readonly dueOf: (version: ReadRow<VersionRow>, place: Place) => Due | undefined;
  /** Returns the action for a version, without side effects. */
  readonly actionOf: (version: ReturnType<typeof ruledVersion>) => LifecycleAction | undefined;
  /** Continues after the newest version. `Place.newer` then has no real row keys, so this is only for previews. */
  readonly after?: Evaluated | undefined;
}

/** Applies the lifecycle rules to the versions of one object key, from newest to oldest. */
export class KeyEvaluation<Due> {
  readonly key: string;
  readonly #options: EvaluationOptions<Due>;
  #due: Due[] = [];
  #newest: ReadRow<VersionRow> | undefined;
  /** Row key of the oldest version so far that no rule deletes. */
  #next: Uint8Array = new Uint8Array(0);
  /** Row keys of the oldest noncurrent versions so far that no rule deletes, at most `mostKept`. */
  #kept: readonly Uint8Array[] = [];
  #newer: MakingTime = { mtimeMs: Infinity };
  #seen = 0;
  #isPurged = false;

  constructor(key: string, options: EvaluationOptions<Due>) {
    this.key = key;
    this.#options = options;
    if (options.after === undefined) return;
    this.#seen = 1;
    this.#isPurged = options.after.isPurged;
    this.#newer = options.after.oldest;
    this.#kept = Array.from({ length: Math.min(options.after.kept, options.mostKept) }, () => this.#next);
  }

  get evaluated(): Evaluated {
    const { mtimeMs, storedMs } = this.#newer;
    return { oldest: { mtimeMs, storedMs }, kept: this.#kept.length, isPurged: this.#isPurged };
  }

  take(version: ReadRow<VersionRow>): void {
    if (this.#seen === 0) {
      // Whether this is the only version is known only later, so it is evaluated at the end.
      this.#newest = version;
      this.#next = version.key;
    } else {
      if (this.#seen === 1 && this.#newest !== undefined) {
        const newest = ruledVersion(this.key, this.#newest.row, { newest: true, alone: false });
        this.#isPurged = this.#options.actionOf(newest) === 'purge';
      }
      this.#noncurrent(version);
    }
    this.#seen += 1;
    this.#newer = version.row;
  }

  end(): void {
    const newest = this.#newest;
    this.#newest = undefined;
    if (newest === undefined) return;
    const due = this.#options.dueOf(newest, { position: { newest: true, alone: this.#seen === 1 } });
    if (due !== undefined) this.#due.push(due);
  }

  takeDue(): readonly Due[] {
    const due = this.#due;
    this.#due = [];
    return due;
  }

  /**
   * Evaluates a noncurrent version. If a rule deletes it, it doesn't count towards the number of versions that rules
   * keep.
   */
  #noncurrent(version: ReadRow<VersionRow>): void {
    const { mostKept, dueOf } = this.#options;
    const kept = this.#kept;
    const { withdrawn } = version.row;
    const due = dueOf(version, {
      position: {
        newest: false,
        noncurrentSince: withdrawn === undefined ? this.#newer : { mtimeMs: withdrawn.atMs },
        newerNoncurrent: kept.length,
        isPurged: this.#isPurged,
      },
      newer: { next: this.#next, kept, newest: this.#newest },
    });
    if (due !== undefined) {
      this.#due.push(due);
      return;
    }
    this.#next = version.key;
    if (mostKept > 0) this.#kept = [...kept, version.key].slice(-mostKept);
  }
}
