/** What the sender does with a version that the other site of a pair doesn't want, because it has removed it. */
import type { Proposal } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { queueNotice } from '../engine/versions/deleted_versions.ts';
import { removeShared } from '../engine/versions/remove_version.ts';
import { withCopy } from '../engine/versions/replication_queue.ts';
import { headOf } from '../engine/versions/targets.ts';
import { removesCurrent } from '../engine/versions/version_change.ts';
import type { Route } from '../replication_configuration.ts';
import { askAbout } from './description.ts';
import { rewrite, type LocalVersion } from './local_versions.ts';
import type { Transfer } from './upload.ts';

/** Returns whether a version is withdrawn here, and the other site has removed it. That spares the upload. */
export async function isUnwanted(
  { remote, key, row, signal }: Transfer,
  { bucket }: LocalVersion,
): Promise<boolean> {
  if (row.withdrawn === undefined) return false;
  const question = { source: bucket.row, key, versionId: row.versionId, etag: row.etag, signal };
  return (await askAbout(remote, question))?.removedBy !== undefined;
}

/** Returns the batch that withdraws a version that the other site has refused as deleted. A marker has no bytes to keep, and is removed. */
export async function proposeWithdrawal(
  context: EngineContext,
  route: Route,
  local: LocalVersion,
): Promise<Proposal<undefined>> {
  const { bucket, key, version } = local;
  const { versionId, mtimeMs, etag, withdrawn, deleteMarker } = version.row;
  if (withdrawn !== undefined) {
    const row = withCopy(version.row, { route, status: undefined, versionId: undefined });
    return rewrite(local, { row, operations: [] });
  }
  const change = await removeShared(context, local, { version, by: 'site', isKept: deleteMarker !== true });
  // The rules here may have removed the version that is current there. The other site then sends it again.
  const notice = { versionId, mtimeMs, etag, notice: 'withdrawn', wasNewest: true } as const;
  const wasNewest = headOf(local)?.row.versionId === versionId;
  return {
    conditions: change.conditions,
    operations: [...change.operations, ...(wasNewest ? queueNotice(context, local, notice) : [])],
    changes: [
      {
        ...{ event: 'ObjectRemoved:Delete', bucket: bucket.row, key, versionId, growth: change.growth },
        ...{ atMs: Math.floor(context.clock()), foreign: 'replica', isFromSite: true },
        removed: version.row,
        isUnlisted: !removesCurrent(local, change),
      },
    ],
    result: undefined,
  };
}
