import { byteString } from '../../../base/bytes/byte_string.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { Job } from '../../../base/async/job.ts';
import type { Logger } from '../../../base/logger.ts';
import { maxBatchBytes } from '../../../shards/shard_storage.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { removeAllUnchanged, type Row } from '../../state/state_rows.ts';
import { decodeLocator } from '../locator.ts';
import { BatchSizer, repairLimits } from '../transfer/batch_sizer.ts';
import { LimitedLog } from '../transfer/limited_log.ts';
import { levelOf, repairPrefix, repairRows } from '../transfer/repair_rows.ts';
import type { Repairer, RepairRequest } from './repairer.ts';

export interface RepairBatchesOptions {
  readonly repairer: Pick<Repairer, 'repairMany' | 'spareShards'> & Partial<Pick<Repairer, 'room'>>;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Maximum number of objects (or parts of multipart objects) in one batch of repairs (default 500). */
  readonly atOnce?: number;
}

/** Row of the queue whose repair can succeed now. */
export interface DueRepair extends RepairRequest {
  readonly row: Row;
  /** Number of further shards that the content can lose now. */
  readonly spare: number;
  readonly bytes: number;
}

/** Work of one process on the queue, from one decision about what is most urgent to the next. */
export interface Shift {
  readonly signal: AbortSignal;
  /** Ends the wait for a batch, which itself goes on. */
  readonly outdated: AbortSignal;
  /** Resolves with whether the next step may begin. */
  readonly goesOn: () => Promise<boolean>;
  /** Called with time that was spent on repairs which succeeded. */
  readonly onUsefulMs?: (ms: number) => void;
  /**
   * Whether the repairs lie in this order on hard disks. A batch of large contents then runs beside the next one: otherwise
   * the disks would rest at the end of each batch, and its few contents would load them unevenly. Default false.
   */
  readonly isInLogOrder?: boolean;
}

/** Maximum number of running batches. Unless two overlap, all but one are left from outdated passes. */
const maxRunning = 3;
/**
 * Share of a full batch that clients can't take away on hard disks. A smaller batch needs the same seeks and syncs, so it
 * would delay them almost as much, and a rebuild would take months.
 */
const leastShareInLogOrder = 1 / 4;
/** Mean size from which the contents of a batch are mostly streamed, so that a second batch needs little memory. */
const streamedBytes = maxBatchBytes / 2;

/** Hands rows of the repair queue to the repairer in batches, and removes those that are done. */
export class RepairBatches {
  readonly #options: RepairBatchesOptions;
  readonly #job: Job;
  readonly #log: LimitedLog;
  /** Running batches, with the keys of their rows. */
  readonly #running = new Map<Promise<number>, ReadonlySet<string>>();
  readonly #sizer: BatchSizer;
  #repaired = 0;
  #failed = 0;

  constructor(job: Job, options: RepairBatchesOptions) {
    this.#job = job;
    this.#options = options;
    this.#sizer = new BatchSizer({ ...repairLimits, ...options, job });
    this.#log = new LimitedLog(options);
  }

  get counts(): { readonly repaired: number; readonly failed: number } {
    return { repaired: this.#repaired, failed: this.#failed };
  }

  /** Returns the repairs of those rows that don't wait for a node or for room. A damaged row is reported and left out. */
  dueOf(rows: readonly Row[]): DueRepair[] {
    return rows.flatMap((row) => {
      try {
        const repair = repairRows.decode(row.value);
        const spare = this.#options.repairer.spareShards(repair);
        if (spare === undefined) return [];
        const { contentId, sizeBytes } = decodeLocator(repair.locator);
        const within = Math.min(Math.max(spare, 0), levelOf(row.key));
        return [{ row, contentId, bytes: sizeBytes, suspected: repair.missing, spare: within }];
      } catch (error) {
        this.#report(row, error);
        return [];
      }
    });
  }

  /**
   * Does the repairs in their order, except those that an earlier shift is still doing.
   * @returns the number of rows that stay in the queue, or undefined if the shift ended first
   */
  async repair(repairs: readonly DueRepair[], shift: Shift): Promise<number | undefined> {
    const running = [...this.#running.values()];
    const left = repairs.filter(({ row }) => !running.some((names) => names.has(byteString(row.key))));
    const isInLogOrder = shift.isInLogOrder === true;
    let waiting = 0;
    const begun: Promise<number>[] = [];
    while (left.length > 0) {
      while (this.#running.size >= maxRunning) await Promise.race(this.#running.keys());
      if (!(await shift.goesOn())) {
        await unlessAborted(Promise.all(begun), shift.outdated);
        return undefined;
      }
      const batch = this.#sizer.take(left, { leastShare: isInLogOrder ? leastShareInLogOrder : 0 });
      const work = this.#repairBatch(batch, shift).finally(() => this.#running.delete(work));
      this.#running.set(work, new Set(batch.map(({ row }) => byteString(row.key))));
      begun.push(work);
      const staysOpen = isInLogOrder && left.length > 0 && this.#mayOverlap(batch);
      for (const awaited of begun.splice(0, begun.length - Number(staysOpen))) {
        const stayed = await unlessAborted(awaited, shift.outdated);
        if (stayed === undefined || shift.signal.aborted) return undefined;
        waiting += stayed;
      }
    }
    return waiting;
  }

  /** Waits until no batch is running. */
  async settled(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running.keys());
  }

  #mayOverlap(batch: readonly DueRepair[]): boolean {
    const totalBytes = batch.reduce((sum, { bytes }) => sum + bytes, 0);
    // The job takes smaller steps while clients need the machine.
    return totalBytes >= batch.length * streamedBytes && this.#job.atOnce(2) === 2;
  }

  /** Resolves with the number of rows that stay in the queue. Never rejects. */
  async #repairBatch(batch: readonly DueRepair[], { signal, onUsefulMs }: Shift): Promise<number> {
    const { repairer, clock, logger } = this.#options;
    const startMs = clock.monotonicMs();
    const results = await repairer.repairMany(batch, { signal });
    const done = batch.flatMap(({ row }, i) => {
      const result = results[i];
      if (result?.status === 'rejected' && !signal.aborted) this.#report(row, result.reason);
      if (result?.status !== 'fulfilled' || result.value === 'waiting') return [];
      if (result.value === 'whole') this.#repaired += 1;
      return [row];
    });
    this.#job.did(done.length);
    try {
      // A row that has changed stays, because new damage was found then.
      await removeAllUnchanged(this.#options.state, done);
    } catch (error) {
      this.#job.failed(error);
      logger.warn({ err: error }, 'could not remove finished repairs from the queue; will retry');
      return batch.length;
    }
    const ms = clock.monotonicMs() - startMs;
    onUsefulMs?.((ms * done.length) / batch.length);
    this.#sizer.record({ count: batch.length, done: done.length, ms });
    return batch.length - done.length;
  }

  #report({ key }: Row, error: unknown): void {
    this.#failed += 1;
    this.#job.failed(error);
    this.#log.warn(
      { err: error, row: Buffer.from(key.subarray(repairPrefix.length)).toString('hex') },
      'could not repair content; will retry',
    );
  }
}

/** Resolves like the promise, or with undefined as soon as the signal aborts. */
async function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  const aborted = Promise.withResolvers<undefined>();
  const onAbort = (): void => aborted.resolve(undefined);
  signal.addEventListener('abort', onAbort);
  if (signal.aborted) onAbort();
  try {
    return await Promise.race([promise, aborted.promise]);
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}
