/** Sums up what a comparison finds, stores it, and tells when the next one is due. */
import { given } from '../../base/given.ts';
import { essential, type Operation } from '../../s3db/database.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import {
  comparisonRow,
  type ComparisonResult,
  type RouteComparisons,
  type Tally,
} from '../engine/rows/comparison_rows.ts';
import { identityRow } from '../engine/rows/replication_rows.ts';
import { replicationOf, type Route } from '../replication_configuration.ts';
import { findBucket } from '../engine/read_bucket.ts';
import type { ComparePage, ComparisonStatus, Difference } from './control.ts';

const maxExamples = 10;
/** A new route gets this time to fill, and differences are looked at again after it. */
const soonMs = 600_000;
/** One failed step says little, because the destination may just be restarting. */
const failedAttempts = 3;

export function emptyTally({ clock }: EngineContext, bucketId: string | undefined): Tally {
  const counts = { compared: 0, sampled: 0, differences: 0, waiting: 0, deleted: 0 };
  return { beganMs: Math.floor(clock()), ...given({ bucketId }), ...counts, examples: [] };
}

/** The status of the queue reports on whatever is in it, so that is no difference. */
function countOf({ kind, isQueued }: Difference): 'waiting' | 'deleted' | 'differences' {
  if (isQueued || kind === 'pending' || kind === 'failed' || kind === 'incoming') return 'waiting';
  return kind === 'deleted' ? 'deleted' : 'differences';
}

export function withPage(tally: Tally, page: Omit<ComparePage, 'next'>): Tally {
  const counted = Object.groupBy(page.differences, countOf);
  const found = (counted.differences ?? []).map(({ key, versionId, kind }) => ({ key, versionId, kind }));
  const examples = [...tally.examples, ...found];
  return {
    ...tally,
    compared: tally.compared + page.compared,
    sampled: tally.sampled + page.sampled,
    differences: tally.differences + found.length,
    waiting: tally.waiting + (counted.waiting?.length ?? 0),
    deleted: tally.deleted + (counted.deleted?.length ?? 0),
    // The next comparison reads the bytes of these again. Another sample would miss them, and end the warning.
    examples: examples
      .sort((a, b) => Number(b.kind === 'content') - Number(a.kind === 'content'))
      .slice(0, maxExamples),
  };
}

/** Changes the route's row. A route without a schedule has none, and gets none. */
export async function updateComparisons(
  { state }: EngineContext,
  route: Route,
  change: (row: RouteComparisons) => RouteComparisons | undefined,
): Promise<void> {
  const request = { change: (row?: RouteComparisons) => row && change(row), attempts: 16 };
  if (!(await comparisonRow(route).update(state, { ...request, conditions: [essential] })))
    refuse('SlowDown', 'Too many comparisons of this bucket end at the same time. Please try again.');
}

/** Returns the operations after which the route counts as not compared, and is compared soon. */
export async function forgetVerdict(context: EngineContext, route: Route): Promise<Operation[]> {
  const row = await comparisonRow(route).read(context.state);
  // Differences are compared again anyway, and their examples must stay.
  if (row?.last === undefined || row.last.differences > 0) return [];
  return [comparisonRow(route).put({ sinceMs: Math.floor(context.clock()) })];
}

/** Stores the result of an operator's comparison. */
export function recordManual(context: EngineContext, route: Route, tally: Tally): Promise<void> {
  return updateComparisons(context, route, ({ running, ...row }) => {
    const { last } = row;
    // It may have passed a version before the other comparison found a difference in it.
    if (last !== undefined && last.differences > 0 && last.endedMs > tally.beganMs) return undefined;
    // The job would bring back differences that are mended by now.
    const { examples = [] } = running?.tally ?? {};
    const isOutdated = examples.length > 0 && examples.every(({ kind }) => kind !== 'content');
    return {
      ...row,
      ...given({ running: isOutdated ? undefined : running }),
      last: { ...tally, endedMs: Math.floor(context.clock()) },
    };
  });
}

/** Returns the last result, unless another bucket has taken the destination's place since. */
export async function validResult(
  { state }: EngineContext,
  route: Route,
  { last }: RouteComparisons,
): Promise<ComparisonResult | undefined> {
  if (last === undefined) return undefined;
  const { bucketId = last.bucketId } = (await identityRow(route).read(state)) ?? {};
  return bucketId === last.bucketId ? last : undefined;
}

/** Returns when the job begins the next comparison. */
export function dueMs(
  { sinceMs, scheduledMs, last }: RouteComparisons,
  { intervalMs, isValid }: { readonly intervalMs: number; readonly isValid: boolean },
): number {
  const regularMs =
    scheduledMs === undefined ? sinceMs + Math.min(intervalMs, soonMs) : scheduledMs + intervalMs;
  if (last === undefined || (isValid && last.differences === 0)) return regularMs;
  // The other site may mend the differences, and doesn't tell. Such repetitions take at most a tenth of the time.
  return Math.min(regularMs, last.endedMs + Math.max(soonMs, 9 * (last.endedMs - last.beganMs)));
}

/** Returns undefined if the route has no schedule. */
export async function readComparisonStatus(
  context: EngineContext,
  route: Route,
): Promise<ComparisonStatus | undefined> {
  const row = await comparisonRow(route).read(context.state);
  const bucket = row && (await findBucket(context, route.bucket))?.row;
  const schedule = bucket && replicationOf(bucket)?.comparison;
  if (row === undefined || schedule === undefined) return undefined;
  const { intervalMs, sampleShare } = schedule;
  const last = await validResult(context, route, row);
  const ageMs = context.clock() - (row.last?.endedMs ?? row.sinceMs);
  const verdict = last?.differences === 0 ? 'equal' : 'different';
  return {
    intervalMs,
    sampleShare,
    verdict: last === undefined ? 'unknown' : verdict,
    isRunning: row.running !== undefined,
    isOverdue: ageMs > intervalMs + Math.max(intervalMs, soonMs),
    isFailing: (row.error?.attempts ?? 0) >= failedAttempts,
    ...given({ last, lastError: row.error && { message: row.error.message, atMs: row.error.atMs } }),
  };
}
