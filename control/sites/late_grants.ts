/**
 * A new grant waits for what its site had queued before. Otherwise this site would open an object that a client
 * had deleted or replaced there just to keep it private.
 */
import type { Pair } from '../../backend/engine/paired_buckets.ts';
import { hasFormat, type EngineContext } from '../../backend/engine/context.ts';
import type { Shipment } from '../../backend/engine/other_site.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import {
  ageOf,
  backfillRow,
  mayBeOlder,
  queueEntries,
  queuePrefix,
  recheckRow,
  type QueueEntry,
} from '../../backend/engine/rows/replication_rows.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { findLocal } from '../../backend/replication/local_versions.ts';
import { routesUnder } from '../../backend/replication/routes.ts';
import type { Route } from '../../backend/replication_configuration.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { OwnSite } from './own_site.ts';
import { readProgress, type Progress } from './progress.ts';
import type { AnswerOf, BodyOf, OtherSite, RefusedChange } from './protocol.ts';
import type { Wait } from './subject.ts';

/** Number of queue entries that are read. Any further ones count as older than the grant. */
const maxEntries = 100_000;
const routesAtOnce = 8;
/** After this time, the status names the bucket that rights wait for. */
const patienceMs = 5 * 60_000;

interface Search {
  /** These entries are left out of `maxEntries`, too. */
  readonly skips: (entry: QueueEntry) => boolean;
  readonly counts: (entry: QueueEntry) => boolean;
}

interface Asking {
  readonly pair: Pair;
  readonly other: OtherSite;
  /** Date of the grant. */
  readonly beforeMs: number;
}

/** Answers the call `owes`. */
export async function readDebt(
  engine: EngineContext,
  pair: Pair,
  { bucket, beforeMs }: BodyOf<'owes'>,
): Promise<AnswerOf<'owes'>> {
  // The walk for a new life of the other site is stored before that life.
  const { otherLife } = await readProgress(engine.state, pair);
  const route = routeOf(pair, bucket);
  const isOwed = await owes(engine, route, { beforeMs, wasEmpty: false });
  // A gateway of an earlier release doesn't note which refusals expose nothing.
  const [refused] =
    isOwed || !(await hasFormat(engine, 15)) ? [] : await findRefused(engine, route, beforeMs);
  return { isOwed, refused, lifeSinceMs: otherLife.sinceMs };
}

/** Answers the call `debts`. */
export async function readDebts(
  { engine, buckets }: OwnSite,
  pair: Pair,
  asked: BodyOf<'debts'>,
): Promise<AnswerOf<'debts'>> {
  const { otherLife, followed, exchangedMs } = await readProgress(engine.state, pair);
  const lifeSinceMs = otherLife.sinceMs;
  // A gateway of an earlier release may hold versions back until the rights have arrived.
  if (!(await hasFormat(engine, 15))) return { buckets: [], refused: [], lifeSinceMs };
  // The buckets of a new pair may have no queues yet.
  if ((followed ?? exchangedMs) === undefined && !asked.wasEmpty)
    return { buckets: (await buckets.ids()).map(({ name }) => name), refused: [], lifeSinceMs };
  const debts = await mapConcurrently(await busyRoutes(engine, pair), routesAtOnce, async (route) =>
    (await owes(engine, route, asked))
      ? { owed: [route.bucket], refused: [] }
      : { owed: [], refused: await findRefused(engine, route, asked.beforeMs) },
  );
  const owed = debts.flatMap((debt) => debt.owed);
  const rows = await mapConcurrently(owed, routesAtOnce, (name) => findBucket(engine, name));
  return {
    buckets: owed,
    owners: rows.flatMap((found) => (found === undefined ? [] : [[found.row.name, found.row.owner.id]])),
    refused: debts.flatMap(({ refused }) => refused),
    lifeSinceMs,
  };
}

async function owes(
  engine: EngineContext,
  route: Route,
  { beforeMs, wasEmpty }: BodyOf<'debts'>,
): Promise<boolean> {
  if (!wasEmpty && (await isWalking(engine, [backfillRow(route), recheckRow(route)]))) return true;
  const older: Search = {
    // A refused version may never arrive. `findRefused` finds those that a grant must wait for all the same.
    skips: ({ failure, isCatchingUp }) => failure?.isRefusal === true || (wasEmpty && isCatchingUp === true),
    counts: (entry) => isOlder(entry, beforeMs),
  };
  return (await findEntry(engine, route, older)) !== undefined;
}

/** Returns the first older change, if there is one, without which the other site shows an object that is replaced or deleted here. */
async function findRefused(engine: EngineContext, route: Route, beforeMs: number): Promise<RefusedChange[]> {
  const found = await findEntry(engine, route, {
    skips: (entry) =>
      entry.failure?.isRefusal !== true || entry.failure.exposesNothing === true || !isOlder(entry, beforeMs),
    counts: () => true,
  });
  return found === undefined ? [] : [{ bucket: route.bucket, key: found === 'unknown' ? '' : found.key }];
}

function isOlder(entry: QueueEntry, beforeMs: number): boolean {
  return mayBeOlder(entry) || entry.queuedMs <= beforeMs;
}

function waitForRefused({ remote }: Pair, { bucket, key }: RefusedChange): Wait {
  return {
    obstacle: `${remote} can't send its change of ${JSON.stringify(key)} in bucket ${bucket}, so this site may show the object from before; at ${remote}, remove the cause that 'replication status' names or delete that object, and run 's3d admin replication retry'`,
  };
}

/**
 * Returns whether an entry may be about a version that a restore has brought back, although a client has deleted it since.
 * Only the other site can tell.
 */
export function mayBeStale(
  entry: Pick<Shipment, 'waitingSinceMs' | 'isOfWalk' | 'checkedRestoreMs'>,
  { restoredMs }: Progress,
): boolean {
  if (restoredMs === undefined || entry.checkedRestoreMs === restoredMs) return false;
  return entry.isOfWalk || entry.waitingSinceMs < restoredMs;
}

/** Returns undefined unless a bucket's grant that the other site has made must wait. */
export function waitOfGrant(
  engine: EngineContext,
  { pair, other, ...asked }: Asking & { readonly bucket: string },
): Promise<Wait | undefined> {
  return unlessUnanswered(async () => {
    const { isOwed, refused, lifeSinceMs } = await other.call('owes', asked);
    const progress = await readProgress(engine.state, pair);
    if (isOwed || lifeSinceMs !== progress.life.sinceMs) return {};
    if (refused !== undefined) return waitForRefused(pair, refused);
    return waitForChecks(engine, routeOf(pair, asked.bucket), progress);
  });
}

/**
 * Returns the same for the rights of identities, which can reach into any bucket.
 * @param options.stuck buckets that this site refuses as a whole, so that it gets none of their versions
 */
export function waitOfRights(
  { engine, buckets }: OwnSite,
  { pair, other, beforeMs, stuck }: Asking & { readonly stuck: readonly string[] },
): Promise<Wait | undefined> {
  return unlessUnanswered(async () => {
    // A gateway of an earlier release would share what only stands in for a change.
    if (!(await hasFormat(engine, 15))) return undefined;
    const progress = await readProgress(engine.state, pair);
    const debts = await other.call('debts', { beforeMs, wasEmpty: progress.wasEmpty === true });
    if (debts.lifeSinceMs !== progress.life.sinceMs && !(await buckets.isEmpty())) return {};
    const owners = new Map(debts.owners);
    for (const bucket of new Set(debts.buckets).difference(new Set(stuck))) {
      if (!(await buckets.hasVersions(bucket))) continue;
      // Nothing of another account's bucket arrives in its namesake here.
      if (owners.has(bucket) && owners.get(bucket) !== (await findBucket(engine, bucket))?.row.owner.id)
        continue;
      const obstacle = `${pair.remote} has yet to send earlier changes of bucket ${bucket}; at ${pair.remote}, see 's3d admin health' and 'replication status'`;
      return engine.clock() - beforeMs > patienceMs ? { obstacle } : {};
    }
    for (const refused of debts.refused)
      if (!stuck.includes(refused.bucket) && (await buckets.hasVersions(refused.bucket)))
        return waitForRefused(pair, refused);
    for (const route of progress.restoredMs === undefined ? [] : await busyRoutes(engine, pair)) {
      const wait = stuck.includes(route.bucket) ? undefined : await waitForChecks(engine, route, progress);
      const obstacle = `this site was restored, and has yet to check the versions of bucket ${route.bucket}; 's3d admin replication status' says why`;
      if (wait !== undefined)
        return engine.clock() - (progress.restoredMs ?? 0) > patienceMs ? { obstacle, ...wait } : wait;
    }
    return undefined;
  });
}

async function unlessUnanswered(ask: () => Promise<Wait | undefined>): Promise<Wait | undefined> {
  try {
    return await ask();
  } catch (error) {
    // An earlier release can't tell, and the grant would wait for ever.
    if (error instanceof RemoteError) return error.message.includes('older release') ? undefined : {};
    throw error;
  }
}

/** A restored site opens nothing until it knows which of its versions the other one has deleted. */
async function waitForChecks(
  engine: EngineContext,
  route: Route,
  progress: Progress,
): Promise<Wait | undefined> {
  if (progress.restoredMs === undefined) return undefined;
  if (await isWalking(engine, [recheckRow(route)])) return {};
  const found = await findEntry(engine, route, {
    // The other entries wait for this grant, so no number of them may hold it up.
    skips: (entry) => !mayBeStale(ageOf(entry), progress) || isSettledRefusal(entry),
    counts: () => true,
  });
  if (found === undefined) return undefined;
  if (found === 'unknown' || found.failure?.isRefusal !== true) return {};
  return {
    obstacle: `${route.remote} refuses version ${found.versionId} of ${JSON.stringify(found.key)} in bucket ${route.bucket}, and may have deleted it before this site was restored; remove the cause, or delete that version here`,
  };
}

/** Returns whether a walk may still add entries. */
async function isWalking(
  { state }: EngineContext,
  walks: readonly { readonly key: Uint8Array }[],
): Promise<boolean> {
  return (await Promise.all(walks.map(({ key }) => state.exists('state', key)))).includes(true);
}

async function busyRoutes({ state }: EngineContext, { remote }: Pair): Promise<Route[]> {
  return (await routesUnder(state, queueEntries.key)).filter((route) => route.remote === remote);
}

function isSettledRefusal({ failure }: QueueEntry): boolean {
  return failure?.isRefusal === true && failure.isUndecided !== true;
}

function routeOf({ remote }: Pair, bucket: string): Route {
  return { bucket, remote, destination: bucket };
}

/**
 * Returns such an entry of the queue, or `unknown` if it is too long. A version whose bytes are
 * at the source of a migration doesn't count, because they may never arrive.
 */
async function findEntry(
  engine: EngineContext,
  route: Route,
  { skips, counts }: Search,
): Promise<QueueEntry | 'unknown' | undefined> {
  const { state } = engine;
  let count = 0;
  for await (const { row } of queueEntries.withKey(queuePrefix(route)).scan(state)) {
    if (skips(row)) continue;
    if (++count > maxEntries) return 'unknown';
    if (!counts(row)) continue;
    const local = await findLocal(engine, { bucket: route.bucket, key: row.key, versionId: row.versionId });
    if (local?.version.row.isAtSource !== true) return row;
  }
  return undefined;
}
