import type { Condition } from '../../../s3db/database.ts';
import type { Authorize } from '../../backend.ts';
import type { LifecycleAction } from '../../lifecycle/due.ts';
import type { Proposal } from '../commit.ts';
import type { Change } from '../commit_many.ts';
import type { EngineContext } from '../context.ts';
import { markDeleted } from '../versions/current_version.ts';
import { removesCurrent, type VersionChange } from '../versions/version_change.ts';
import { queueExpiry } from '../versions/deleted_versions.ts';
import { noteOvertaken } from '../versions/late_versions.ts';
import { isLocked } from '../versions/object_lock.ts';
import { removeOnly, removeVersion, versionBefore } from '../versions/remove_version.ts';
import { awaitsReplication } from '../versions/replication_queue.ts';
import { versionKey } from '../rows/row_keys.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { headOf, readVersionTarget, type VersionTarget } from '../versions/targets.ts';
import { type ReadRow } from '../read_bucket.ts';
import { versioningOf } from '../versions/versioning.ts';

/**
 * Row keys (table `versions`) of newer versions of the same object key. They contain the creation time, so a deleted
 * version's row key is never used again.
 */
export interface NewerVersions {
  /**
   * Row key of the next newer version that no rule deletes. As long as it exists, the evaluated version is noncurrent.
   */
  readonly next: Uint8Array;
  /**
   * Row keys of newer noncurrent versions that no rule deletes. A rule that keeps the newest N noncurrent versions may
   * delete the evaluated version only while these exist.
   */
  readonly kept: readonly Uint8Array[];
  /** The key's newest version, on which a purge depends. */
  readonly newest?: ReadRow<VersionRow> | undefined;
}

/** Version for which a lifecycle action is due, as it was when the rules were evaluated. */
export interface DueVersion {
  readonly bucket: string;
  readonly key: string;
  /** Row of the version in `versions`. */
  readonly version: ReadRow<VersionRow>;
  readonly newest: boolean;
  /** Newer versions that the decision depends on. Absent for the newest version. */
  readonly newer?: NewerVersions;
  readonly action: LifecycleAction;
  /** Throws if the bucket's lifecycle rules have changed. */
  readonly authorize: Authorize;
}

/**
 * Returns the change that executes the due action on exactly the version that was evaluated. Does nothing if this version has changed, if it
 * became the newest version or no longer is, or if a lock forbids the action. Also does nothing if newer versions were
 * deleted, because the rule may now have to keep this one. The conditions of the batch ensure all this.
 * Its result is whether the action was executed.
 */
export function changeFor(due: DueVersion): Change<boolean> {
  const nothing: Proposal<boolean> = { conditions: [], operations: [], result: false };
  const attempt: Change<boolean>['attempt'] = async (context, round) => {
    const { versionId } = due.version.row;
    const target = await readVersionTarget(context, { ...due, versionId });
    const { version } = target;
    if (version === undefined || Buffer.compare(version.bytes, due.version.bytes) !== 0) return nothing;
    const newest = headOf(target)?.row;
    if ((newest?.versionId === versionId) !== due.newest) return nothing;
    if (due.newest && (await hidesInserted(context, target, version))) return nothing;
    if (due.action === 'purge' && !(await mayPurge(context, target, due))) return nothing;
    const { next, kept = [] } = due.newer ?? {};
    const newer = next === undefined ? kept : [next, ...kept];
    if (newest !== undefined) {
      const head = versionKey(due.bucket, { ...newest, key: due.key });
      if (kept.some((key) => Buffer.compare(key, head) === 0)) return nothing;
    }
    // The conditions of the batch check this too. After they have failed once, check it here, because another attempt
    // could fail for the same reason.
    if (round > 0 && !(await allExist(context, newer))) return nothing;
    const hides = due.action === 'hide' && versioningOf(target.bucket.row) !== 'Never';
    if (!hides && isLocked(context, version.row)) return nothing;
    if (await awaitsReplication(context, target, version.row)) return nothing;
    const change = await changeOf(context, target, { due, version });
    const atMs = hides
      ? change.row.mtimeMs
      : Math.max(Math.floor(context.clock()), (headOf(target)?.row.mtimeMs ?? 0) + 1);
    return {
      ...change,
      conditions: [
        ...change.conditions,
        ...newer.map((key): Condition => ({ table: 'versions', key, exists: true })),
      ],
      operations: [
        ...change.operations,
        ...(due.newest && version.row.deleteMarker !== true
          ? queueExpiry(context, target, { ...version.row, atMs })
          : []),
      ],
      changes: [
        {
          event: hides ? 'LifecycleExpiration:DeleteMarkerCreated' : 'LifecycleExpiration:Delete',
          bucket: target.bucket.row,
          key: due.key,
          ...(versioningOf(target.bucket.row) === 'Never' ? {} : { versionId: change.row.versionId }),
          atMs,
          growth: change.growth,
          removed: version.row,
          ...(removesCurrent(target, change) ? {} : { isUnlisted: true }),
          ...(due.action === 'discard' ? { isDiscard: true } : {}),
        },
      ],
      freesSpace: true,
      result: true,
    };
  };
  return { object: due.key, attempt };
}

/**
 * Older versions go only while the newest one is as it was evaluated. That one goes last, so that no older one ever
 * becomes current. The batch requires the head to be unchanged.
 */
async function mayPurge(context: EngineContext, target: VersionTarget, due: DueVersion): Promise<boolean> {
  if (target.bucket.row.settings.has('object-lock')) return false;
  if (due.newest) return (await versionBefore(context, target, due.version)) === undefined;
  const [head, newest] = [headOf(target)?.row, due.newer?.newest];
  if (head === undefined || newest === undefined) return false;
  const bytes = await context.state.get('versions', versionKey(due.bucket, { ...head, key: due.key }));
  if (bytes === undefined || Buffer.compare(bytes, newest.bytes) !== 0) return false;
  return !(await awaitsReplication(context, target, head));
}

/** Returns whether a replica has arrived below a delete marker that was the key's only version when it was evaluated. */
async function hidesInserted(
  context: EngineContext,
  target: VersionTarget,
  newest: ReadRow<VersionRow>,
): Promise<boolean> {
  if (target.marker?.row.insertions === undefined) return false;
  return (await versionBefore(context, target, newest)) !== undefined;
}

async function allExist(context: EngineContext, keys: readonly Uint8Array[]): Promise<boolean> {
  const found = await Promise.all(keys.map((key) => context.state.exists('versions', key)));
  return found.every(Boolean);
}

async function changeOf(
  context: EngineContext,
  target: VersionTarget,
  evaluated: { readonly due: DueVersion; readonly version: ReadRow<VersionRow> },
): Promise<VersionChange> {
  const { due, version } = evaluated;
  if (due.action !== 'hide') {
    const removal = await removeVersion(context, target, version);
    if (due.newest) return removal;
    const note = await noteOvertaken(context, target, version);
    return {
      ...removal,
      conditions: [...removal.conditions, ...note.conditions],
      operations: [...removal.operations, ...note.operations],
    };
  }
  const bucket = target.bucket.row;
  if (versioningOf(bucket) === 'Never') return removeOnly(context, target, version.row);
  return markDeleted(context, target);
}
