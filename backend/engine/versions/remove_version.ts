import { given } from '../../../base/given.ts';
import type { EngineContext } from '../context.ts';
import { lessOf } from './current_version.ts';
import { queueAgain } from './deleted_versions.ts';
import { editHistory } from './edit_history.ts';
import { dropHead, headInstead, putHead, withoutNull } from './heads.ts';
import { dropVersion, type VersionChange } from './version_change.ts';
import { versionsOfKey } from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { headOf, unchanged, type Target } from './targets.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { NULL_VERSION } from './versioning.ts';
import { isCover, nextMs, revivedRow, withdrawnRow } from './withdrawn.ts';

/** Limit of `VersionRow.removedAbove`. */
const maxRemoved = 16;

/**
 * Returns the operations that remove one version permanently. If it was the newest one, the version before it becomes
 * the newest in the same batch, which requires both to be unchanged.
 * @param version its row in `versions`
 */
export async function removeVersion(
  context: EngineContext,
  target: Target,
  version: ReadRow<VersionRow>,
): Promise<VersionChange> {
  if ((version.row.withdrawn ?? version.row.removedAbove) !== undefined)
    return removeShared(context, target, { version, by: 'store' });
  const head = headOf(target)?.row;
  const dropped = dropVersion(context, target, version);
  const conditions = [...unchanged(target), rowUnchanged('versions', version.key, version)];
  const removed = { row: version.row, growth: lessOf(version.row) };
  if (head?.versionId !== version.row.versionId) {
    const forgets = version.row.versionId === NULL_VERSION && head !== undefined;
    return {
      ...removed,
      conditions,
      operations: [...dropped, ...(forgets ? putHead(target, withoutNull(head)) : [])],
    };
  }
  const next = await versionBefore(context, target, version);
  if (next?.row.withdrawn !== undefined) return removeShared(context, target, { version, by: 'store' });
  if (next === undefined) {
    return { ...removed, conditions, operations: [...dropped, ...dropHead(target)] };
  }
  return {
    ...removed,
    conditions: [...conditions, rowUnchanged('versions', next.key, next)],
    operations: [...dropped, ...putHead(target, headInstead(next.row, head))],
  };
}

interface SharedRemoval {
  readonly version: ReadRow<VersionRow>;
  /** `site`: a client of the other site. `store`: a rule or a job. */
  readonly by: 'client' | 'site' | 'store';
  /** Whether the version is only withdrawn. */
  readonly isKept?: boolean;
}

/** Like `removeVersion`, for a version that a paired site may have. The version below it remembers a client's deletion. */
export async function removeShared(
  context: EngineContext,
  target: Target,
  removal: SharedRemoval,
): Promise<VersionChange> {
  const { version, by, isKept = false } = removal;
  const { row } = version;
  const wasNewest = headOf(target)?.row.versionId === row.versionId;
  const below = await versionBefore(context, target, version);
  const changed = below && rowBelow(context, below.row, { ...removal, wasNewest });
  const batch = await editHistory(context, target, {
    removed: isKept ? [] : [version],
    replaced: [
      ...(isKept ? [{ from: version, to: withdrawnRow(context, row) }] : []),
      ...(below === undefined || changed === undefined ? [] : [{ from: below, to: changed }]),
    ],
    atHead: by === 'site' && wasNewest ? (head) => queueAgain(context, target, head) : undefined,
  });
  return { ...batch, row, growth: isKept ? { bytes: 0, versions: 0 } : lessOf(row) };
}

/** Returns the new row of the version below a removed one, if it changes. */
function rowBelow(
  context: EngineContext,
  below: VersionRow,
  { version: { row }, by, wasNewest }: SharedRemoval & { readonly wasNewest: boolean },
): VersionRow | undefined {
  const isUncovered = by === 'client' && wasNewest && below.deleteMarker !== true;
  // Removing the cover is how a client takes back the other site's deletion.
  if (below.withdrawn !== undefined)
    return isUncovered && isCover(row) ? revivedRow(below, nextMs(context, below)) : undefined;
  const { versionId, revivedMs } = row;
  const isNoted = by !== 'store' && row.isExpiry !== true && versionId !== NULL_VERSION;
  const added = [...(isNoted ? [{ versionId, ...given({ revivedMs }) }] : []), ...(row.removedAbove ?? [])];
  const older = below.removedAbove?.filter((one) => one.versionId !== versionId) ?? [];
  const noted =
    added.length === 0 ? undefined : { ...below, removedAbove: [...added, ...older].slice(0, maxRemoved) };
  if (!isUncovered) return noted;
  // The other site's clock may have dated the expiry.
  const uncoveredMs = Math.max(nextMs(context, below), row.isExpiry === true ? row.mtimeMs + 1 : 0);
  return { ...(noted ?? below), uncoveredMs };
}

/**
 * Returns the operations that remove an object from a bucket that was never versioned. It has no other versions, so
 * none has to be searched for.
 */
export function removeOnly(context: EngineContext, target: Target, row: VersionRow): VersionChange {
  return {
    row,
    growth: lessOf(row),
    conditions: unchanged(target),
    operations: [...dropVersion(context, target, { row }), ...dropHead(target)],
  };
}

/** Returns the newest version that is older than this one. */
export async function versionBefore(
  context: EngineContext,
  target: Target,
  version: ReadRow<VersionRow>,
): Promise<ReadRow<VersionRow> | undefined> {
  const bucket = target.bucket.row.name;
  const page = await context.state.scan({
    table: 'versions',
    prefix: versionsOfKey(bucket, target.key),
    startAfter: version.key,
    limit: 1,
  });
  const [item] = page.items;
  return item === undefined
    ? undefined
    : { key: item.key, bytes: item.value, row: decodeVersion(item.value) };
}
