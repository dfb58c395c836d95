import type { ContentId } from '../../data_store.ts';

const rows = 4;
const columns = 2 ** 19;
const maxCount = 15;
/** Counts are halved after this many reads for each cached entry, within the two limits. */
const aging = { readsPerEntry: 10, leastReads: 10_000, mostReads: columns / 2 };

/**
 * Estimates in 2 MiB how often each content was read recently: a count-min sketch whose counts are halved from time to
 * time. An estimate is never too low. Content IDs are hashes, so their bytes select the counters directly.
 */
export class FrequencySketch {
  readonly #counters = new Uint8Array(rows * columns);
  #reads = 0;

  estimate(id: ContentId): number {
    let least = maxCount;
    for (let row = 0; row < rows; row++) least = Math.min(least, this.#counters[slotOf(id, row)] ?? 0);
    return least;
  }

  /** Counts a read and returns the new estimate. A cache with more entries needs a longer history. */
  record(id: ContentId, cachedEntries: number): number {
    const period = Math.max(aging.leastReads, aging.readsPerEntry * cachedEntries);
    if (++this.#reads >= Math.min(period, aging.mostReads)) this.#halve();
    const count = Math.min(this.estimate(id) + 1, maxCount);
    for (let row = 0; row < rows; row++) {
      const slot = slotOf(id, row);
      this.#counters[slot] = Math.max(this.#counters[slot] ?? 0, count);
    }
    return count;
  }

  #halve(): void {
    this.#reads = 0;
    const words = new Uint32Array(this.#counters.buffer);
    for (let i = 0; i < words.length; i++) words[i] = ((words[i] ?? 0) >>> 1) & 0x7f7f7f7f;
  }
}

function slotOf(id: ContentId, row: number): number {
  const at = 3 * row;
  const bits = ((id[at] ?? 0) << 16) | ((id[at + 1] ?? 0) << 8) | (id[at + 2] ?? 0);
  return row * columns + (bits % columns);
}
