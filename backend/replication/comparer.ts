import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../base/async/backoff.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { Job } from '../../base/async/job.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import type { EngineContext } from '../engine/context.ts';
import { engineHolder, mayWork } from '../engine/engine_job.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { comparisonRow, routeComparisons, type RouteComparisons } from '../engine/rows/comparison_rows.ts';
import { backfillRow, recheckRow, routeOfKey } from '../engine/rows/replication_rows.ts';
import type { LeasedRun } from '../jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../jobs/leased_loop.ts';
import { RemoteError } from '../remotes/remote.ts';
import { replicationOf, rulesOf, type Route } from '../replication_configuration.ts';
import { stateKey } from '../state/keys.ts';
import { messageOf } from './attempt.ts';
import { compareStep } from './compare.ts';
import { dueMs, emptyTally, updateComparisons, validResult, withPage } from './comparison_results.ts';
import { openDestination } from './destination.ts';
import { isSweepDue, sweepPage } from './removals.ts';

const leaseMs = 15_000;
/** A look at all routes is followed by a pause that is this many times as long, within the limits. */
const pause = { factor: 50, leastMs: 5000, mostMs: 300_000 };
const afterError = { firstMs: 5000, maxMs: 300_000 };
/** After this time, a large bucket lets the others have their turn. */
const sliceMs = 30_000;
const callsAtOnce = 16;

interface Due {
  readonly route: Route;
  readonly source: LoadedBucket;
  readonly sampleShare: number;
}

/** The job was paused or closed, or another gateway has its lease. */
class StoppedError extends Error {}

/** The background job that compares each route whose configuration has `comparison`, and drops needless records of removals. */
export class Comparer {
  readonly job = new Job({
    name: 'comparison',
    scope: 'store',
    unit: 'versions',
    pauseRisk: 'nobody notices if the other site lacks versions',
    makeDue: () => (this.#isAsked = true),
  });
  readonly #context: EngineContext;
  readonly #loop: LeasedLoop;
  #isAsked = false;
  #pauseMs = pause.leastMs;

  constructor(context: EngineContext) {
    this.#context = context;
    this.#loop = new LeasedLoop({
      ...engineHolder(context),
      name: 'comparison',
      key: stateKey('replication:comparer:lease'),
      logger: context.logger,
      leaseMs,
      // A store without such routes writes nothing.
      takesLeaseItself: true,
      jobs: [this.job],
      turn: (run) => leasedRound(this.job, run, (round) => this.#turn(round)),
      pauseMs: () => this.#pauseMs,
      retryMs: pause.leastMs,
      failure: 'could not compare with the other site; the comparison continues with the next run',
    });
  }

  start(): void {
    this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  /** Does one round of the work that is due. */
  async runNow(): Promise<void> {
    await this.#loop.runNow();
  }

  async #turn(run: LeasedRun): Promise<void> {
    const context = this.#context;
    const isAsked = this.#isAsked;
    this.#isAsked = false;
    const startMs = context.monotonicMs();
    const due = await this.#findDue(isAsked);
    const lookMs = context.monotonicMs() - startMs;
    this.#pauseMs = Math.min(Math.max(pause.leastMs, lookMs * pause.factor), pause.mostMs);
    const proceed = async (): Promise<void> => {
      if (!(await mayWork(run))) throw new StoppedError();
    };
    try {
      /** A site that hangs is waited for once, and not for each of its buckets. */
      const outages = new Map<string, RemoteError>();
      for (const one of due) await this.#advance(one, { proceed, outages, signal: run.signal });
      if (await isSweepDue(context)) await this.#sweep({ proceed, signal: run.signal });
    } catch (error) {
      if (!(error instanceof StoppedError) && !run.signal.aborted) throw error;
      this.#pauseMs = Math.max(this.#pauseMs, pause.leastMs);
    }
  }

  async #findDue(isAsked: boolean): Promise<Due[]> {
    const due: Due[] = [];
    const rows = await Array.fromAsync(routeComparisons.scan(this.#context.state));
    await mapConcurrently(rows, 4, async ({ key, row }) => {
      const route = routeOfKey(key);
      const source = (await findBucket(this.#context, route.bucket))?.row;
      const schedule = source && replicationOf(source)?.comparison;
      if (source === undefined || schedule === undefined || rulesOf(source, route).length === 0) return;
      if (!isAsked && !(await this.#isDue(route, row, schedule.intervalMs))) return;
      // What these walks have yet to queue would count as missing.
      for (const walk of [recheckRow(route), backfillRow(route)])
        if (await this.#context.state.exists('state', walk.key)) return;
      due.push({ route, source, sampleShare: schedule.sampleShare });
    });
    return due;
  }

  async #isDue(route: Route, row: RouteComparisons, intervalMs: number): Promise<boolean> {
    const nowMs = this.#context.clock();
    const { error, running, scheduledMs, sinceMs } = row;
    // A clock that was set back must not prolong a pause.
    if (error !== undefined) return Math.abs(nowMs - error.atMs) >= backoffMs(error.attempts - 1, afterError);
    if (running !== undefined || (scheduledMs ?? sinceMs) > nowMs + intervalMs) return true;
    const isValid = (await validResult(this.#context, route, row)) !== undefined;
    return nowMs >= dueMs(row, { intervalMs, isValid });
  }

  async #advance(due: Due, work: Work & { readonly outages: Map<string, RemoteError> }): Promise<void> {
    const context = this.#context;
    const { route } = due;
    await work.proceed();
    try {
      const outage = work.outages.get(route.remote);
      if (outage !== undefined) throw outage;
      if (!(await this.#compare(due, work))) this.#pauseMs = 0;
    } catch (error) {
      if (error instanceof StoppedError || work.signal.aborted) throw error;
      if (error instanceof RemoteError && error.code === 'NoAnswer') work.outages.set(route.remote, error);
      this.job.failed(error);
      const failure = { message: messageOf(error), atMs: Math.floor(context.clock()) };
      await updateComparisons(context, route, (row) => ({
        ...row,
        error: { ...failure, attempts: (row.error?.attempts ?? 0) + 1 },
      }));
      context.logger.warn(
        { err: error, ...route },
        'could not compare with the other site; it is tried again',
      );
    }
  }

  /** Continues the route's comparison for one slice of time. Returns whether it has ended. */
  async #compare({ route, source, sampleShare }: Due, { proceed, signal }: Work): Promise<boolean> {
    const context = this.#context;
    const untilMs = context.monotonicMs() + sliceMs;
    const destination = await openDestination(context, { route, source, signal });
    const sites = { ...destination, context, route, source, signal };
    const lanes = (): number => this.job.atOnce(callsAtOnce);
    do {
      const stored = await comparisonRow(route).read(context.state);
      if (stored === undefined) return true;
      const { running } = stored;
      const { tally: before, position } =
        running !== undefined && running.tally.bucketId === destination.bucketId
          ? running
          : { tally: emptyTally(context, destination.bucketId), position: {} };
      const step = await compareStep(
        { ...sites, mend: false, mendsCertain: true, sampleShare, proceed, lanes },
        position,
      );
      // What the job has mended counts as a difference, so that it soon looks whether the mending has worked.
      const differences = step.differences.map((one) => ({ ...one, isQueued: false }));
      const tally = withPage(before, { ...step, differences });
      this.job.did(step.compared);
      await updateComparisons(context, route, ({ running: now, error: _, ...row }) => {
        // Another gateway has taken over, or an operator's comparison has outdated this one.
        if (!isDeepStrictEqual(now, running)) return undefined;
        if (step.next !== undefined) return { ...row, running: { tally, position: step.next } };
        const last = { ...tally, endedMs: Math.floor(context.clock()) };
        return { ...row, last, scheduledMs: tally.beganMs };
      });
      if (step.next === undefined) return true;
      await proceed();
    } while (context.monotonicMs() < untilMs);
    return false;
  }

  async #sweep({ proceed, signal }: Work): Promise<void> {
    const context = this.#context;
    const untilMs = context.monotonicMs() + sliceMs;
    const onError = (error: RemoteError): void => {
      this.job.failed(error);
      context.logger.warn({ err: error }, 'records of removed versions stay until the other site answers');
    };
    do {
      await proceed();
      if (!(await sweepPage(context, { signal, onError }))) return;
    } while (context.monotonicMs() < untilMs);
    this.#pauseMs = 0;
  }
}

interface Work {
  /** Waits while clients come first. Throws StoppedError. */
  readonly proceed: () => Promise<void>;
  readonly signal: AbortSignal;
}
