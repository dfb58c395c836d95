import type { RecordFields } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import { Job } from '../../../base/async/job.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { missedBackup, readBackups, type RetainedBackups } from '../../state/backup_rows.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { partitionCount } from '../../jobs/partitions.ts';
import { CleanupPass, StoredAnswers } from './garbage_uploads.ts';
import type { EngineContext } from '../context.ts';
import { ContentSweep, type GarbageHold, type SweepPart } from './garbage_contents.ts';
import { EngineJob } from '../engine_job.ts';
import { scarceDelayMs, ScarceSpace, type IsSpaceScarce } from './scarce_space.ts';
import { SharedTasks } from '../shared_tasks.ts';
import { deletedPrefix } from '../rows/row_keys.ts';
import { renameTokens } from '../rows/rename_rows.ts';
import { undoEntries } from '../rows/undo_rows.ts';
import { completedUploads } from '../rows/upload_rows.ts';
import { Expiry } from '../undo/expiry.ts';
import { abandonStaleCopies } from '../tiers/staging.ts';

const shortestPauseMs = 5000;
const longestPauseMs = 60_000;
const retryMs = 5000;
/** Interval of the checks whether space has become scarce, or the delay has changed. */
const watchMs = 5000;
/**
 * Minimum pause after a pass, as a multiple of the time in which it achieved nothing. Each pass reads all garbage that is
 * kept, which must not keep the database busy. Time in which it freed something causes no pause.
 */
const pausePerFruitless = 20;
/** Limit of that pause while space is scarce. */
const longestScarcePauseMs = 30_000;
/**
 * Tolerance for clock differences. If a gateway's clock is behind, content that was deleted after a backup seems to
 * have been deleted before the backup.
 */
const clockSkewMs = 15 * 60_000;
/**
 * Longest time without reading the deleted content, as a share of the delay. Content that is deleted meanwhile is due
 * later, unless a clock changes.
 */
const longestRest = 0.1;
const warnAgainMs = 24 * 3_600_000;

interface GarbageOptions {
  readonly context: EngineContext;
  /** Minimum time between the deletion of content and the removal of its bytes. */
  readonly delayMs: number;
  /** Reads the delay that is in effect now, in place of `delayMs`. */
  readonly readDelayMs?: (() => Promise<number>) | undefined;
  /** Time after which other gateways can take a lease that is no longer renewed. */
  readonly leaseMs: number;
  /** Whether other gateways may serve downloads, which they list only after some seconds. Default: false. */
  readonly hasOtherGateways?: boolean;
  /** Interval between two passes. */
  readonly intervalMs?: number;
  /**
   * Returns the maximum number of bytes of deleted content that are kept because the last metadata backup still
   * references them. Absent: nothing is kept for backups.
   */
  readonly keepForBackupBytes?: (() => Promise<number>) | undefined;
  readonly retainedBackups?: RetainedBackups | undefined;
  /** While space is scarce, the oldest garbage is freed before the delay has passed. Absent: never. */
  readonly isSpaceScarce?: IsSpaceScarce | undefined;
}

/**
 * Garbage collector. Removes what no metadata references: rows and content of ended uploads, and content of replaced
 * and deleted objects. All its state is in rows, so any gateway can continue where another one stopped. Every step can
 * safely be repeated.
 */
export class GarbageWorker {
  readonly job = new Job({
    name: 'gc',
    scope: 'store',
    unit: 'objects',
    pauseRisk: 'deleted content keeps its space, even when the disks are full',
    makeDue: () => (this.#restsUntilMs = -Infinity),
  });
  readonly #context: EngineContext;
  /** Delay at its last reading. */
  #delayMs: number;
  readonly #readDelayMs: () => Promise<number>;
  readonly #keepForBackupBytes: GarbageOptions['keepForBackupBytes'];
  readonly #retainedBackups: RetainedBackups | undefined;
  readonly #space: ScarceSpace | undefined;
  readonly #leastDelayMs: number;
  #warnedMs = -Infinity;
  /** Time of the monotonic clock until which no deleted content is due. */
  #restsUntilMs = -Infinity;
  /** Whether the next pass must read the deleted content in any case. */
  #isRequested = false;
  /** Pause that the fruitless work of the last pass asks for. */
  #backoffMs = 0;
  /** Time of the monotonic clock before which scarce space starts no pass. */
  #calmUntilMs = -Infinity;
  readonly #answers: readonly Pick<StoredAnswers<unknown>, 'forgetOld'>[];
  readonly #expiry: Expiry;
  readonly #loop: EngineJob;
  readonly #shared: SharedTasks;
  readonly #watch: WorkLoop;

  constructor(options: GarbageOptions) {
    this.#context = options.context;
    this.#answers = [
      new StoredAnswers(options.context, completedUploads, ({ lastModifiedMs }) => lastModifiedMs),
      new StoredAnswers(options.context, renameTokens, ({ atMs }) => atMs),
    ];
    this.#expiry = new Expiry(options.context);
    this.#delayMs = options.delayMs;
    this.#leastDelayMs = options.hasOtherGateways === true ? scarceDelayMs : 0;
    this.#keepForBackupBytes = options.keepForBackupBytes;
    this.#retainedBackups = options.retainedBackups;
    const { context, isSpaceScarce } = options;
    this.#readDelayMs = options.readDelayMs ?? (async () => options.delayMs);
    this.#space = isSpaceScarce === undefined ? undefined : new ScarceSpace(context, isSpaceScarce);
    const intervalMs = (): number =>
      options.intervalMs ?? Math.min(Math.max(this.#delayMs / 10, shortestPauseMs), longestPauseMs);
    this.#shared = new SharedTasks(context, {
      job: 'gc',
      leaseMs: options.leaseMs / 2,
      askForHelp: (wantsHelp) => this.#loop.askForHelp(wantsHelp),
      work: (order, run) => this.#sweepPart(order, run),
    });
    this.#loop = new EngineJob(context, {
      key: 'engine:garbage:lease',
      leaseMs: options.leaseMs,
      name: 'the garbage worker',
      job: this.job,
      turn: (run) => this.#pass(run),
      help: (run) => this.#shared.help(run),
      pauseMs: () => Math.max(intervalMs(), this.#backoffMs),
      retryMs,
      failure: 'garbage collection failed; will retry',
    });
    this.#watch = new WorkLoop({
      name: 'the watch of the garbage worker',
      turn: () => this.#wakeIfUrgent().then(() => watchMs),
      failed: (error) => {
        // The passes report a database that is away.
        const level = error instanceof UnavailableError ? 'debug' : 'warn';
        context.logger[level]({ err: error }, 'could not check whether space is scarce; will retry');
        return watchMs;
      },
    });
  }

  start(): void {
    this.#loop.start();
    this.#watch.start();
  }

  /**
   * Starts a pass, because there may be new garbage. Does nothing if garbage is kept for some time (`delayMs`): the
   * next regular pass is early enough.
   */
  wake(): void {
    if (this.#delayMs > 0 || this.#leastDelayMs > 0) return;
    this.#loop.wake();
  }

  /** Starts a pass that reads all garbage, because some of it has become due at once. */
  hurry(): void {
    this.#restsUntilMs = -Infinity;
    this.#loop.wake();
  }

  /** Returns the delay that is in effect now. */
  readDelayMs(): Promise<number> {
    return this.#readDelayMs();
  }

  /** Makes one pass over all garbage. Resolves with false if another gateway is collecting garbage. */
  runNow(): Promise<boolean> {
    this.#isRequested = true;
    return this.#loop.runNow();
  }

  /** Stops after the current step and releases the lease. */
  async close(): Promise<void> {
    await Promise.all([this.#watch.close(), this.#loop.close()]);
  }

  /** Ends the pause, which may last a minute or more, if the delay has changed or garbage takes scarce space. */
  async #wakeIfUrgent(): Promise<void> {
    const { state, monotonicMs } = this.#context;
    if (await this.#followDelay()) this.#loop.wake();
    const space = this.#delayMs > scarceDelayMs ? this.#space : undefined;
    if (space === undefined || space.isSettling || monotonicMs() < this.#calmUntilMs) return;
    // Without garbage, the disks need not be asked.
    const pages = await Promise.all([
      state.scan({ table: 'objects', prefix: deletedPrefix(), limit: 1 }),
      state.scan({ table: 'state', prefix: undoEntries.key, limit: 1 }),
    ]);
    if (pages.every(({ items }) => items.length === 0)) space.reset();
    else if ((await space.check()).size > 0) this.#loop.wake();
  }

  /** Reads the delay. Returns whether it has changed. */
  async #followDelay(): Promise<boolean> {
    const delayMs = await this.#readDelayMs();
    if (delayMs === this.#delayMs) return false;
    this.#delayMs = delayMs;
    this.#restsUntilMs = -Infinity;
    return true;
  }

  async #pass(run: LeasedRun): Promise<void> {
    this.#backoffMs = 0;
    this.#calmUntilMs = Infinity;
    try {
      await this.#collect(run);
    } finally {
      this.job.reached(undefined);
      this.#calmUntilMs = this.#context.monotonicMs() + Math.min(this.#backoffMs, longestScarcePauseMs);
    }
  }

  async #collect(run: LeasedRun): Promise<void> {
    const isRequested = this.#isRequested;
    this.#isRequested = false;
    await new CleanupPass(this.#context, run).run();
    for (const answers of this.#answers) await answers.forgetOld(run);
    if (await this.#isHalted()) return;
    await abandonStaleCopies(this.#context);
    const startMs = this.#context.monotonicMs();
    await this.#followDelay();
    const delayMs = this.#delayMs;
    const mayStep = delayMs > scarceDelayMs && (isRequested || this.#space?.isSettling === false);
    const early = mayStep ? await this.#space?.nextStep() : undefined;
    const isUrgent = early !== undefined;
    const hold = await this.#hold();
    const current = this.#whileCurrent(run, {
      delayMs,
      hold,
      endsIfScarce: !isUrgent && delayMs > scarceDelayMs,
    });
    const { hasExpired, hasYielded } = await this.#expiry.run(current, { delayMs, isRequested, early });
    if (startMs < this.#restsUntilMs && !isRequested && !hasExpired && !isUrgent) return;
    const guards = { delayMs, ...given({ sinceMs: hold?.sinceMs }), ...(isUrgent && { isUrgent }) };
    const result = await new ContentSweep(this.#context, {
      ...current,
      isUrgent,
      job: this.job,
      delayMs,
      leastDelayMs: this.#leastDelayMs,
      space: this.#space,
      hold,
      early,
      share: (parts) => this.#share(current, { parts, guards }),
    }).run();
    if (result.hasFreedEarly || hasYielded) this.#space?.stepTaken();
    this.#backoffMs = pausePerFruitless * result.fruitlessMs;
    if (delayMs === this.#delayMs)
      this.#restsUntilMs = startMs + Math.min(result.restMs, delayMs * longestRest);
  }

  /**
   * Returns a run that ends when what it began with is out of date. Beside clients, a pass can take longer than the delay,
   * and then reaches content that was deleted after its start. A further backup only releases garbage, so it ends nothing.
   */
  #whileCurrent(
    run: LeasedRun,
    began: {
      readonly delayMs: number;
      readonly hold: GarbageHold | undefined;
      readonly endsIfScarce: boolean;
    },
  ): LeasedRun {
    const { monotonicMs } = this.#context;
    const space = began.endsIfScarce ? this.#space : undefined;
    let checkedMs = monotonicMs();
    let isOutdated = false;
    const keep = async (): Promise<boolean> => {
      if (isOutdated || !(await run.keep())) return false;
      if (monotonicMs() - checkedMs < watchMs) return true;
      checkedMs = monotonicMs();
      isOutdated =
        (await this.#isHalted()) ||
        (await this.#readDelayMs()) > began.delayMs ||
        (began.hold === undefined && (await this.#hold()) !== undefined) ||
        (space?.isSettling === false && (await space.check()).size > 0);
      return !isOutdated;
    };
    return { signal: run.signal, keep };
  }

  /** If deletion is halted, this may be the wrong metadata: the right one may still reference content that is garbage here. */
  #isHalted(): Promise<boolean> {
    return this.#context.state.exists('state', auditHaltedKey);
  }

  async #share(
    run: LeasedRun,
    pass: {
      readonly parts: readonly SweepPart[];
      readonly guards: { readonly delayMs: number; readonly sinceMs?: number; readonly isUrgent?: boolean };
    },
  ): Promise<boolean> {
    const tasks = pass.parts.map((part) => ({
      order: { ...given(part), ...pass.guards },
      ended: () => this.job.reached(part.to / partitionCount),
    }));
    this.job.reached(0);
    return (await this.#shared.lead(run, tasks.values())) && !(await this.#isHalted());
  }

  /** Does a part of the leader's pass. The order may be old, so each guard is read again, and the stricter one applies. */
  async #sweepPart(order: RecordFields, run: LeasedRun): Promise<boolean | 'stopped'> {
    if (await this.#isHalted()) return false;
    const optional = (name: string): number | undefined => (order.has(name) ? order.number(name) : undefined);
    const hold = await this.#hold();
    const sinceMs = Math.min(optional('sinceMs') ?? Infinity, hold?.sinceMs ?? Infinity);
    const delayMs = Math.max(order.number('delayMs'), await this.#readDelayMs());
    const sweep = new ContentSweep(this.#context, {
      ...this.#whileCurrent(run, { delayMs, hold, endsIfScarce: false }),
      isUrgent: order.has('isUrgent'),
      job: this.job,
      delayMs,
      leastDelayMs: this.#leastDelayMs,
      space: this.#space,
      hold: { ...hold, sinceMs, limitBytes: Infinity },
    });
    const part = {
      from: order.integer('from'),
      to: order.integer('to'),
      releasedBeforeMs: optional('releasedBeforeMs'),
    };
    return (await sweep.sweepPart(part)) || 'stopped';
  }

  /**
   * Returns which garbage to keep for a restore of the last backup. The backup references content that was deleted
   * after it was made, so such content is kept until there is a newer backup.
   */
  async #hold(): Promise<GarbageHold | undefined> {
    if (this.#keepForBackupBytes === undefined) return undefined;
    const { state, logger } = this.#context;
    const backups = await readBackups(state);
    const last = backups.at(-1);
    if (last === undefined) return undefined;
    const nowMs = state.timeMs() ?? last.createdMs;
    const missed = missedBackup(backups, nowMs);
    if (missed !== undefined && nowMs - this.#warnedMs >= warnAgainMs) {
      this.#warnedMs = nowMs;
      logger.warn({ lastBackup: new Date(last.createdMs).toISOString() }, missed);
    }
    const [oldestMs = Infinity] = (await this.#retainedBackups?.(state)) ?? [];
    return {
      sinceMs: last.createdMs - clockSkewMs,
      recodedSinceMs: oldestMs - clockSkewMs,
      limitBytes: await this.#keepForBackupBytes(),
    };
  }
}
