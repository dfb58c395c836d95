/** The remedies that only a comparison of paired sites has. None deletes bytes. */
import { commit } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { bucketUnchanged, findBucket } from '../engine/read_bucket.ts';
import { deletionRow } from '../engine/rows/replication_rows.ts';
import { queueNotice } from '../engine/versions/deleted_versions.ts';
import { reviveVersion } from '../engine/versions/site_removals.ts';
import { nextMs } from '../engine/versions/withdrawn.ts';
import type { RemoteVersion } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import { findLocal, noChange } from './local_versions.ts';

/** Sends a version that outranks its deletion or expiry at the other site. If it is withdrawn here, it gets its place again. */
export function forceVersion(
  context: EngineContext,
  name: { readonly bucket: string; readonly key: string; readonly versionId: string },
): Promise<void> {
  return commit(context, async () => {
    const local = await findLocal(context, name);
    if (local === undefined) return noChange;
    const { version } = local;
    const revival = { version, revivedMs: nextMs(context, version.row), isSent: true };
    return { ...(await reviveVersion(context, local, revival)), result: undefined };
  });
}

/**
 * Queues a notice about a version of the other site.
 * @returns false if a deletion of it waits, which a lock has stopped
 */
export function sendNotice(
  context: EngineContext,
  route: Route,
  {
    key,
    versionId,
    mtimeMs,
    etag,
    isLatest,
    notice,
  }: RemoteVersion & { readonly notice: 'withdrawn' | 'lost' },
): Promise<boolean> {
  const version = { versionId, mtimeMs, etag, notice, ...(isLatest && { wasNewest: true as const }) };
  const place = deletionRow(route, { ...version, key });
  return commit(context, async () => {
    const bucket = await findBucket(context, route.bucket);
    if (bucket === undefined || (await place.read(context.state)) !== undefined)
      return { ...noChange, result: false };
    return {
      conditions: [bucketUnchanged(bucket), place.unchanged(undefined)],
      operations: queueNotice(context, { bucket, key }, version),
      result: true,
    };
  });
}
