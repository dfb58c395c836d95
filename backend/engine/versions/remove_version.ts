import type { EngineContext } from '../context.ts';
import { lessOf } from './current_version.ts';
import { dropHead, headInstead, putHead, withoutNull } from './heads.ts';
import { dropVersion, type VersionChange } from './version_change.ts';
import { versionsOfKey } from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { headOf, unchanged, type Target } from './targets.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { NULL_VERSION } from './versioning.ts';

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
  const head = headOf(target)?.row;
  const dropped = dropVersion(context, target, version.row);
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
  if (next === undefined) {
    return { ...removed, conditions, operations: [...dropped, ...dropHead(target)] };
  }
  return {
    ...removed,
    conditions: [...conditions, rowUnchanged('versions', next.key, next)],
    operations: [...dropped, ...putHead(target, headInstead(next.row, head))],
  };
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
    operations: [...dropVersion(context, target, row), ...dropHead(target)],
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
