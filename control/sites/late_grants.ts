/**
 * A bucket's new grant waits for what its site had queued before. Otherwise this site would open an object that a client
 * had deleted or replaced there just to keep it private.
 */
import type { Pair } from '../../backend/engine/paired_buckets.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import type { Shipment } from '../../backend/engine/other_site.ts';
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
import type { Route } from '../../backend/replication_configuration.ts';
import { readProgress, type Progress } from './progress.ts';
import type { AnswerOf, BodyOf, OtherSite } from './protocol.ts';
import type { Wait } from './subject.ts';

/** Number of queue entries that are read. Any further ones count as older than the grant. */
const maxEntries = 20_000;

interface Search {
  /** These entries are left out of `maxEntries`, too. */
  readonly skips: (entry: QueueEntry) => boolean;
  readonly counts: (entry: QueueEntry) => boolean;
}

/** Answers the call `owes`. */
export async function readDebt(
  engine: EngineContext,
  pair: Pair,
  asked: BodyOf<'owes'>,
): Promise<AnswerOf<'owes'>> {
  // The walk for a new life of the other site is stored before that life.
  const { otherLife } = await readProgress(engine.state, pair);
  const route = routeOf(pair, asked.bucket);
  const older: Search = {
    // A refused version may never arrive, or wait for one from the other site, which waits for this answer.
    skips: ({ failure }) => failure?.isRefusal === true,
    counts: (entry) => mayBeOlder(entry) || entry.queuedMs <= asked.beforeMs,
  };
  const isOwed =
    (await engine.state.exists('state', backfillRow(route).key)) ||
    (await findEntry(engine, route, older)) !== undefined;
  return { isOwed, lifeSinceMs: otherLife.sinceMs };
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

/** Returns undefined unless a grant that the other site has made by `beforeMs` must wait. */
export async function waitOfGrant(
  engine: EngineContext,
  { pair, other, ...asked }: BodyOf<'owes'> & { readonly pair: Pair; readonly other: OtherSite },
): Promise<Wait | undefined> {
  try {
    const { isOwed, lifeSinceMs } = await other.call('owes', asked);
    const progress = await readProgress(engine.state, pair);
    if (isOwed || lifeSinceMs !== progress.life.sinceMs) return {};
    if (progress.restoredMs === undefined) return undefined;
    const found = await findEntry(engine, routeOf(pair, asked.bucket), {
      // The other entries wait for this grant, so no number of them may hold it up.
      skips: (entry) => !mayBeStale(ageOf(entry), progress) || isSettledRefusal(entry),
      counts: () => true,
    });
    if (found === undefined) return undefined;
    if (found === 'unknown' || found.failure?.isRefusal !== true) return {};
    return {
      obstacle: `its new grant and its new versions wait, because ${pair.remote} refuses version ${found.versionId} of ${JSON.stringify(found.key)}, and may have deleted it before this site was restored; remove the cause, or delete that version here`,
    };
  } catch (error) {
    // An earlier release can't tell, and the grant would wait for ever.
    if (error instanceof RemoteError) return error.message.includes('older release') ? undefined : {};
    throw error;
  }
}

function isSettledRefusal({ failure }: QueueEntry): boolean {
  return failure?.isRefusal === true && failure.isUndecided !== true;
}

function routeOf({ remote }: Pair, bucket: string): Route {
  return { bucket, remote, destination: bucket };
}

/**
 * Returns such an entry of the queue, or `unknown` if it is too long or a walk may still add one. A version whose bytes are
 * at the source of a migration doesn't count, because they may never arrive.
 */
async function findEntry(
  engine: EngineContext,
  route: Route,
  { skips, counts }: Search,
): Promise<QueueEntry | 'unknown' | undefined> {
  const { state } = engine;
  if (await state.exists('state', recheckRow(route).key)) return 'unknown';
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
