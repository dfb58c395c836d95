import { Job } from '../../../base/async/job.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { hasAnyRule } from '../../lifecycle/pair_rule.ts';
import { readUsage } from '../../state/read_usage.ts';
import { scanPages } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { EngineJob, mayWork } from '../engine_job.ts';
import { digestOfRules, lifecycleProgress } from './lifecycle_progress.ts';
import { awaitsPairedSite } from '../versions/replication_queue.ts';
import {
  dayMs,
  doLifecycleTask,
  LifecycleRound,
  type DueBucket,
  type RoundOptions,
} from './lifecycle_round.ts';
import { SharedTasks } from '../shared_tasks.ts';
import { previewLifecycle } from './lifecycle_preview.ts';
import type { LifecyclePreview, LifecyclePreviewRequest } from '../../backend.ts';
import { decodeBucket } from '../rows/bucket_row.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { findBucket } from '../read_bucket.ts';
import type { Mover, MoverOptions } from '../tiers/mover.ts';
import { abortStaleUploads } from './stale_uploads.ts';

const defaultTickMs = 60_000;
/** Pause between two passes, for each row that a pass reads, if a rule limits only the number of versions. */
const pausePerRowMs = 100;
const bucketsPerScan = 1000;
const defaultRowsPerPage = 500;

export interface LifecycleOptions extends MoverOptions {
  /** Interval between two checks for due actions. Default: a minute, or an eighth of the debug day. */
  readonly tickMs?: number | undefined;
  /** Number of rows per page. After each page, the progress is stored and the worker pauses. */
  readonly rowsPerPage?: number | undefined;
  /** See `EngineContext`. Default: a day. */
  readonly staleUploadMs?: number | undefined;
  /** Interval between two searches for such uploads. Default: a quarter of a day. */
  readonly staleUploadIntervalMs?: number | undefined;
}

/**
 * Executes lifecycle rules in the background. It makes a pass over each bucket with rules after midnight (UTC) and when
 * its rules change. One gateway at a time leads, and it stores its progress, so that another one can continue. Two
 * gateways on the same keys would do no harm, because each deletion requires the version to be exactly as it was evaluated.
 */
export class LifecycleWorker extends EngineJob {
  readonly #context: EngineContext;
  readonly #debugDayMs: number | undefined;
  readonly #round: RoundOptions;
  readonly #shared: SharedTasks;
  readonly #sweepEveryMs: number;
  #sweptMs = -Infinity;

  constructor(
    context: EngineContext,
    options: LifecycleOptions & { readonly leaseMs: number; readonly mover: Mover },
  ) {
    const { debugDayMs, tickMs, leaseMs, mover } = options;
    const sweepEveryMs = options.staleUploadIntervalMs ?? (debugDayMs ?? dayMs) / 4;
    const pauseMs =
      tickMs ??
      (debugDayMs === undefined
        ? Math.min(defaultTickMs, sweepEveryMs)
        : Math.max(10, Math.floor(debugDayMs / 8)));
    super(context, {
      key: 'engine:lifecycle:lease',
      leaseMs,
      name: 'the lifecycle worker',
      job: new Job({
        name: 'lifecycle',
        scope: 'store',
        unit: 'rows',
        interval: { ms: () => dayMs, remedy: 'add gateways, or give the rules of large buckets a prefix' },
      }),
      turn: (run) => this.#checkAll(run),
      help: (run) => this.#shared.help(run),
      pauseMs,
      failure: 'could not execute lifecycle rules; will retry',
    });
    this.#context = context;
    this.#round = {
      debugDayMs,
      mover,
      rowsPerPage: options.rowsPerPage ?? defaultRowsPerPage,
      job: this.job,
    };
    this.#debugDayMs = debugDayMs;
    this.#sweepEveryMs = sweepEveryMs;
    this.#shared = new SharedTasks(context, {
      job: 'lifecycle',
      leaseMs: leaseMs / 2,
      askForHelp: (wantsHelp) => this.askForHelp(wantsHelp),
      // Before the round's midnight it would find nothing due, and the range would count as done for that day.
      canHelp: (order) => (this.#roundMs(1) ?? -Infinity) >= order.integer('roundMs'),
      work: (order, run) => doLifecycleTask(context, { ...this.#round, order, run }),
    });
  }

  override start(): void {
    if (this.#debugDayMs !== undefined) {
      this.#context.logger.warn(
        { dayMs: this.#debugDayMs },
        'days in lifecycle rules have a different length; use this setting only for tests',
      );
    }
    super.start();
  }

  /** Evaluates other rules as this worker would, and changes nothing. */
  preview(request: LifecyclePreviewRequest): Promise<LifecyclePreview> {
    return previewLifecycle(this.#context, request, this.#round);
  }

  /** Checks every bucket once. Resolves with false if the work was interrupted. */
  async #checkAll(run: LeasedRun): Promise<boolean> {
    const present = new Set<string>();
    const due: DueBucket[] = [];
    for await (const page of scanPages(this.#context.state, {
      table: 'buckets',
      prefix: new Uint8Array(0),
      limit: bucketsPerScan,
    })) {
      if (!(await mayWork(run))) return false;
      for (const { value } of page.items) {
        const { name, settingPlaces, isVersionedByPair = false } = decodeBucket(value);
        // Until a migration has finished, versions are missing, so rules would misjudge the others.
        if (!(settingPlaces.has('lifecycle') || isVersionedByPair) || settingPlaces.has('migration'))
          continue;
        const bucket = (await findBucket(this.#context, name))?.row;
        if (bucket === undefined || !hasAnyRule(bucket)) continue;
        present.add(Buffer.from(bucket.id).toString('hex'));
        const progress = await this.#dueFrom(bucket);
        // The pass would change nothing, and yet count as that of the day.
        if (progress !== undefined && !(await awaitsPairedSite(this.#context, bucket)))
          due.push({ name, id: bucket.id, progress });
        if (!(await mayWork(run))) return false;
      }
    }
    await this.#deleteOldProgress(present);
    if (!(await this.#sweepUploads(run))) return false;
    return new LifecycleRound(this.#context, { ...this.#round, due }).run(run, this.#shared);
  }

  async #sweepUploads(run: LeasedRun): Promise<boolean> {
    const nowMs = this.#context.monotonicMs();
    if (!this.#context.dialect().staleUploads || nowMs - this.#sweptMs < this.#sweepEveryMs) return true;
    if (this.#context.state.timeMs() === undefined) return true;
    // A sweep that fails waits for its next time, so that it can't hold up the rules.
    this.#sweptMs = nowMs;
    await abortStaleUploads(this.#context, () => mayWork(run));
    return mayWork(run);
  }

  /** Returns where the bucket's pass begins or continues. Undefined if none is due. */
  async #dueFrom(bucket: LoadedBucket): Promise<DueBucket['progress'] | undefined> {
    const { state } = this.#context;
    const rules = digestOfRules(bucket);
    const stored = await lifecycleProgress.at(bucket.id).read(state);
    const before = stored !== undefined && bytesEqual(stored.rules, rules) ? stored : undefined;
    // Versions beyond a number are due at once, so such rules run as often as the bucket's size allows.
    const isByNumber = this.#context.lifecycleRules
      .of(bucket)
      .some(({ enabled, noncurrentExpiration }) => enabled && noncurrentExpiration?.days === 0);
    const roundMs = this.#roundMs(
      isByNumber ? Math.max(defaultTickMs, pausePerRowMs * (before?.expectedRows ?? 0)) : dayMs,
    );
    if (roundMs === undefined) return undefined;
    // Ignore a time far in the future: it was stored by a gateway with a wrong clock.
    const isDone = before !== undefined && before.place === undefined && before.roundMs >= roundMs;
    if (isDone && before.roundMs < roundMs + 2 * dayMs) return undefined;
    const expectedRows = before?.expectedRows ?? (await readUsage(state, bucket)).versions;
    // A pass that began before midnight continues from its position. The next pass finds what became due since.
    if (before?.place !== undefined) return { ...before, place: before.place, expectedRows };
    return { rules, roundMs, place: { table: 'versions' }, rows: 0, expectedRows };
  }

  /**
   * Returns the last midnight (UTC) that both the wall clock and the store's time have passed, because actions become
   * due only at midnight. Undefined if the store's time isn't known.
   * @param stepMs returns the last multiple of this after that midnight instead
   */
  #roundMs(stepMs: number): number | undefined {
    const storeMs = this.#context.state.timeMs();
    if (storeMs === undefined) return undefined;
    const nowMs = Math.floor(Math.min(storeMs, this.#context.clock()));
    return this.#debugDayMs === undefined ? nowMs - ((nowMs % dayMs) % stepMs) : nowMs;
  }

  /** Deletes the progress of buckets that no longer exist or have no rules. */
  async #deleteOldProgress(present: ReadonlySet<string>): Promise<void> {
    const prefix = lifecycleProgress.key;
    for await (const key of this.#context.state.listKeys('state', prefix)) {
      if (present.has(Buffer.from(key.subarray(prefix.length)).toString('hex'))) continue;
      await this.#context.state.delete('state', key);
    }
  }
}
