import { mapConcurrently } from '../../base/async/concurrently.ts';
import { given } from '../../base/given.ts';
import { commit, send } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { identityRow, recheckRow } from '../engine/rows/replication_rows.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { hasSameChanges } from '../engine/versions/attributes.ts';
import { copyOn, withCopy, type VersionToQueue } from '../engine/versions/replication_queue.ts';
import { offerHead } from '../engine/versions/site_removals.ts';
import { RemoteError, type RemoteHead } from '../remotes/remote.ts';
import { isPaired, ruleFor, rulesOf, type Route } from '../replication_configuration.ts';
import type { Bucket } from '../requests/buckets.ts';
import { copyIdOf, findCopy, isIntact } from './destination.ts';
import { addWitness, type KnownDestination } from './identity.ts';
import {
  findLocal,
  noChange,
  queueVersions,
  rewrite,
  versionsIn,
  type KeyVersion,
} from './local_versions.ts';
import { hasOtherAccess } from './site_protocol.ts';

const pageRows = 256;
const callsAtOnce = 16;

interface Walk {
  readonly route: Route;
  readonly open: (source: Bucket) => Promise<KnownDestination | RemoteError>;
  readonly signal: AbortSignal;
}

/**
 * Asks the destination for the next page of recorded copies. What it lacks is queued, or else no longer counts as
 * replicated. Returns whether more pages follow.
 */
export async function recheckPage(context: EngineContext, walk: Walk): Promise<boolean> {
  const { route } = walk;
  const place = recheckRow(route);
  const stored = await place.find(context.state);
  if (stored === undefined) return false;
  const source = (await findBucket(context, route.bucket))?.row;
  const rules = rulesOf(source, route);
  let advance = place.delete();
  // An earlier release leaves this row behind when it removes the rules.
  if (source !== undefined && rules.length > 0) {
    const { items, next } = await context.state.scan({
      table: 'versions',
      prefix: orderedPrefix(route.bucket, ''),
      limit: pageRows,
      ...given({ startAfter: stored.row.after }),
    });
    // The replicas in a paired bucket came from the other site, so they count as copies there.
    const recorded = versionsIn(route.bucket, items).filter(
      ({ row }) =>
        copyOn(route, row)?.versionId !== undefined || (isPaired(source) && row.replication === 'REPLICA'),
    );
    const lost = await lostAmong(context, { ...walk, source }, recorded);
    const isOwed = (version: KeyVersion): boolean => {
      const rule = ruleFor(rules, version);
      const { resendsAll, sendsNothing = false } = stored.row;
      return rule !== undefined && !sendsNothing && (resendsAll || rule.existingObjects === true);
    };
    // The replicas in a paired bucket have no record of a copy that would make their entries repeats.
    const isRepeat = isPaired(source);
    await queueVersions(
      context,
      route,
      lost.filter(isOwed).map((version) => ({ ...version, isRepeat })),
    );
    await mapConcurrently(
      lost.filter((version) => !isOwed(version)),
      callsAtOnce,
      (version) => forgetCopy(context, route, version),
    );
    if (isPaired(source)) await queueExpiries(context, route, versionsIn(route.bucket, items));
    if (next !== undefined) advance = place.put({ ...stored.row, after: next });
  }
  // Lifecycle rules wait for the end of this walk.
  const outcome = await send(context, {
    conditions: [place.unchanged(stored)],
    operations: [advance],
    freesSpace: true,
  });
  return advance.type === 'put' || outcome !== 'applied';
}

async function lostAmong(
  context: EngineContext,
  { route, open, source, signal }: Walk & { source: Bucket },
  versions: readonly KeyVersion[],
): Promise<VersionToQueue[]> {
  if (versions.length === 0) return [];
  const destination = await open(source);
  if (destination instanceof RemoteError) throw destination;
  if ((await identityRow(route).read(context.state))?.generation !== destination.generation)
    throw new Error('the destination changed while its copies were checked');
  const lost = await mapConcurrently(versions, callsAtOnce, async (version) => {
    const subject = { ...destination, ...version, context, route, signal };
    const found = await findCopy(subject).catch((error: unknown) => {
      // The sender reports a refusal for its version, and the walk goes on.
      if (error instanceof RemoteError && !error.isTransient) return 'refused' as const;
      throw error;
    });
    // A mere change of a replica would count as done if its original is gone.
    if (found === 'refused') return [isPaired(source) ? version : { ...version, copyId: copyIdOf(subject) }];
    if (!isIntact(subject, found)) return [version];
    if (isPaired(source) && typeof found === 'object' && mayLackChange(version.row, found))
      return [{ ...version, copyId: copyIdOf(subject) }];
    if (found !== 'marker')
      await addWitness(context, destination, {
        route,
        signal,
        key: version.key,
        versionId: copyIdOf(subject),
      });
    return [];
  });
  return lost.flat();
}

/**
 * Returns whether a paired site's copy may lack a change of the ACL, the tags or the lock, as after a restore. Equal values
 * prove nothing, because the history of the changes decides how later ones are merged.
 */
function mayLackChange(row: VersionRow, head: RemoteHead): boolean {
  // A copy from before the pairing lacks the owner and the ACL.
  return !hasSameChanges(row, {}) || hasOtherAccess(head.headers, row);
}

/** The other site may have the expired version without a marker, and the rule may be gone. */
async function queueExpiries(
  context: EngineContext,
  route: Route,
  versions: readonly KeyVersion[],
): Promise<void> {
  const markers = versions.filter(
    ({ key, row }, at) => row.isExpiry === true && key !== versions[at - 1]?.key,
  );
  await mapConcurrently(markers, callsAtOnce, ({ key, row: { versionId } }) =>
    commit(context, async () => {
      const local = await findLocal(context, { bucket: route.bucket, key, versionId });
      return local?.marker?.row.versionId === versionId
        ? { ...noChange, ...offerHead(context, local) }
        : noChange;
    }),
  );
}

/** The sender drops a queue entry that the version may have. */
async function forgetCopy(context: EngineContext, route: Route, { key, row }: KeyVersion): Promise<void> {
  await commit(context, async () => {
    const local = await findLocal(context, { bucket: route.bucket, key, versionId: row.versionId });
    if (local === undefined || copyOn(route, local.version.row)?.versionId !== copyOn(route, row)?.versionId)
      return noChange;
    const forgotten = withCopy(local.version.row, { route, status: undefined, versionId: undefined });
    return rewrite(local, { row: forgotten, operations: [] });
  });
}
