import { Job } from '../../base/async/job.ts';
import { readSmallFile, writeFileDurably, type FileSystem } from '../../base/files/file_system.ts';
import { given } from '../../base/given.ts';
import { passRate } from '../../base/async/pass_pace.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { LogPoint } from '../../wal/append_log.ts';
import type { ScrubReport } from '../../wal/scrub.ts';
import type { DiskPace, DiskRate } from './disk_pace.ts';
import type { ShardStore } from './shard_store.ts';

const PROGRESS_FILE = 'scrub.json';
const longestPauseMs = 60_000;
const floorPerSecond = 8 * 1024 ** 2;

/**
 * Returns the bytes per second of a scrub whose rate is `auto`. Beside clients, it takes three quarters of the interval,
 * which leaves time to wait for the rebuilding of a disk.
 */
export function automaticScrubRate(
  use: DiskPace['use'],
  { totalBytes, intervalMs }: { readonly totalBytes: number; readonly intervalMs: number },
): number {
  if (use === 'idle') return Infinity;
  if (use === 'repair') return floorPerSecond;
  return passRate(totalBytes, { intervalMs, floorPerSecond, plannedShare: 0.75 });
}

/** What operators have asked of all nodes. */
export interface ScrubOrder {
  readonly isPaused: boolean;
  /** Changes whenever a scrub is requested. A scrub that is under way counts as the requested one. */
  readonly request?: string | undefined;
}

export interface ScrubStatus {
  readonly state: 'running' | 'paused' | 'idle';
  /** Start of the current or last scrub, in milliseconds since 1970. */
  readonly startedAtMs?: number | undefined;
  /** Absent while a scrub is under way, and if an earlier version did the last one. */
  readonly finishedAtMs?: number | undefined;
  readonly checkedBytes: number;
  readonly totalBytes: number;
  /** Damaged places in the log that the current or last scrub found, whether or not a shard still uses them. */
  readonly damagedRanges: number;
  /** Shards that are known to be damaged and haven't been rebuilt yet. */
  readonly damagedShards: number;
}

export interface ScrubberOptions {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly scrubIntervalMs: number;
  readonly scrubBytesPerSecond: DiskRate;
  /** Whether no scrub runs until `follow` has given the first order, so that a pause outlasts a restart. */
  readonly awaitsScrubOrder: boolean;
  readonly onScrubbed: (report: ScrubReport) => void;
  readonly onError: (error: unknown) => void;
  readonly now: () => number;
}

/** Content of `scrub.json`. Earlier versions know only the first two fields, and ignore the others. */
interface Progress {
  readonly startedAtMs: number;
  /** Segment to continue with; undefined if the scrub has finished. */
  readonly next: number | undefined;
  readonly finishedAtMs?: number | undefined;
  readonly damagedRanges: number;
  /** The last request that a scrub has taken up. */
  readonly request: string | undefined;
}

/** Scrubs a store when it is due or requested, and continues after a pause or a restart at the segment where it was. */
export class Scrubber {
  /** Its pause and its requests are those of the `ScrubOrder`. */
  readonly job = new Job({
    name: 'scrub',
    scope: 'node',
    unit: 'bytes',
    interval: {
      ms: () => this.#options().scrubIntervalMs,
      remedy:
        "unless it only waits for repair, check the disk, and set scrub.rate to auto or a higher rate, or raise scrub.interval, with 's3d admin config set'",
    },
  });
  readonly #store: ShardStore;
  readonly #options: () => ScrubberOptions;
  readonly #loop: WorkLoop;
  #order: ScrubOrder | undefined;
  #readOrder: (() => Promise<ScrubOrder | undefined>) | undefined;
  /** Numbers of the last read of the order that began and of the last that was applied, so a slow one undoes nothing. */
  readonly #reads = { begun: 0, applied: 0 };
  #pausing = new AbortController();
  /** Position of the running scrub. */
  #at: LogPoint | undefined;

  /** @param options returns the options that are in effect now */
  constructor(store: ShardStore, options: () => ScrubberOptions) {
    const pauseMs = (): number => Math.min(options().scrubIntervalMs, longestPauseMs);
    this.#store = store;
    this.#options = options;
    this.#order = options().awaitsScrubOrder ? undefined : { isPaused: false };
    this.#loop = new WorkLoop({
      name: 'the scrubber',
      turn: (signal) => this.#turn(signal).then(pauseMs),
      failed: (error) => {
        this.job.failed(error);
        options().onError(error);
        return pauseMs();
      },
    });
  }

  start(): void {
    this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  /**
   * Obeys the order that `read` returns: now, once a minute, and after each segment.
   * @param read resolves with undefined if the order can't be read now; the last one then stays in effect
   */
  follow(read: () => Promise<ScrubOrder | undefined>): void {
    this.#readOrder = read;
    this.#loop.wake();
  }

  /**
   * Reads the order again, acts on it, and returns the state.
   * @throws Error if the order can't be read, because `idle` would then pass for the end of a requested scrub
   */
  async report(): Promise<ScrubStatus> {
    if (!(await this.#refreshOrder())) throw new Error("the node can't read whether a scrub was requested");
    return this.status();
  }

  /** Returns the state by the last order that was read. */
  async status(): Promise<ScrubStatus> {
    const progress = await this.#readProgress();
    const isUnfinished = progress === undefined || progress.next !== undefined;
    const isRequested = !isUnfinished && this.#isRequested(progress);
    const { segments } = this.#store.log;
    const at = this.#at ?? { segment: progress?.next ?? 0, offset: 0 };
    const bytesBefore = (segment: number): number =>
      segments.reduce((sum, { id, sizeBytes }) => sum + (id < segment ? sizeBytes : 0), 0);
    const totalBytes = bytesBefore(Infinity);
    const hasWork = isUnfinished || isRequested;
    const state = hasWork ? 'running' : 'idle';
    return {
      state: this.#order?.isPaused === true ? 'paused' : state,
      startedAtMs: progress?.startedAtMs,
      finishedAtMs: progress?.finishedAtMs,
      checkedBytes: hasWork ? Math.min(bytesBefore(at.segment) + at.offset, totalBytes) : totalBytes,
      totalBytes,
      damagedRanges: progress?.damagedRanges ?? 0,
      damagedShards: this.#store.damaged().length,
    };
  }

  /** Resolves with whether the current order is known. */
  async #refreshOrder(): Promise<boolean> {
    if (this.#readOrder === undefined) return this.#order !== undefined;
    const read = ++this.#reads.begun;
    const order = await this.#readOrder();
    if (read < this.#reads.applied) return true;
    if (order === undefined) return false;
    this.#reads.applied = read;
    const before = this.#order;
    this.#order = order;
    if (order.isPaused) this.#pausing.abort();
    else if (before?.isPaused !== false || before.request !== order.request) this.#loop.wake();
    return true;
  }

  #isRequested(progress: Progress): boolean {
    const request = this.#order?.request;
    return request !== undefined && request !== progress.request;
  }

  async #turn(closing: AbortSignal): Promise<void> {
    if (this.#store.failure !== undefined) return;
    await this.#refreshOrder();
    const progress = await this.#readProgress();
    if (this.#order?.isPaused !== false) return;
    const { now, scrubIntervalMs } = this.#options();
    const resumed = progress?.next === undefined ? undefined : progress;
    const isDue =
      progress === undefined ||
      now() >= progress.startedAtMs + scrubIntervalMs ||
      this.#isRequested(progress);
    if (resumed === undefined && !isDue) return;
    this.#pausing = new AbortController();
    const paused = this.#pausing.signal;
    await this.job.round(async () => {
      try {
        await this.#scrub(resumed, AbortSignal.any([closing, paused]));
      } catch (error) {
        if (error !== paused.reason) throw error;
        this.job.interrupted();
      } finally {
        this.#at = undefined;
      }
    });
  }

  async #scrub(resumed: Progress | undefined, signal: AbortSignal): Promise<void> {
    const { now, onScrubbed } = this.#options();
    const { startedAtMs, next: from = 0 } = resumed ?? { startedAtMs: now() };
    let damagedRanges = resumed?.damagedRanges ?? 0;
    const save = (place: Pick<Progress, 'next' | 'finishedAtMs'>): Promise<void> =>
      this.#writeProgress({ startedAtMs, ...place, damagedRanges, request: this.#order?.request });
    // A full disk must not keep the scrub from reading.
    await save({ next: from }).catch(this.#options().onError);
    const { starts, totalBytes } = layOut(this.#store.log.segments);
    const report = await this.#store.scrub({
      bytesPerSecond: () => {
        const { scrubBytesPerSecond: rate, scrubIntervalMs } = this.#options();
        // The pass must end in time although it rests for clients.
        const intervalMs = scrubIntervalMs * this.#store.pace.upkeepShare;
        return rate === 'auto' ? automaticScrubRate(this.#store.pace.use, { totalBytes, intervalMs }) : rate;
      },
      signal,
      from,
      onRecord: (position) => {
        this.job.did(position.offset - (this.#at?.segment === position.segment ? this.#at.offset : 0));
        this.#at = position;
        this.job.reached(
          Math.min(((starts.get(position.segment) ?? totalBytes) + position.offset) / totalBytes, 1),
        );
      },
      onSegment: async ({ next, damaged }) => {
        damagedRanges += damaged.length;
        await save({ next });
        await this.#refreshOrder();
      },
    });
    this.job.reached(undefined);
    await save({ next: undefined, finishedAtMs: now() });
    onScrubbed(report);
  }

  async #readProgress(): Promise<Progress | undefined> {
    const { fileSystem, directory } = this.#options();
    const bytes = await readSmallFile(fileSystem, `${directory}/${PROGRESS_FILE}`);
    if (bytes === undefined) return undefined;
    let parsed: unknown;
    try {
      parsed = JSON.parse(bytes.toString());
    } catch (error) {
      // Ignore an invalid file: it only decides when the next scrub begins.
      if (error instanceof SyntaxError) return undefined;
      throw error;
    }
    if (typeof parsed !== 'object' || parsed === null) return undefined;
    const { startedAtMs, next, finishedAtMs, damagedRanges, request } = parsed as Record<string, unknown>;
    if (typeof startedAtMs !== 'number') return undefined;
    return {
      startedAtMs,
      next: numberOf(next),
      ...given({ finishedAtMs: numberOf(finishedAtMs) }),
      damagedRanges: numberOf(damagedRanges) ?? 0,
      request: typeof request === 'string' ? request : undefined,
    };
  }

  async #writeProgress(progress: Progress): Promise<void> {
    const { fileSystem, directory } = this.#options();
    const bytes = Buffer.from(`${JSON.stringify(progress)}\n`);
    await writeFileDurably(fileSystem, { directory, name: PROGRESS_FILE, bytes });
  }
}

/** Returns the bytes before each segment. They are fixed for a scrub, so that compaction doesn't move its share. */
function layOut(segments: ShardStore['log']['segments']): {
  starts: Map<number, number>;
  totalBytes: number;
} {
  const starts = new Map<number, number>();
  let totalBytes = 0;
  for (const { id, sizeBytes } of segments) {
    starts.set(id, totalBytes);
    totalBytes += sizeBytes;
  }
  return { starts, totalBytes };
}

function numberOf(value: unknown): number | undefined {
  return typeof value === 'number' ? value : undefined;
}
