import type { Position } from '../../wal/append_log.ts';
import type { Log } from '../../wal/log.ts';
import { diskRunBytes } from './gathered_runs.ts';
import { blockPosition, type LiveEntry } from './shard_format.ts';

/** A hard disk reads through a gap of this size sooner than it seeks past it. */
export const maxPrefetchedGapBytes = 1024 * 1024;
/** Up to this size, the reads of the blocks begin together anyway, and shouldn't wait for long runs. */
const maxShortBytes = 768 * 1024;
/** So many runs take about two seconds. Further readers go block by block. */
const maxWaitingRuns = 64;
/** A block that was fetched counts as cached for this long. So a page cache that is too small doesn't multiply the reads. */
const cachedMs = 30_000;
const maxKnownBlocks = 4096;

interface FetchedRun {
  readonly done: Promise<void>;
  readonly sinceMs: number;
}

/** Brings the blocks that a reader will ask for into the page cache, a long run at a time. */
export class RunPrefetcher {
  readonly #log: Pick<Log, 'prefetch'>;
  /** By the positions of their blocks, the oldest first. */
  readonly #fetched = new Map<string, FetchedRun>();
  #waiting = 0;

  constructor(log: Pick<Log, 'prefetch'>) {
    this.#log = log;
  }

  /** Resolves when the block `first` should be read. `last` is the last block that the reader will ask for. */
  async fetch(
    entry: LiveEntry,
    { first, last }: { readonly first: number; readonly last: number },
  ): Promise<void> {
    const start = blockPosition(entry, first);
    if (start === undefined) return;
    const known = this.#runOf(start);
    if (known !== undefined) return known.done;
    if (this.#waiting >= maxWaitingRuns) return;
    const blocks = [start];
    let lengthBytes = start.lengthBytes;
    for (let number = first + 1; number <= last && lengthBytes < diskRunBytes; number += 1) {
      const next = blockPosition(entry, number);
      if (next?.segment !== start.segment || this.#runOf(next) !== undefined) break;
      const gapBytes = next.offset - start.offset - lengthBytes;
      if (gapBytes < 0 || gapBytes > maxPrefetchedGapBytes) break;
      blocks.push(next);
      lengthBytes += gapBytes + next.lengthBytes;
    }
    if (lengthBytes > maxShortBytes) await this.#start(blocks, { ...start, lengthBytes });
  }

  #start(blocks: readonly Position[], range: Position): Promise<void> {
    this.#waiting += 1;
    const done = this.#log.prefetch(range).finally(() => (this.#waiting -= 1));
    // Only the reader that began the run gets its error. The others meet their own, if the disk has failed.
    const run = { done: done.catch(() => undefined), sinceMs: performance.now() };
    for (const block of blocks) {
      this.#fetched.delete(keyOf(block));
      this.#fetched.set(keyOf(block), run);
    }
    for (const key of this.#fetched.keys()) {
      if (this.#fetched.size <= maxKnownBlocks) break;
      this.#fetched.delete(key);
    }
    return done;
  }

  #runOf(block: Position): FetchedRun | undefined {
    const run = this.#fetched.get(keyOf(block));
    return run !== undefined && performance.now() - run.sinceMs < cachedMs ? run : undefined;
  }
}

function keyOf({ segment, offset }: Position): string {
  return `${segment}:${offset}`;
}
