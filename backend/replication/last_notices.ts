/** Sends the notices that a paired bucket has left behind. Without them, its deleted objects would stay current at the other site. */
import { hasFormat, type EngineContext } from '../engine/context.ts';
import { pairBeganMs, pairRow } from '../engine/paired_buckets.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { RemoteError } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import { deletionQueryId, encodeDeletion, NOTICES_HEADER, PROBE_HEADER } from './protocol.ts';
import { Receipts } from './receipts.ts';
import { outlastsBucket, withdrawExpired, type DeletionEntry } from './send_deletion.ts';

/**
 * Returns false if the notice must be tried again. It needs no clearance: the entries of a key go from the oldest version to
 * the newest, so none uncovers an object.
 */
export async function sendLastNotice(
  context: EngineContext,
  {
    route,
    entry,
    signal,
  }: { readonly route: Route; readonly entry: DeletionEntry; readonly signal: AbortSignal },
): Promise<boolean> {
  const { state, remotes, place } = context;
  const { key, versionId, deletion, queuedMs } = entry;
  if (!outlastsBucket(deletion) || (await findBucket(context, route.bucket)) !== undefined) return true;
  const pair = await pairRow.read(state);
  if (pair?.remote !== route.remote || pair.isEnding === true || queuedMs < (await pairBeganMs(state)))
    return true;
  if ((await place.hold()) !== undefined || (await context.pair.isReal?.(queuedMs)) === false) return false;
  try {
    const remote = await remotes.bucket(
      { remote: route.remote, bucket: route.destination },
      { owner: deletion.owner },
    );
    const probe = { query: { versioning: '' }, headers: { [PROBE_HEADER]: '1' }, signal };
    const { headers } = await remote.send({ method: 'GET', ...probe });
    if (!(NOTICES_HEADER in headers && (await hasFormat(context, 13)))) return true;
    await withdrawExpired(context, { remote }, { route, entry, receipts: new Receipts(), signal });
    await remote.delete({
      key,
      versionId: deletionQueryId(versionId),
      headers: encodeDeletion({ ...deletion, versionId }),
      signal,
    });
    return true;
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    // These say that the other site has no such bucket of this account.
    return ['NoSuchBucket', 'AccessDenied'].includes(error.code);
  }
}
