import type { Job } from '../../../base/async/job.ts';
import type { Clock } from '../../../base/time/clock.ts';

export const mostAtOnce = 1000;
/** A batch has this many objects however large they are, because the mover works on several at once. */
const leastAtOnce = 4;
const batchBytes = 256 * 1024 ** 2;
/** Batches grow until they take this long, and shrink when they take twice as long. */
const batchMs = 2000;

/**
 * Sizes the batches that a job hands to the mover. The first are small, so that the first shards are safe at once and a
 * full node refuses few. They stay short in time, because the rebuilding of a lost node waits for the end of one.
 */
export class MoveBatches {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #most: number;
  readonly #job: Job | undefined;
  #atOnce = leastAtOnce;

  constructor(options: {
    readonly clock: Pick<Clock, 'monotonicMs'>;
    readonly atOnce?: number;
    readonly job?: Job;
  }) {
    this.#job = options.job;
    this.#clock = options.clock;
    this.#most = options.atOnce ?? mostAtOnce;
  }

  /** Removes the next batch from the front of the queue, and resolves with the result of `move` for it. */
  async next<Move extends { readonly bytes: number }, Result>(
    queue: Move[],
    move: (batch: Move[]) => Promise<Result>,
  ): Promise<Result> {
    const admitted = (size: number): number => this.#job?.atOnce(size) ?? size;
    const most = Math.min(this.#atOnce, admitted(this.#most));
    const [least, mostBytes] = [admitted(leastAtOnce), admitted(batchBytes)];
    let total = 0;
    const end = queue.findIndex(
      ({ bytes }, at) => ((total += bytes) > mostBytes && at >= least) || at === most,
    );
    const batch = queue.splice(0, end === -1 ? queue.length : end);
    const startMs = this.#clock.monotonicMs();
    const result = await move(batch);
    const tookMs = this.#clock.monotonicMs() - startMs;
    const fitting = Math.floor(batch.length * Math.min(batchMs / tookMs, 4));
    this.#atOnce = Math.max(fitting, tookMs > 2 * batchMs ? leastAtOnce : this.#atOnce);
    return result;
  }
}
