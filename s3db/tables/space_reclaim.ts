import type { Logger } from '../../base/logger.ts';
import type { Batch } from '../database.ts';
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

interface SpaceReclaimOptions {
  /** Returns the free space of the disk, and the part of it that only deletions may use. */
  readonly space: () => Promise<{ readonly freeBytes: number; readonly reserveBytes: number }>;
  /** Returns a number that changes whenever rows are deleted. */
  readonly deletions: () => number;
  /** Compacts the files, for as long as `isWanted` says. */
  readonly compact: (isWanted: () => Promise<boolean>) => Promise<void>;
  readonly signal: AbortSignal;
  readonly logger: Pick<Logger, 'warn'>;
}

/**
 * Returns the space of deleted rows to a nearly full disk. LevelDB compacts its files only while rows are written, so a
 * database that refuses writes would stay full, however much is deleted.
 */
export class SpaceReclaim {
  readonly #options: SpaceReclaimOptions;
  #running: Promise<void> | undefined;
  #nextMs = 0;
  /** Value of `deletions` when the last compaction began; undefined if there was none since the disk had room. */
  #compactedAt: number | undefined;

  constructor(options: SpaceReclaimOptions) {
    this.#options = options;
  }

  /** Begins a compaction in the background if one is due. Must be called regularly. */
  maintain(): void {
    if (performance.now() < this.#nextMs) return;
    this.#running ??= this.#run().finally(() => (this.#running = undefined));
  }

  async #run(): Promise<void> {
    const { deletions, compact, signal, logger } = this.#options;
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

export function deletesRows({ operations }: Batch): boolean {
  return operations.some(({ type }) => type === 'delete');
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
