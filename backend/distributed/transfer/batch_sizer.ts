import type { Job } from '../../../base/async/job.ts';
import type { Clock } from '../../../base/time/clock.ts';

/** A batch has this many objects however large they are, so that large ones are worked on in parallel too. */
const leastAtOnce = 4;
/** A batch can meet several rests for clients. One that takes longer than these is slow by itself. */
const longestRestsMs = 6000;

/** The rebuilding of a lost node waits for the end of a batch of moves. */
export const moveLimits = { atOnce: 1000, batchBytes: 256 * 1024 ** 2, batchMs: 2000, growth: 4 };
/** Progress, a pause and more urgent work all wait for the end of a batch of repairs. */
export const repairLimits = { atOnce: 500, batchBytes: 64 * 1024 ** 2, batchMs: 1000, growth: 2 };

interface BatchSizerOptions {
  readonly atOnce: number;
  readonly batchBytes: number;
  /** Batches grow until they take this long, and shrink when they take twice as long. */
  readonly batchMs: number;
  /** Largest factor by which a batch exceeds the work that an earlier one has done. */
  readonly growth: number;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly job?: Job;
}

/** Sizes batches by their duration. The first are small, so that the first shards are safe at once and a full node refuses few. */
export class BatchSizer {
  readonly #options: BatchSizerOptions;
  #atOnce = leastAtOnce;
  #lastDone = 0;

  constructor(options: BatchSizerOptions) {
    this.#options = options;
  }

  /** Takes the next batch, resolves with the result of `work` for it, and records it as done. */
  async next<Item extends { readonly bytes: number }, Result>(
    queue: Item[],
    work: (batch: Item[]) => Promise<Result>,
  ): Promise<Result> {
    const { clock } = this.#options;
    const batch = this.take(queue);
    const startMs = clock.monotonicMs();
    const result = await work(batch);
    this.record({ count: batch.length, done: batch.length, ms: clock.monotonicMs() - startMs });
    return result;
  }

  /**
   * Removes the next batch from the front of the queue.
   * @param options.leastShare share of the limits up to which batches grow even if the job has to yield, and its rests make
   * them slow
   */
  take<Item extends { readonly bytes: number }>(queue: Item[], { leastShare = 0 } = {}): Item[] {
    const { job, atOnce, batchBytes, growth } = this.#options;
    const admitted = (size: number): number =>
      Math.max(job?.atOnce(size) ?? size, Math.ceil(size * leastShare));
    const untimed = Math.min(this.#lastDone * growth, atOnce * leastShare);
    const most = Math.min(Math.max(this.#atOnce, untimed), admitted(atOnce));
    const [least, mostBytes] = [admitted(leastAtOnce), admitted(batchBytes)];
    let total = 0;
    const end = queue.findIndex(
      ({ bytes }, at) => ((total += bytes) > mostBytes && at >= least) || at >= most,
    );
    return queue.splice(0, end === -1 ? queue.length : end);
  }

  /** Adapts the size to a batch that has ended. Only its objects that are `done` let batches grow. */
  record({ count, done, ms }: { readonly count: number; readonly done: number; readonly ms: number }): void {
    const { batchMs, growth } = this.#options;
    this.#lastDone = ms > longestRestsMs + batchMs ? 0 : done;
    const factor = Math.min(batchMs / ms, growth);
    if (ms > 2 * batchMs) this.#atOnce = Math.max(Math.floor(count * factor), leastAtOnce);
    else this.#atOnce = Math.max(Math.floor(done * factor), this.#atOnce);
  }
}
