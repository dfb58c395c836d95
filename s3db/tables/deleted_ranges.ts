import type { Batch } from '../database.ts';
import { encodeKey, type BytesLevel } from './level_tables.ts';

/** One of this many deletions is remembered. It is a prime, so that batches of a few rows each yield all kinds of rows. */
const deletionsPerSample = 61;
/** Two samples belong to one range if fewer rows than this are left between them. */
const probeRows = 32;
/** A range with fewer samples slows a scan by less than a millisecond. One with more is compacted in several steps. */
const rangeSamples = { least: 32, most: 1024 };
const maxSamples = 8192;
/** Pause after a round, as a multiple of its duration, and its limit. */
const pause = { factor: 10, longestMs: 5 * 60_000 };

type Level = Pick<BytesLevel, 'keys' | 'compact'>;

/**
 * Finds and compacts the ranges of keys in which most rows were deleted. Until LevelDB compacts such a range, each scan
 * steps over all its deleted rows. Deletions that are scattered among other rows slow no scan, and are left to LevelDB.
 */
export class DeletedRanges {
  readonly #nowMs: () => number;
  /** Level keys of deleted rows. */
  #samples: Uint8Array[] = [];
  #newSamples = 0;
  #deletions = 0;
  #nextMs = 0;

  constructor(nowMs = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** Number of deletions since the start. */
  get deletions(): number {
    return this.#deletions;
  }

  /** Counts the deletions of a batch. It does no harm if the batch was not applied. */
  note({ operations }: Batch): void {
    for (const { type, table, key } of operations) {
      if (type !== 'delete' || ++this.#deletions % deletionsPerSample !== 0) continue;
      // A copy doesn't keep the memory of the request.
      this.#samples.push(Uint8Array.from(encodeKey(table, key)));
      this.#newSamples++;
      if (this.#samples.length >= maxSamples) this.#samples = this.#samples.filter((_, at) => at % 2 === 0);
    }
  }

  /** Compacts the ranges if a round is due, for as long as `isWanted` says. Only one call may run at a time. */
  async compact(level: Level, isWanted: () => Promise<boolean>): Promise<void> {
    const startMs = this.#nowMs();
    if (this.#newSamples < rangeSamples.least || startMs < this.#nextMs || !(await isWanted())) return;
    const samples = this.#samples.splice(0).sort((a, b) => Buffer.compare(a, b));
    this.#newSamples = 0;
    try {
      for await (const range of rangesOf(level, samples)) {
        const [first, last] = [range[0], range.at(-1)];
        if (first === undefined || last === undefined || range.length === 1) continue;
        // A short range may grow, as that of a queue does.
        if (range.length < rangeSamples.least) this.#samples.push(...range);
        else if (await isWanted()) await level.compact(first, last);
        else return;
      }
    } finally {
      const endMs = this.#nowMs();
      this.#nextMs = endMs + Math.min(pause.factor * (endMs - startMs), pause.longestMs);
    }
  }
}

/** Splits sorted samples where many rows are left between two of them. Passes each deleted row about once. */
async function* rangesOf(level: Level, samples: readonly Uint8Array[]): AsyncGenerator<Uint8Array[]> {
  let range: Uint8Array[] = [];
  /** Key up to which few rows are left, counted from an earlier sample; undefined if that holds for all keys. */
  let reach: Uint8Array | undefined = new Uint8Array();
  const isReached = (key: Uint8Array): boolean => reach === undefined || Buffer.compare(key, reach) < 0;
  for (const sample of samples) {
    const previous = range.at(-1);
    if (previous !== undefined && !isReached(sample))
      reach = (await level.keys({ gte: previous, limit: probeRows }).all())[probeRows - 1];
    if (previous !== undefined && (!isReached(sample) || range.length >= rangeSamples.most)) {
      yield range;
      range = [];
    }
    range.push(sample);
  }
  yield range;
}
