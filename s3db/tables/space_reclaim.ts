import type { Logger } from '../../base/logger.ts';
import type { BytesLevel } from './level_tables.ts';

/** Size of the rows that are compacted in one step. It bounds the space and the time that a step takes. */
const sliceBytes = 32 * 1024 * 1024;
/** Every key of a table lies between these two. */
const firstKey = Uint8Array.of(0);
const lastKey = Uint8Array.of(0xff);
/** Free space, as multiples of the reserve: a compaction needs the first, begins below the second and ends at the third. */
const limits = { least: 1 / 4, low: 9 / 8, enough: 2 };
const shortestPauseMs = 2000;
/** Pause after a compaction that gained no space, as a multiple of its duration, and its limit. */
const fruitlessPause = { factor: 3, longestMs: 5 * 60_000 };

/** Compacts files, for as long as `isWanted` says. */
type Compaction = (isWanted: () => Promise<boolean>) => Promise<void>;

interface SpaceReclaimOptions {
  /** Returns the free space of the disk, and the part of it that only deletions may use. */
  readonly space: () => Promise<{ readonly freeBytes: number; readonly reserveBytes: number }>;
  /** Returns a number that changes whenever rows are deleted. */
  readonly deletions: () => number;
  /** Compacts all files. Undefined if something else makes room on the disk. */
  readonly compact: Compaction | undefined;
  /** Compacts the ranges in which most rows were deleted, if that is due (`DeletedRanges`). */
  readonly compactDeleted: Compaction;
  readonly signal: AbortSignal;
  readonly logger: Pick<Logger, 'warn'>;
}

/**
 * Returns the space of deleted rows to a nearly full disk. LevelDB compacts its files only while rows are written, so a
 * database that refuses writes would stay full, however much is deleted. While the disk has room, only ranges that were
 * deleted are compacted.
 */
export class SpaceReclaim {
  readonly #options: SpaceReclaimOptions;
  #running: Promise<void> | undefined;
  #compactingDeleted: Promise<void> | undefined;
  #nextMs = 0;
  /** Value of `deletions` when the last compaction began; undefined if there was none since the disk had room. */
  #compactedAt: number | undefined;

  constructor(options: SpaceReclaimOptions) {
    this.#options = options;
  }

  /** Begins a compaction in the background if one is due. Must be called regularly. */
  maintain(): void {
    const { compact } = this.#options;
    this.#compactingDeleted ??= this.#compactDeleted().finally(() => (this.#compactingDeleted = undefined));
    if (compact === undefined || performance.now() < this.#nextMs) return;
    this.#running ??= this.#run(compact).finally(() => (this.#running = undefined));
  }

  async #compactDeleted(): Promise<void> {
    const { compactDeleted, signal, logger } = this.#options;
    try {
      // LevelDB refuses all writes after a compaction has found no space.
      await compactDeleted(async () => (await this.#freeReserves()) >= limits.low && !signal.aborted);
    } catch (error) {
      if (!signal.aborted) logger.warn({ err: error }, 'could not compact deleted rows of the metadata');
    }
  }

  async #run(compact: Compaction): Promise<void> {
    const { deletions, signal, logger } = this.#options;
    const startMs = performance.now();
    let hasGained = false;
    try {
      const before = await this.#freeReserves();
      if (before >= limits.low) this.#compactedAt = undefined;
      if (before >= limits.low || before < limits.least || this.#compactedAt === deletions()) return;
      this.#compactedAt = deletions();
      await compact(async () => {
        const free = await this.#freeReserves();
        return !signal.aborted && free >= limits.least && free < limits.enough;
      });
      hasGained = (await this.#freeReserves()) > before;
    } catch (error) {
      if (!signal.aborted)
        logger.warn({ err: error }, 'could not compact the metadata on a nearly full disk');
      this.#compactedAt = undefined;
    }
    const { factor, longestMs } = fruitlessPause;
    const pauseMs = hasGained ? 0 : Math.min(factor * (performance.now() - startMs), longestMs);
    this.#nextMs = performance.now() + Math.max(pauseMs, shortestPauseMs);
  }

  async #freeReserves(): Promise<number> {
    const { freeBytes, reserveBytes } = await this.#options.space();
    return freeBytes / reserveBytes;
  }
}

/** Compacts all tables in steps, for as long as `isWanted` says. */
export async function compactTables(level: BytesLevel, isWanted: () => Promise<boolean>): Promise<void> {
  for (let from: Uint8Array = firstKey; from !== lastKey && (await isWanted());) {
    const to = await endOfSlice(level, from);
    await level.compact(from, to);
    from = to;
  }
}

async function endOfSlice(level: BytesLevel, from: Uint8Array): Promise<Uint8Array> {
  let bytes = 0;
  for await (const [key, value] of level.iterate({ gte: from })) {
    bytes += key.length + value.length;
    if (bytes >= sliceBytes) return key;
  }
  return lastKey;
}
