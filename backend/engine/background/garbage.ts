import { systemClock } from '../../../base/clock.ts';
import { missedBackup, readBackups } from '../../backup_rows.ts';
import type { LeasedRun } from '../../lease.ts';
import { LeasedLoop } from '../../leased_loop.ts';
import { auditHaltedKey } from '../../lineage.ts';
import { CleanupPass, CompletedUploads } from './garbage_uploads.ts';
import type { EngineContext } from '../context.ts';
import { ContentSweep, type GarbageHold } from './garbage_contents.ts';
import { engineLease } from './engine_lease.ts';
import { STATE_KEYS } from '../rows/row_keys.ts';

const shortestPauseMs = 5000;
const longestPauseMs = 60_000;
const retryMs = 5000;
/**
 * Minimum time between a deletion and the removal of the bytes while space is scarce. A read that found the object
 * before it was deleted has begun by then, and counts as running.
 */
const scarceDelayMs = 10_000;
/**
 * Minimum pause after a pass, as a multiple of the duration of the pass. Each pass reads all garbage that is kept, so
 * long passes must be rare.
 */
const pausePerPass = 20;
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
  /** Time after which other gateways can take a lease that is no longer renewed. */
  readonly leaseMs: number;
  /** Interval between two passes. */
  readonly intervalMs?: number;
  /**
   * Returns the maximum number of bytes of deleted content that are kept because the last metadata backup still
   * references them. Absent: nothing is kept for backups.
   */
  readonly keepForBackupBytes?: (() => Promise<number>) | undefined;
  /** Returns whether deleted content is freed as soon as no running read can need it. Absent: never. */
  readonly isSpaceScarce?: (() => Promise<boolean>) | undefined;
}

/**
 * Garbage collector. Removes what no metadata references: rows and content of ended uploads, and content of replaced
 * and deleted objects. All its state is in rows, so any gateway can continue where another one stopped. Every step can
 * safely be repeated.
 */
export class GarbageWorker {
  readonly #context: EngineContext;
  readonly #delayMs: number;
  readonly #keepForBackupBytes: GarbageOptions['keepForBackupBytes'];
  readonly #isSpaceScarce: () => Promise<boolean>;
  #wasScarce = false;
  #warnedMs = -Infinity;
  /** Time of the monotonic clock until which no deleted content is due. */
  #restsUntilMs = -Infinity;
  /** Whether the next pass must read the deleted content in any case. */
  #isRequested = false;
  readonly #completed: CompletedUploads;
  readonly #loop: LeasedLoop;

  constructor(options: GarbageOptions) {
    this.#context = options.context;
    this.#completed = new CompletedUploads(options.context);
    this.#delayMs = options.delayMs;
    this.#keepForBackupBytes = options.keepForBackupBytes;
    this.#isSpaceScarce = options.isSpaceScarce ?? (async () => false);
    const intervalMs =
      options.intervalMs ?? Math.min(Math.max(options.delayMs / 10, shortestPauseMs), longestPauseMs);
    this.#loop = new LeasedLoop({
      ...engineLease(options.context, { key: STATE_KEYS.garbageLease(), leaseMs: options.leaseMs }),
      name: 'the garbage worker',
      turn: (run) => this.#collect(run),
      pauseMs: (runMs) => Math.max(this.#wasScarce ? shortestPauseMs : intervalMs, pausePerPass * runMs),
      retryMs,
      failure: 'garbage collection failed; will retry',
      logger: options.context.logger,
    });
  }

  start(): void {
    this.#loop.start();
  }

  /**
   * Starts a pass, because there may be new garbage. Does nothing if garbage is kept for some time (`delayMs`): the
   * next regular pass is early enough.
   */
  wake(): void {
    if (this.#delayMs > 0) return;
    this.#loop.wake();
  }

  /** Makes one pass over all garbage. Resolves with false if another gateway is collecting garbage. */
  runNow(): Promise<boolean> {
    this.#isRequested = true;
    return this.#loop.runNow();
  }

  /** Stops after the current step and releases the lease. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  async #collect(run: LeasedRun): Promise<void> {
    const isRequested = this.#isRequested;
    this.#isRequested = false;
    await new CleanupPass(this.#context, run).run();
    await this.#completed.forgetOld(run);
    // If deletion is halted, this may be the wrong metadata: the right one may still reference content that is garbage
    // here.
    if (await this.#context.state.exists('state', auditHaltedKey)) return;
    const startMs = systemClock.monotonicMs();
    const delayMs = await this.#currentDelayMs();
    if (startMs < this.#restsUntilMs && !isRequested && delayMs === this.#delayMs) return;
    const hold = await this.#hold();
    const restMs = await new ContentSweep(this.#context, { ...run, delayMs, hold }).run();
    this.#restsUntilMs = startMs + Math.min(restMs, delayMs * longestRest);
  }

  /** Returns the minimum time since the deletion of content that may be removed now. */
  async #currentDelayMs(): Promise<number> {
    const isScarce = await this.#isSpaceScarce();
    const delayMs = Math.min(this.#delayMs, scarceDelayMs + this.#context.reads.longestMs());
    if (isScarce && !this.#wasScarce && delayMs < this.#delayMs) {
      this.#context.logger.warn(
        { delayMs },
        'free space is scarce: deleted content is freed as soon as no download needs it',
      );
    }
    this.#wasScarce = isScarce;
    return isScarce ? delayMs : this.#delayMs;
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
    return { sinceMs: last.createdMs - clockSkewMs, limitBytes: await this.#keepForBackupBytes() };
  }
}
