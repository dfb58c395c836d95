import type { Entry } from '../raft/types.ts';

/**
 * How much of the log to keep in memory after it was applied, for followers that are behind. Compaction begins at twice
 * this size. A follower that needs earlier entries is sent them from the disk, or else a snapshot.
 */
export interface Retention {
  readonly entries: number;
  readonly bytes: number;
}

/**
 * Minimum part of `Retention` that a compaction must free. Compaction costs the same for one entry as for thousands.
 */
const minFreedShare = 1 / 4;
/** Estimated memory and log overhead per entry, in bytes. */
const entryOverheadBytes = 100;

/** Tracks the sizes of all retained log entries, to decide up to which index to compact the log. */
export class LogRetention {
  #base: number;
  #sizes: number[] = [];
  #bytes = 0;

  /** @param base index before the first entry */
  constructor(base: number) {
    this.#base = base;
  }

  append(entries: readonly Entry[]): void {
    const [first] = entries;
    if (first === undefined) return;
    while (this.#base + this.#sizes.length >= first.index) this.#bytes -= this.#sizes.pop() ?? 0;
    for (const entry of entries) {
      const size = entry.data.length + entryOverheadBytes;
      this.#sizes.push(size);
      this.#bytes += size;
    }
  }

  restart(base: number): void {
    this.#base = base;
    this.#sizes = [];
    this.#bytes = 0;
  }

  compact(upTo: number): void {
    const dropped = this.#sizes.splice(0, upTo - this.#base);
    for (const size of dropped) this.#bytes -= size;
    this.#base = upTo;
  }

  /**
   * Returns the index to compact up to, at most `applied`. Returns undefined while the log has less than twice the size
   * to keep, or if too little could be freed.
   */
  compactionPoint(applied: number, retention: Retention): number | undefined {
    const tooMany = this.#sizes.length > 2 * retention.entries;
    if (!tooMany && this.#bytes <= 2 * retention.bytes) return undefined;
    let upTo = this.#base;
    let bytes = this.#bytes;
    let count = this.#sizes.length;
    while (upTo < applied && (count > retention.entries || bytes > retention.bytes)) {
      bytes -= this.#sizes[upTo - this.#base] ?? 0;
      count--;
      upTo++;
    }
    const worthIt =
      upTo - this.#base >= retention.entries * minFreedShare ||
      this.#bytes - bytes >= retention.bytes * minFreedShare;
    return worthIt ? upTo : undefined;
  }
}
