import { Job } from '../../base/async/job.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { FileSystem } from '../../base/files/file_system.ts';
import type { ScrubReport } from '../../wal/scrub.ts';
import { CompactionPostponedError, type CompactedSegment } from './compaction.ts';
import type { DiskRate } from './disk_pace.ts';
import { Scrubber } from './scrubber.ts';
import type { ShardStore } from './shard_store.ts';

const MIB = 1024 * 1024;
/** Automatic rate of compaction, by who else uses the disk. */
const COMPACTION_RATES = { idle: Infinity, clients: 32 * MIB, repair: 8 * MIB };
/** Longest interval for checking whether free space is low. */
const SPACE_CHECK_MS = 2000;
/**
 * Minimum fraction of dead bytes when puts are refused, or are about to be. It is above the 3% that padding can take of
 * a segment, which compaction would only write again.
 */
const FULL_DEAD_FRACTION = 0.04;

export interface UpkeepOptions {
  /** Directory of the store, where the progress of the scrub is saved. */
  readonly directory: string;
  /** Default: that of the store. */
  readonly fileSystem?: FileSystem;
  /** Interval for checking whether segments need compaction, unless free space is low. Default 10 s. */
  readonly compactionIntervalMs?: number;
  /** Minimum fraction of dead bytes for a segment to be compacted. Default 0.5. */
  readonly minDeadFraction?: number;
  /** Bytes per second that compaction reads. Default `auto`. */
  readonly compactionBytesPerSecond?: DiskRate;
  /**
   * Free space below which compaction starts within seconds, uses `pressureDeadFraction` and runs at full speed.
   * Default 2 GiB.
   */
  readonly pressureFreeBytes?: number;
  /** Minimum fraction of dead bytes when free space is low. Default 0.1. */
  readonly pressureDeadFraction?: number;
  /** Interval between the starts of two scrubs. A scrub that takes longer delays the next one. Default 7 days. */
  readonly scrubIntervalMs?: number;
  /** Bytes per second that a scrub reads. Default `auto`. */
  readonly scrubBytesPerSecond?: DiskRate;
  /** Whether scrubs and regular compaction wait until they are told whether they are paused. Default: false. */
  readonly awaitsScrubOrder?: boolean;
  readonly onCompacted?: (done: readonly CompactedSegment[]) => void;
  readonly onScrubbed?: (report: ScrubReport) => void;
  /** Called with each error. Maintenance continues with its next run, unless the store has failed. */
  readonly onError: (error: unknown) => void;
  /**
   * Returns milliseconds since 1970. A monotonic clock is not enough, because the times of scrubs must survive
   * restarts.
   */
  readonly now?: () => number;
}

/** Options that can change while maintenance runs. */
export type UpkeepTuning = Pick<
  UpkeepOptions,
  'minDeadFraction' | 'compactionBytesPerSecond' | 'scrubIntervalMs' | 'scrubBytesPerSecond'
>;

/** Compacts and scrubs a store in the background until it is stopped. */
export class Upkeep {
  readonly scrubber: Scrubber;
  /** A pause doesn't hold while free space is low, because the node would soon refuse all writes. */
  readonly compaction = new Job({
    name: 'compaction',
    scope: 'node',
    unit: 'bytes',
    makeDue: () => (this.#dueAtMs = 0),
  });
  readonly #store: ShardStore;
  #options: Required<UpkeepOptions>;
  readonly #loop: WorkLoop;
  #dueAtMs = 0;

  private constructor(store: ShardStore, options: Required<UpkeepOptions>) {
    this.#store = store;
    this.#options = options;
    this.#loop = new WorkLoop({
      name: 'compaction',
      turn: () => this.#turn(),
      failed: (error) => {
        this.compaction.failed(error);
        this.#options.onError(error);
        return this.#checkMs();
      },
    });
    // Not as one of the loop's `jobs`: low space must be relieved even if no order can be read.
    this.compaction.drivenBy(this.#loop);
    if (options.awaitsScrubOrder) this.compaction.setPaused(undefined);
    this.#loop.start();
    this.scrubber = new Scrubber(store, () => this.#options);
    this.scrubber.start();
  }

  static start(store: ShardStore, options: UpkeepOptions): Upkeep {
    return new Upkeep(store, {
      fileSystem: store.fileSystem,
      compactionIntervalMs: 10_000,
      minDeadFraction: 0.5,
      compactionBytesPerSecond: 'auto',
      pressureFreeBytes: 2048 * MIB,
      pressureDeadFraction: 0.1,
      scrubIntervalMs: 7 * 24 * 3600 * 1000,
      scrubBytesPerSecond: 'auto',
      awaitsScrubOrder: false,
      onCompacted: () => undefined,
      onScrubbed: () => undefined,
      now: Date.now,
      ...options,
    });
  }

  /** Changes options. New rates also apply to a compaction or scrub that is running. */
  tune(tuning: UpkeepTuning): void {
    this.#options = { ...this.#options, ...tuning };
  }

  /** Stops maintenance. Resolves when it no longer uses the store. Must be called before the store is closed. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.close(), this.scrubber.close()]);
  }

  async #turn(): Promise<number> {
    if (this.#store.failure !== undefined) return this.#checkMs();
    const isDue = this.#isAllowed() && performance.now() >= this.#dueAtMs;
    if (isDue) this.#dueAtMs = performance.now() + this.#options.compactionIntervalMs;
    if (!isDue && (await this.#pressure()) === undefined) return this.#checkMs();
    return this.compaction.round(async () => {
      try {
        await this.#compact();
        return this.#checkMs();
      } catch (error) {
        if (!(error instanceof CompactionPostponedError)) throw error;
        // The stores on one disk must not all try again at the same moment.
        return this.#checkMs() + Math.random() * SPACE_CHECK_MS;
      }
    });
  }

  #compactionRate(): number {
    const rate = this.#options.compactionBytesPerSecond;
    return rate === 'auto' ? COMPACTION_RATES[this.#store.pace.use] : rate;
  }

  #checkMs(): number {
    return Math.min(this.#options.compactionIntervalMs, SPACE_CHECK_MS);
  }

  /** Returns whether compaction may run although there is enough free space. */
  #isAllowed(): boolean {
    return !this.compaction.isPaused && !this.compaction.awaitsOrder;
  }

  /** Returns the dead fraction from which low free space asks for compaction; undefined if there is enough space. */
  async #pressure(): Promise<number | undefined> {
    const { freeBytes } = await this.#store.usage();
    const { pressureFreeBytes, pressureDeadFraction } = this.#options;
    if (freeBytes < this.#store.reserveBytes * 1.125)
      return Math.min(FULL_DEAD_FRACTION, pressureDeadFraction);
    return freeBytes < pressureFreeBytes ? pressureDeadFraction : undefined;
  }

  async #compact(): Promise<void> {
    const { signal } = this.#loop;
    let hasSealed = false;
    // Compact one segment at a time, because free space may change in between.
    while (!signal.aborted) {
      const pressure = await this.#pressure();
      if (pressure === undefined && !this.#isAllowed()) return;
      const minDeadFraction = Math.min(pressure ?? 1, this.#options.minDeadFraction);
      const done = await this.#store.compact({
        minDeadFraction,
        maxSegments: 1,
        signal,
        ...(pressure === undefined ? { bytesPerSecond: () => this.#compactionRate() } : {}),
      });
      for (const { freedBytes } of done) this.compaction.did(freedBytes);
      if (done.length > 0) this.#options.onCompacted(done);
      else if (!hasSealed && (await this.#store.sealDead(minDeadFraction))) hasSealed = true;
      else return;
    }
  }
}
