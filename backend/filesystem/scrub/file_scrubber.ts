import { Job } from '../../../base/async/job.ts';
import { Pace } from '../../../base/async/pace.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { counted } from '../../../base/text/counted.ts';
import type { DiskRate } from '../../../shards/store/disk_pace.ts';
import { automaticScrubRate, type ScrubOrder, type ScrubStatus } from '../../../shards/store/scrubber.ts';
import { remainingDamage } from '../../engine/content/damage_check.ts';
import { hasDroppedDamage, forgetDroppedDamage, maxListedDamage } from '../../engine/content/damage_list.ts';
import type { EngineContext } from '../../engine/context.ts';
import { readUsages } from '../../state/read_usage.ts';
import { progressRow } from './rows.ts';
import { ScrubSlices, stepBytes, type Counts } from './scrub_slices.ts';
import { firstPosition } from './used_files.ts';

const pauses = { idleMs: 60_000, forRoomMs: 2000, retryMs: 10_000 };
const maxUsageRows = 100_000;

interface FileScrubberOptions {
  /** Returns the settings that are in effect now. */
  readonly settings: () => { readonly rate: DiskRate; readonly intervalMs: number };
  readonly order: ScrubOrder;
  /** Whether the files may be the wrong ones altogether. No pass begins by the schedule then. */
  readonly isInDoubt: () => boolean;
}

/**
 * Decides when the files are scrubbed and how fast, and reports on it. A pass continues after a pause or a restart at the
 * file where it was. While a pass has found damage that isn't listed yet, there is a warning.
 */
export class FileScrubber {
  readonly job = new Job({
    name: 'scrub',
    scope: 'store',
    unit: 'bytes',
    interval: {
      ms: () => this.#options.settings().intervalMs,
      remedy:
        "check the disk, and set scrub.rate to auto or a higher rate, or raise scrub.interval, with 's3d admin config set'",
    },
  });
  readonly #context: EngineContext;
  readonly #options: FileScrubberOptions;
  readonly #loop: WorkLoop;
  readonly #slices: ScrubSlices;
  #order: ScrubOrder;
  #pausing = new AbortController();
  /** Ahead of its row while a slice runs. Undefined before the first pass. */
  #progress: Counts | undefined;
  #hasFailed = false;

  private constructor(context: EngineContext, options: FileScrubberOptions) {
    this.#context = context;
    this.#options = options;
    this.#order = options.order;
    const pace = new Pace({ perSecond: () => this.#rate(), turn: (signal) => this.job.turn(signal) });
    this.#slices = new ScrubSlices(context, { job: this.job, pace });
    this.#loop = new WorkLoop({
      name: 'the scrubber',
      jobs: [this.job],
      turn: (signal) => this.#turn(signal),
      failed: (error) => {
        this.#hasFailed = true;
        this.job.failed(error);
        context.logger.error({ err: error }, 'the scrub failed; will retry');
        return pauses.retryMs;
      },
    });
  }

  static async open(context: EngineContext, options: FileScrubberOptions): Promise<FileScrubber> {
    const scrubber = new FileScrubber(context, options);
    scrubber.#progress = await progressRow.read(context.state);
    return scrubber;
  }

  start(): void {
    this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  follow(order: ScrubOrder): void {
    this.#order = order;
    if (order.isPaused) this.#pausing.abort();
    this.#loop.wake();
  }

  get activity(): ScrubSlices['activity'] {
    return this.#slices.activity;
  }

  /** Bytes per second of a pass beside clients. */
  get busyRate(): number {
    const { rate, intervalMs } = this.#options.settings();
    if (rate !== 'auto') return rate;
    const { totalBytes = 0, totalFiles = 0 } = this.#progress ?? {};
    return automaticScrubRate('clients', {
      totalBytes: totalBytes + totalFiles * stepBytes,
      // The pass must end in time although it rests for clients.
      intervalMs: intervalMs * (this.job.admission?.share ?? 1),
    });
  }

  /** Returns the state, without the number of listed objects. */
  status(): Omit<ScrubStatus, 'damagedShards'> {
    const { at, startedMs, finishedMs, checkedBytes = 0, totalBytes = 0, damaged = 0 } = this.#progress ?? {};
    const isWaiting = at === undefined && this.#isRequested();
    const state = at !== undefined || isWaiting ? 'running' : 'idle';
    return {
      state: this.#order.isPaused ? 'paused' : state,
      startedAtMs: startedMs,
      finishedAtMs: finishedMs,
      checkedBytes: isWaiting ? 0 : checkedBytes,
      totalBytes: Math.max(totalBytes, checkedBytes),
      damagedRanges: damaged,
    };
  }

  /** Returns the problems that the list of damaged objects doesn't show. */
  async warnings(): Promise<string[]> {
    // The flag is taken over before it is removed, so it is read first.
    const isDropped = await hasDroppedDamage(this.#context);
    if (isDropped) this.#loop.wake();
    const { unlistedFrom, unchecked = 0, uncheckedBefore = 0 } = this.#progress ?? {};
    const broken = Math.max(unchecked, uncheckedBefore);
    const next = this.#order.isPaused
      ? "run 's3d admin scrub resume', so that the others are found"
      : 'the scrubber looks for the others as the named ones are deleted, replaced or whole again';
    return [
      (isDropped || unlistedFrom !== undefined) &&
        `more objects were damaged than 'health' could name; ${next}`,
      broken > 0 &&
        `the scrub found damaged metadata of ${counted(broken, 'object', 'objects')}, which the log names; upload them again or delete them, then run 's3d admin scrub start'`,
      this.#hasFailed && "the scrub can't go on, so damage may go unnoticed; see 's3d admin jobs'",
    ].filter((warning) => warning !== false);
  }

  #rate(): number {
    const isIdle = this.job.admission?.hasClients !== true;
    return isIdle && this.#options.settings().rate === 'auto' ? Infinity : this.busyRate;
  }

  #isRequested(): boolean {
    const { request } = this.#order;
    return this.#progress === undefined || (request !== undefined && request !== this.#progress.request);
  }

  #isDue(): boolean {
    if (this.#isRequested()) return true;
    // The last pass may be from a time at which the clock was ahead.
    const sinceMs = Math.abs(this.#context.clock() - (this.#progress?.startedMs ?? 0));
    return sinceMs >= this.#options.settings().intervalMs && !this.#options.isInDoubt();
  }

  async #turn(closing: AbortSignal): Promise<number> {
    if (this.#order.isPaused) return pauses.idleMs;
    const paused = (this.#pausing = new AbortController()).signal;
    const signal = AbortSignal.any([closing, paused]);
    const progress =
      this.#progress === undefined || (this.#progress.at === undefined && this.#isDue())
        ? await this.#begin()
        : this.#progress;
    if (await hasDroppedDamage(this.#context)) {
      Object.assign(progress, { unlistedFrom: firstPosition, unlistedTo: undefined });
      await progressRow.write(this.#context.state, progress);
      await forgetDroppedDamage(this.#context);
    }
    const isUnlisted = progress.unlistedFrom !== undefined;
    const listsMore = isUnlisted && (await remainingDamage(this.#context)).length < maxListedDamage;
    const hasWork = listsMore || progress.at !== undefined;
    if (hasWork) {
      await this.job.round(async () => {
        try {
          if (!listsMore) progress.request = this.#order.request;
          await (listsMore ? this.#slices.listMore(progress, signal) : this.#slices.goOn(progress, signal));
        } catch (error) {
          if (!signal.aborted) throw error;
          this.job.interrupted();
        }
      });
    }
    if (hasWork || this.#hasFailed) await progressRow.write(this.#context.state, progress);
    this.#hasFailed = false;
    if (hasWork) return 0;
    return isUnlisted ? pauses.forRoomMs : pauses.idleMs;
  }

  async #begin(): Promise<Counts> {
    const { state, clock } = this.#context;
    const usages = await readUsages(state, { maxRows: maxUsageRows });
    const sum = (field: 'bytes' | 'versions'): number =>
      usages.reduce((total, usage) => total + Math.max(0, usage[field]), 0);
    const { unlistedFrom, unlistedTo, unchecked: uncheckedBefore = 0 } = this.#progress ?? {};
    return (this.#progress = {
      ...{ startedMs: Math.floor(clock()), finishedMs: undefined, request: undefined, at: firstPosition },
      ...{ checkedBytes: 0, totalBytes: sum('bytes'), totalFiles: sum('versions') },
      ...{ damaged: 0, unchecked: 0, uncheckedBefore, unlistedFrom, unlistedTo },
    });
  }
}
