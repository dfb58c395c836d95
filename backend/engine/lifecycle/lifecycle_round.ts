import type { RecordFields } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import type { Job } from '../../../base/async/job.ts';
import { passRate } from '../../../base/async/pass_pace.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { partitionCount } from '../../jobs/partitions.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import type { EngineContext } from '../context.ts';
import { findBucket } from '../read_bucket.ts';
import { mayWork } from '../engine_job.ts';
import { LifecyclePass, nextRange, type PassOptions } from './lifecycle_pass.ts';
import {
  digestOfRules,
  lifecycleProgress,
  placeOf,
  type PassPlace,
  type Progress,
} from './lifecycle_progress.ts';
import type { SharedTasks, Task } from '../shared_tasks.ts';

export const dayMs = 24 * 60 * 60 * 1000;
/** Number of pages that the leader does alone, before it shares the rest of the round. */
const pagesAlone = 4;
/** Size of a task. Small ones spread a small round, and large ones cost fewer writes. */
const pagesPerTask = { least: 2, most: 20 };
const maxScanRows = 10_000;

/** Bucket whose rules have to be executed, and where that begins. */
export interface DueBucket {
  readonly name: string;
  readonly id: Uint8Array;
  readonly progress: Progress & { readonly place: PassPlace; readonly expectedRows: number };
}

export type RoundOptions = Pick<PassOptions, 'debugDayMs' | 'rowsPerPage' | 'mover'> & { readonly job: Job };

/** A due bucket as the round has advanced it. */
interface Begun extends Omit<DueBucket, 'progress'> {
  progress: DueBucket['progress'];
  /** Whether something has failed, so that the bucket needs another pass. */
  mustRepeat: boolean;
}

/**
 * The leader's passes over all due buckets. It begins alone. If there is much to read, it cuts the rest into ranges of
 * keys, which all gateways share. A bucket's progress is the end of the last range before which all have ended.
 */
export class LifecycleRound {
  readonly #context: EngineContext;
  readonly #options: RoundOptions;
  readonly #buckets: Begun[];
  #expectedRows = 0;
  /** Rows of the passes that are done, also before a restart. */
  #doneRows = 0;

  constructor(context: EngineContext, options: RoundOptions & { readonly due: readonly DueBucket[] }) {
    this.#context = context;
    this.#options = options;
    this.#buckets = options.due.map((bucket) => ({ ...bucket, mustRepeat: false }));
    for (const { progress } of options.due) {
      this.#expectedRows += Math.max(progress.expectedRows, progress.rows);
      this.#doneRows += progress.rows;
    }
  }

  /** Resolves with false if it was interrupted. */
  async run(run: LeasedRun, shared: SharedTasks): Promise<boolean> {
    const { job, rowsPerPage } = this.#options;
    const aloneUntil = this.#doneRows + pagesAlone * rowsPerPage;
    this.#report();
    for (const [at, begun] of this.#buckets.entries()) {
      const isEnded = await this.#passAlone(begun, {
        ...run,
        keep: async () => this.#doneRows < aloneUntil && run.keep(),
      });
      if (!(await mayWork(run))) return false;
      if (isEnded) continue;
      if (!(await shared.lead(run, this.#tasks(this.#buckets.slice(at))))) return false;
      break;
    }
    job.reached(undefined);
    return true;
  }

  /** Resolves with false if it was stopped before the bucket's end. */
  async #passAlone(begun: Begun, run: LeasedRun): Promise<boolean> {
    const bucket = await ruledBucket(this.#context, { ...begun, rules: begun.progress.rules });
    if (bucket === undefined) return true;
    const pass = new LifecyclePass(this.#context, {
      ...this.#options,
      bucket,
      ...run,
      from: begun.progress.place,
      rowsPerSecond: this.#rowsPerSecond(),
      reached: async (place, rows) => {
        await this.#advance(begun, { place, rows });
        return mayWork(run);
      },
    });
    const { isStopped, mustRepeat } = await pass.run();
    begun.mustRepeat ||= mustRepeat;
    if (!isStopped) await this.#advance(begun, { place: undefined, rows: 0 });
    return !isStopped;
  }

  async *#tasks(buckets: readonly Begun[]): AsyncGenerator<Task> {
    const { rowsPerPage } = this.#options;
    for (const begun of buckets) {
      const { rules, roundMs } = begun.progress;
      const which = { name: begun.name, id: begun.id, rules };
      for (let from: PassPlace | undefined = begun.progress.place; from !== undefined;) {
        const bucket = await ruledBucket(this.#context, which);
        // The next round begins again with the new rules.
        if (bucket === undefined) break;
        const pages = Math.floor(this.#expectedRows / partitionCount / rowsPerPage);
        const limit = Math.min(Math.max(pages, pagesPerTask.least), pagesPerTask.most) * rowsPerPage;
        const { until, rows } = await nextRange(this.#context, {
          bucket,
          from,
          limit: Math.min(limit, maxScanRows),
        });
        const place: PassPlace | undefined = until && { table: 'versions', after: until };
        yield {
          order: { ...which, ...from, ...given({ until }), roundMs, rowsPerSecond: this.#rowsPerSecond() },
          ended: (hasSucceeded) => {
            begun.mustRepeat ||= !hasSucceeded;
            return this.#advance(begun, { place, rows });
          },
        };
        from = place;
      }
    }
  }

  /** Stores that the pass has read more rows, up to `place` or to its end. */
  async #advance(
    begun: Begun,
    step: { readonly place: PassPlace | undefined; readonly rows: number },
  ): Promise<void> {
    const before = begun.progress;
    const rows = before.rows + step.rows;
    const expectedRows = step.place === undefined ? rows : Math.max(before.expectedRows, rows);
    this.#doneRows += step.rows;
    this.#expectedRows += expectedRows - Math.max(before.expectedRows, before.rows);
    begun.progress = { ...before, rows, expectedRows, place: step.place ?? before.place };
    // After a failure, a gateway that takes over must not continue behind it.
    const again = begun.mustRepeat ? { place: { table: 'versions' } as const, rows: 0 } : {};
    const progress = { ...begun.progress, place: step.place, ...again };
    await lifecycleProgress.at(begun.id).write(this.#context.state, progress);
    this.#report();
  }

  #report(): void {
    // A pass that outgrows its estimate has no known share.
    if (this.#doneRows < this.#expectedRows) this.#options.job.reached(this.#doneRows / this.#expectedRows);
  }

  #rowsPerSecond(): number {
    return Math.ceil(passRate(this.#expectedRows, { intervalMs: dayMs, floorPerSecond: 1 }));
  }
}

/** Does a task of a `LifecycleRound`, on any gateway. */
export async function doLifecycleTask(
  context: EngineContext,
  task: RoundOptions & { readonly order: RecordFields; readonly run: LeasedRun },
): Promise<boolean | 'stopped'> {
  const { order, run } = task;
  const bucket = await ruledBucket(context, {
    name: order.text('name'),
    id: order.bytes('id'),
    rules: order.bytes('rules'),
  });
  if (bucket === undefined) return false;
  const { isStopped, mustRepeat } = await new LifecyclePass(context, {
    ...task,
    bucket,
    ...run,
    from: placeOf(order),
    until: order.optionalBytes('until'),
    rowsPerSecond: order.integer('rowsPerSecond'),
    reached: () => mayWork(run),
  }).run();
  return isStopped ? 'stopped' : !mustRepeat;
}

/** Returns the bucket, unless it was deleted or has other rules now. */
async function ruledBucket(
  context: EngineContext,
  wanted: { readonly name: string; readonly id: Uint8Array; readonly rules: Uint8Array },
): Promise<LoadedBucket | undefined> {
  const bucket = (await findBucket(context, wanted.name))?.row;
  if (bucket === undefined || !bytesEqual(bucket.id, wanted.id)) return undefined;
  return bytesEqual(digestOfRules(bucket), wanted.rules) ? bucket : undefined;
}
