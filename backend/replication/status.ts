import { given } from '../../base/given.ts';
import { commit } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import {
  mayBeOlder,
  backfillRow,
  identityRow,
  recheckRow,
  queueEntries,
  progressRow,
  queuePrefix,
  type QueueEntry,
  type RouteProgress,
} from '../engine/rows/replication_rows.ts';
import { remoteRows } from '../remotes/remote_rows.ts';
import type { Route } from '../replication_configuration.ts';
import { readComparisonStatus } from './comparison_results.ts';
import type { RouteStatus } from './control.ts';
import { noChange } from './local_versions.ts';

const sampleRows = 10_000;
const shownFailures = 10;

/** Reads the status from the queue itself, so that it is right also while the sender hangs or none runs. */
export async function readStatus(context: EngineContext, route: Route): Promise<RouteStatus> {
  const { state } = context;
  // Each of these rows ends only after it has made the next one, so in this order no work is overlooked.
  const progress = await progressRow(route).read(state);
  const isUnknown = await isUnrecognized(context, route, progress);
  const recheck = await recheckRow(route).read(state);
  const { lastError, lastSuccessMs, refusal = '' } = progress ?? {};
  const isChecking = refusal === '' && (isUnknown || recheck !== undefined);
  const isWalking = isChecking || (await state.exists('state', backfillRow(route).key));
  const { entries, scale } = await sampleQueue(context, route);
  // Their age says nothing about their writes, so a failover can't tell by it whether to wait for them.
  const owed = entries.filter((entry) => mayBeOlder(entry) && entry.failure?.isPermanent !== true);
  const isBackfilling = isWalking || owed.some(({ failure }) => failure?.isRefusal !== true);
  const isStuck = (lastError?.atMs ?? 0) > (lastSuccessMs ?? 0);
  const isUnconfirmed =
    refusal !== '' ||
    isUnknown ||
    (recheck !== undefined && (recheck.resendsAll || isStuck)) ||
    owed.some(({ failure }) => failure?.isRefusal === true);
  const failures = entries.flatMap(({ key, versionId, failure }) =>
    failure?.isRefusal === true ? [{ key, versionId, error: failure.message }] : [],
  );
  const nowMs = Math.floor(context.clock());
  const scaled = (count: number): number => Math.round(count * (scale ?? 1));
  return {
    ...route,
    backlog: scaled(entries.length),
    backlogBytes: scaled(entries.reduce((sum, entry) => sum + entry.sizeBytes, 0)),
    failed: scaled(failures.length),
    oldestAgeMs: entries
      .filter(({ failure }) => failure?.isPermanent !== true && failure?.isLocked !== true)
      .reduce((oldest, { queuedMs }) => Math.max(oldest, nowMs - queuedMs), 0),
    isEstimate: scale !== undefined,
    isBackfilling,
    isUnconfirmed,
    failures: failures.slice(0, shownFailures),
    ...given({
      lastError: entries.length > 0 || isBackfilling || isUnconfirmed ? lastError : undefined,
      lastSuccessMs,
      comparison: await readComparisonStatus(context, route),
    }),
  };
}

/** Returns whether copies were sent, but their bucket hasn't been recognized at the remote's present address. */
export async function isUnrecognized(
  { state }: EngineContext,
  route: Route,
  progress: RouteProgress | undefined,
): Promise<boolean> {
  const identity = await identityRow(route).read(state);
  if (identity === undefined) return progress?.lastSuccessMs !== undefined;
  const { endpoint } = identity;
  return endpoint !== undefined && endpoint !== (await remoteRows.at(route.remote).read(state))?.endpoint;
}

/** Changes fields of the route's progress, unless the route was removed. */
export async function updateProgress(
  context: EngineContext,
  route: Route,
  fields: Partial<RouteProgress>,
): Promise<void> {
  const place = progressRow(route);
  await commit(context, async () => {
    const stored = await place.find(context.state);
    if (stored === undefined) return noChange;
    return {
      conditions: [place.unchanged(stored)],
      operations: [place.put({ ...stored.row, ...fields })],
      freesSpace: true,
      result: undefined,
    };
  });
}

/**
 * Returns the entries of a queue. Of a long one it returns a sample and the factor by which the queue is longer. The sample
 * has some entries from each sixteenth of the hashes, because a sweep leaves the oldest ones ahead of its position.
 */
async function sampleQueue(
  { state }: EngineContext,
  route: Route,
): Promise<{ entries: QueueEntry[]; scale?: number }> {
  const prefix = queuePrefix(route);
  const slices = 16;
  const width = 2 ** 32 / slices;
  const request = { table: 'state', prefix, limit: sampleRows / slices } as const;
  const first = await state.scan(request);
  if (!first.truncated) return { entries: first.items.map(({ value }) => queueEntries.decode(value)) };
  const hashOf = (rowKey: Uint8Array): number => Buffer.from(rowKey).readUInt32BE(prefix.length);
  const entries: QueueEntry[] = [];
  let unread: number | undefined;
  for (let from = 0; from < 2 ** 32; from += width) {
    const startAfter = Buffer.concat([prefix, Buffer.of(from >>> 24)]);
    const { items, next } = from === 0 ? first : await state.scan({ ...request, startAfter });
    const found = items
      .filter(({ key }) => hashOf(key) < from + width)
      .map(({ value }) => queueEntries.decode(value));
    entries.push(...found);
    if (next === undefined || hashOf(next) >= from + width) continue;
    // The last key may have very many versions, which says nothing about the keys after it.
    const others = found.filter(({ key }) => key !== found.at(-1)?.key).length;
    unread = (unread ?? 0) + others * (width / (hashOf(next) - from + 1) - 1);
  }
  return unread === undefined ? { entries } : { entries, scale: 1 + unread / entries.length };
}
