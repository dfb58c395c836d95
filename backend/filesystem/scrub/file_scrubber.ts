import { Job } from '../../../base/async/job.ts';
import { Pace } from '../../../base/async/pace.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { counted } from '../../../base/text/counted.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { DiskRate } from '../../../shards/store/disk_pace.ts';
import { automaticScrubRate, type ScrubOrder, type ScrubStatus } from '../../../shards/store/scrubber.ts';
import type { Locator } from '../../data_store.ts';
import { remainingDamage } from '../../engine/content/damage_check.ts';
import {
  hasDroppedDamage,
  forgetDroppedDamage,
  listedDamage,
  maxListedDamage,
  tryListDamage,
  unlistDamage,
} from '../../engine/content/damage_list.ts';
import type { EngineContext } from '../../engine/context.ts';
import { readUsages } from '../../state/read_usage.ts';
import { progressRow, type Progress } from './rows.ts';
import { faultOf, firstPosition, isAfter, usedFiles, type Step } from './used_files.ts';

/** Time after which the position is stored. A longer file is read to its end first. */
const sliceMs = 5000;
const pauses = { idleMs: 60_000, forRoomMs: 2000, retryMs: 10_000 };
/** Fixed cost of an object or part in bytes, which stands for its rows and its seek. */
const stepBytes = 16 * 1024;
const maxUsageRows = 100_000;
/** Further damage of one pass is only counted. */
const maxLogged = 10_000;

interface FileScrubberOptions {
  /** Returns the settings that are in effect now. */
  readonly settings: () => { readonly rate: DiskRate; readonly intervalMs: number };
  readonly order: ScrubOrder;
  /** Whether the files may be the wrong ones altogether. No pass begins by the schedule then. */
  readonly isInDoubt: () => boolean;
}

type Counts = { -readonly [Field in keyof Progress]: Progress[Field] };

/**
 * Reads every file that an object or upload uses, when that is due or requested, and puts the damaged ones on the list
 * of damaged objects. It continues after a pause or a restart at the file where it was.
 *
 * The list is short. A pass remembers the range in which it found damage that didn't fit, and that range is read again as
 * the list gets room. Until then, there is a warning.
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
  /** Counted since the start. */
  readonly activity = { scrubbedBytes: 0, scrubs: 0, damagedRanges: 0 };
  readonly #context: EngineContext;
  readonly #options: FileScrubberOptions;
  readonly #loop: WorkLoop;
  readonly #pace: Pace;
  #order: ScrubOrder;
  #pausing = new AbortController();
  /** Ahead of its row while a slice runs. Undefined before the first pass. */
  #progress: Counts | undefined;
  #hasFailed = false;

  private constructor(context: EngineContext, options: FileScrubberOptions) {
    this.#context = context;
    this.#options = options;
    this.#order = options.order;
    this.#pace = new Pace({ perSecond: () => this.#rate(), turn: (signal) => this.job.turn(signal) });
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

  /** Returns what the list of damaged objects doesn't tell. */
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
          await (listsMore ? this.#listMore(progress, signal) : this.#goOn(progress, signal));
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

  /** Does a slice of the pass. */
  async #goOn(progress: Counts, signal: AbortSignal): Promise<void> {
    const { logger, clock } = this.#context;
    progress.request = this.#order.request;
    const listed = (await listedDamage(this.#context)).filter(({ isMismatch }) => !isMismatch);
    let endMs = performance.now() + sliceMs;
    for await (const step of usedFiles(this.#context, { from: progress.at ?? firstPosition })) {
      const { position, file, unchecked } = step;
      progress.at = position;
      if (endsSlice(step, endMs)) return;
      const err = await this.#check(step, signal);
      if (unchecked !== undefined && progress.unchecked++ < maxLogged)
        logger.error(unchecked, 'scrub found an object whose metadata is damaged');
      if (file !== undefined && err !== undefined) {
        const { bucket, key, versionId, upload } = file.entry;
        this.activity.damagedRanges++;
        if (progress.damaged++ < maxLogged)
          logger.error({ err, bucket, key, versionId, upload }, 'scrub found a damaged or missing file');
        if (!(await tryListDamage(this.#context, file.entry))) {
          // A crash must not lose the first one, so the slice ends.
          if (progress.unlistedFrom === undefined) endMs = 0;
          widenUnlisted(progress, step);
        }
      } else if (file !== undefined && listed.some(({ partId }) => bytesEqual(partId, file.entry.partId)))
        await unlistDamage(this.#context, [file.entry.partId]);
      progress.checkedBytes += step.sizeBytes;
      this.job.reached(Math.min(progress.checkedBytes / Math.max(progress.totalBytes, 1), 1));
    }
    const { checkedBytes: totalBytes, damaged, unchecked } = progress;
    Object.assign(progress, {
      at: undefined,
      finishedMs: Math.floor(clock()),
      totalBytes,
      uncheckedBefore: 0,
    });
    this.job.reached(undefined);
    this.activity.scrubs++;
    if (damaged + unchecked > 0)
      logger.error({ damaged, unchecked }, "scrub found damage; see 's3d admin health'");
    else if (totalBytes > 0) logger.info({ bytes: totalBytes }, 'scrub found nothing');
  }

  /** Does a slice of the range with unlisted damage, until the list is full again. */
  async #listMore(progress: Counts, signal: AbortSignal): Promise<void> {
    const endMs = performance.now() + sliceMs;
    for await (const step of usedFiles(this.#context, { from: progress.unlistedFrom ?? firstPosition })) {
      if (progress.unlistedTo !== undefined && isAfter(step.position, progress.unlistedTo)) break;
      progress.unlistedFrom = step.position;
      if (endsSlice(step, endMs)) return;
      if ((await this.#check(step, signal)) === undefined || step.file === undefined) continue;
      if (!(await tryListDamage(this.#context, step.file.entry))) return;
    }
    Object.assign(progress, { unlistedFrom: undefined, unlistedTo: undefined });
  }

  /** Reads the step's file at the pace, and returns what is wrong with it. */
  async #check({ file }: Step, signal: AbortSignal): Promise<unknown> {
    await this.#pace.take(stepBytes, signal);
    const check = async (locator: Locator): Promise<void> => {
      for await (const chunk of await this.#context.data.read(locator, { signal })) {
        const { length } = chunk;
        bufferPool.sent(chunk);
        this.activity.scrubbedBytes += length;
        this.job.did(length);
        await this.#pace.take(length, signal);
      }
    };
    return file && faultOf(file, { check, signal });
  }
}

/** The position of an unchecked object may be before parts that were read, so a slice never ends there. */
function endsSlice({ unchecked }: Step, endMs: number): boolean {
  return unchecked === undefined && performance.now() > endMs;
}

function widenUnlisted(progress: Counts, { position }: Step): void {
  const { unlistedFrom: from, unlistedTo: to } = progress;
  if (from === undefined || isAfter(from, position)) progress.unlistedFrom = position;
  // A range without an end reaches to the last version.
  if (from === undefined || (to !== undefined && isAfter(position, to))) progress.unlistedTo = position;
}
