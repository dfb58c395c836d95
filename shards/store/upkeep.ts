import { setTimeout as sleep } from 'node:timers/promises';
import type { FileSystem } from '../../base/files/file_system.ts';
import type { ScrubReport } from '../../wal/scrub.ts';
import { CompactionPostponedError, type CompactedSegment } from './compaction.ts';
import { Scrubber } from './scrubber.ts';
import type { ShardStore } from './shard_store.ts';

const MIB = 1024 * 1024;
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
  /** Bytes per second that compaction reads. Default 32 MiB. */
  readonly compactionBytesPerSecond?: number;
  /**
   * Free space below which compaction starts within seconds, uses `pressureDeadFraction` and runs at full speed.
   * Default 2 GiB.
   */
  readonly pressureFreeBytes?: number;
  /** Minimum fraction of dead bytes when free space is low. Default 0.1. */
  readonly pressureDeadFraction?: number;
  /** Interval between the starts of two scrubs. A scrub that takes longer delays the next one. Default 7 days. */
  readonly scrubIntervalMs?: number;
  /** Bytes per second that a scrub reads. Default 8 MiB. */
  readonly scrubBytesPerSecond?: number;
  /** Whether no scrub runs until the scrubber follows an order. Default: false. */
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
  readonly #store: ShardStore;
  #options: Required<UpkeepOptions>;
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;

  private constructor(store: ShardStore, options: Required<UpkeepOptions>) {
    this.#store = store;
    this.#options = options;
    this.#running = this.#run();
    this.scrubber = new Scrubber(store, () => this.#options);
    this.scrubber.start();
  }

  static start(store: ShardStore, options: UpkeepOptions): Upkeep {
    return new Upkeep(store, {
      fileSystem: store.fileSystem,
      compactionIntervalMs: 10_000,
      minDeadFraction: 0.5,
      compactionBytesPerSecond: 32 * MIB,
      pressureFreeBytes: 2048 * MIB,
      pressureDeadFraction: 0.1,
      scrubIntervalMs: 7 * 24 * 3600 * 1000,
      scrubBytesPerSecond: 8 * MIB,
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
    this.#stop.abort();
    await Promise.all([this.#running, this.scrubber.close()]);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    const { compactionIntervalMs } = this.#options;
    const stopped = (): boolean => signal.aborted;
    let dueAtMs = 0;
    while (!stopped() && this.#store.failure === undefined) {
      try {
        const isDue = performance.now() >= dueAtMs;
        if (isDue) dueAtMs = performance.now() + compactionIntervalMs;
        if (isDue || (await this.#pressure()) !== undefined) await this.#compact();
      } catch (error) {
        // The stores on one disk must not all try again at the same moment.
        if (error instanceof CompactionPostponedError) await this.#pause(Math.random() * SPACE_CHECK_MS);
        else if (!stopped()) this.#options.onError(error);
      }
      await this.#pause(Math.min(compactionIntervalMs, SPACE_CHECK_MS));
    }
  }

  async #pause(ms: number): Promise<void> {
    // `sleep` rejects only when it is aborted.
    await sleep(ms, undefined, { signal: this.#stop.signal, ref: false }).catch(() => undefined);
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
    const { signal } = this.#stop;
    let hasSealed = false;
    // Compact one segment at a time, because free space may change in between.
    while (!signal.aborted) {
      const pressure = await this.#pressure();
      const minDeadFraction = Math.min(pressure ?? 1, this.#options.minDeadFraction);
      const done = await this.#store.compact({
        minDeadFraction,
        maxSegments: 1,
        signal,
        ...(pressure === undefined ? { bytesPerSecond: () => this.#options.compactionBytesPerSecond } : {}),
      });
      if (done.length > 0) this.#options.onCompacted(done);
      else if (!hasSealed && (await this.#store.sealDead(minDeadFraction))) hasSealed = true;
      else return;
    }
  }
}
