/** Applies at one site of a pair what clients and rules have removed at the other. backend/replication/README.md has the rules. */
import type { Batch } from '../../../s3db/database.ts';
import type { DeletedVersion } from '../../backend.ts';
import { pairBeganMs } from '../paired_buckets.ts';
import type { EngineContext } from '../context.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { compareVersions } from '../rows/row_keys.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { markExpired } from './current_version.ts';
import { queueAgain } from './deleted_versions.ts';
import { editHistory } from './edit_history.ts';
import { rewriteVersion } from './heads.ts';
import { someVersions } from './late_versions.ts';
import { headOf, unchanged, type Target } from './targets.ts';
import type { NewHead } from './version_change.ts';
import { isCover, nextMs, revivedRow } from './withdrawn.ts';

/** Returns the batch that offers a version to the other site once more. */
export function offerVersion(context: EngineContext, target: Target, version: ReadRow<VersionRow>): Batch {
  const queued = queueAgain(context, target, version.row);
  return {
    conditions: [...unchanged(target), rowUnchanged('versions', version.key, version)],
    operations: [...rewriteVersion(target, queued.row).operations, ...queued.operations],
  };
}

/**
 * Returns the batch that makes sure of the key's newest version at the other site, whose rules may have removed or hidden
 * it while it was noncurrent there.
 * @param options.isUncovered whether a client here has made it the newest one. It then outranks the markers that those rules have made so far.
 */
export function offerHead(context: EngineContext, target: Target, { isUncovered = false } = {}): Batch {
  const head = headOf(target)?.row;
  if (head === undefined) return { conditions: unchanged(target), operations: [] };
  const row =
    isUncovered && head.uncoveredMs !== undefined ? { ...head, uncoveredMs: nextMs(context, head) } : head;
  const queued = queueAgain(context, target, row);
  return {
    conditions: unchanged(target),
    operations: [...rewriteVersion(target, queued.row).operations, ...queued.operations],
  };
}

/**
 * Returns the change for a version that a rule has hidden at the other site. If a client has made it current since, or
 * the rule ran while the sites weren't paired, the version stays, and the other site gets it back.
 */
export async function followExpiry(
  context: EngineContext,
  target: Target,
  expired: DeletedVersion,
): Promise<Batch | NewHead> {
  const row = target.current?.row;
  const nothing = { conditions: [], operations: [] };
  if (row === undefined || row.mtimeMs > expired.mtimeMs) return nothing;
  const isNamed = row.versionId === expired.versionId;
  const { atMs = 0 } = expired;
  const stays =
    atMs < (await pairBeganMs(context.state)) ||
    (row.uncoveredMs ?? -1) >= (isNamed ? atMs : expired.mtimeMs);
  if (stays) {
    const uncoveredMs = Math.max(nextMs(context, row), atMs + 1);
    const queued = queueAgain(context, target, { ...row, uncoveredMs });
    const { operations } = rewriteVersion(target, queued.row);
    return { conditions: unchanged(target), operations: [...operations, ...queued.operations] };
  }
  if (!isNamed && compareVersions(row, expired) > 0) return nothing;
  return markExpired(context, target, { atMs, isStandIn: !isNamed });
}

/**
 * Returns the batch that gives a withdrawn version its former place.
 * @param options.isSent whether the other site has yet to learn of it
 */
export async function reviveVersion(
  context: EngineContext,
  target: Target,
  options: { readonly version: ReadRow<VersionRow>; readonly revivedMs: number; readonly isSent: boolean },
): Promise<Batch> {
  await context.requireFormat(13);
  const revived = revivedRow(options.version.row, options.revivedMs);
  const queued = options.isSent ? queueAgain(context, target, revived) : undefined;
  const newest = await someVersions(context, { bucket: target.bucket.row.name, key: target.key });
  const above = newest.filter(({ row }) => compareVersions(row, revived) > 0);
  const lastKept = above.findLastIndex(
    ({ row }) => !isCover(row) && !(row.isExpiry === true && row.mtimeMs < options.revivedMs),
  );
  const { conditions, operations } = await editHistory(context, target, {
    removed: above.slice(lastKept + 1),
    replaced: [{ from: options.version, to: queued?.row ?? revived }],
  });
  return { conditions, operations: [...operations, ...(queued?.operations ?? [])] };
}
