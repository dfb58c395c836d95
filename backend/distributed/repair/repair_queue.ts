import { Job } from '../../../base/job.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/clock.ts';
import type { GlobalState } from '../../global_state.ts';
import type { LeasedRun } from '../../lease.ts';
import { removeUnchanged, scanPages, type Row } from '../../state_rows.ts';
import { decodeLocator } from '../locator.ts';
import type { Membership } from '../ports.ts';
import { LimitedLog } from './limited_log.ts';
import { decodeRepairRow, repairPrefix } from './repair_rows.ts';
import type { Repairer } from './repairer.ts';

export interface RepairQueueOptions {
  readonly repairer: Pick<Repairer, 'repair' | 'spareShards'> & Partial<Pick<Repairer, 'room'>>;
  /** Returns the members. */
  readonly nodes?: Membership;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Number of objects (or parts of multipart objects) repaired in parallel (default 4). */
  readonly atOnce?: number;
}

/** One pass over the queue. */
export interface RepairPass extends LeasedRun {
  /**
   * Aborted when the state of a node changes, because other content may then be the most endangered. The pass ends at
   * once. Repairs that have begun go on; `settled` waits for them.
   */
  readonly outdated: AbortSignal;
}

/** Work done since the queue was opened. */
export interface RepairProgress {
  readonly repaired: number;
  /** Number of rows that the last pass left in the queue. */
  readonly waiting: number;
  readonly failed: number;
}

const rowsPerPage = 1000;
const passMs = 60_000;
/**
 * Maximum number of rows that a pass remembers for each number of spare shards, while it looks for more endangered
 * content.
 */
const maxRemembered = 2000;
/** Maximum number of running repairs, as a multiple of `atOnce`. All but `atOnce` are left from earlier passes. */
const maxPasses = 3;

/** Repairs the content in the repair queue, most endangered content first. */
export class RepairQueue {
  readonly job: Job;
  readonly #options: RepairQueueOptions;
  readonly #atOnce: number;
  readonly #log: LimitedLog;
  /** Running repairs by the key of their row. */
  readonly #running = new Map<string, Promise<void>>();
  #repaired = 0;
  #waiting = 0;
  #failed = 0;

  constructor(options: RepairQueueOptions) {
    this.job = new Job({
      name: 'repair',
      scope: 'store',
      unit: 'objects',
      pauseRisk: 'missing and damaged shards are not rebuilt',
      clock: options.clock,
    });
    this.#options = options;
    this.#atOnce = options.atOnce ?? 4;
    this.#log = new LimitedLog(options);
  }

  get progress(): RepairProgress {
    return { repaired: this.#repaired, waiting: this.#waiting, failed: this.#failed };
  }

  /**
   * Makes a pass over the queue. Resolves with false if it ran out of time or is outdated, so that the next pass starts
   * with the most endangered content.
   */
  async pass(pass: RepairPass): Promise<boolean> {
    const { room } = this.#options.repairer;
    await room?.refresh();
    const isPassOver = await this.#pass(pass);
    await room?.publish({ isPassOver });
    return isPassOver;
  }

  async #pass(pass: RepairPass): Promise<boolean> {
    this.#waiting = 0;
    const endMs = this.#options.clock.monotonicMs() + passMs;
    const isOver = (): boolean =>
      pass.outdated.aborted || this.job.isPaused || this.#options.clock.monotonicMs() >= endMs;
    const isDegraded = this.#options.nodes?.().some((node) => node.state() !== 'up') === true;
    if (isDegraded && (await this.#passByUrgency(pass, isOver))) return !isOver();
    return !isOver() && this.#passInOrder(pass, isOver);
  }

  /** Waits until no repair is running. */
  async settled(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running.values());
  }

  /**
   * Repairs in the order of the queue, which is sorted by the shards that were missing when the damage was noticed.
   * Resolves with false if the pass ended early.
   */
  async #passInOrder(pass: RepairPass, isOver: () => boolean): Promise<boolean> {
    this.#waiting = 0;
    for await (const { items, next } of this.#pages()) {
      const rows = items.filter((row) => this.#spareShards(row) !== undefined);
      this.#waiting += items.length - rows.length;
      await this.#repairAll(rows, pass);
      if (pass.signal.aborted || (next !== undefined && isOver())) return false;
    }
    return !pass.outdated.aborted;
  }

  /**
   * Repairs in the order of the shards that content can still lose now. A node that isn't up can make content at the end
   * of the queue the most endangered. So this reads the whole queue before it repairs anything that can lose a shard.
   * Resolves with false if there is more to repair than it remembers.
   */
  async #passByUrgency(pass: RepairPass, isOver: () => boolean): Promise<boolean> {
    const later = new Map<number, Row[]>();
    let isComplete = true;
    for await (const { items } of this.#pages()) {
      const urgent: Row[] = [];
      for (const row of items) {
        const spare = this.#spareShards(row);
        if (spare === undefined) this.#waiting += 1;
        else if (spare <= 0) urgent.push(row);
        else {
          const rows = later.get(spare) ?? [];
          later.set(spare, rows);
          if (rows.length < maxRemembered) rows.push(row);
          else isComplete = false;
        }
      }
      await this.#repairAll(urgent, pass);
      if (pass.signal.aborted || isOver()) return true;
    }
    for (const [, rows] of [...later].sort(([a], [b]) => a - b)) {
      await this.#repairAll(rows, pass);
      if (pass.signal.aborted || isOver()) return true;
    }
    return isComplete;
  }

  #pages(): ReturnType<typeof scanPages> {
    const { state } = this.#options;
    return scanPages(state, { table: 'state', prefix: repairPrefix, limit: rowsPerPage });
  }

  /** Returns how many shards the content can still lose. Undefined if a repair can't succeed now. */
  #spareShards({ value }: Row): number | undefined {
    try {
      return this.#options.repairer.spareShards(decodeRepairRow(value));
    } catch {
      // The attempt to repair it reports the damaged row.
      return 0;
    }
  }

  /** Repairs a few rows in parallel. Resolves when all are done, or as soon as the pass is outdated. */
  async #repairAll(rows: readonly Row[], pass: RepairPass): Promise<void> {
    const { signal, outdated, keep } = pass;
    const left = [...rows].reverse();
    const lanes = Array.from({ length: Math.min(this.#atOnce, rows.length) }, async () => {
      for (let row = left.pop(); row !== undefined; row = left.pop()) {
        while (this.#running.size >= maxPasses * this.#atOnce) await Promise.race(this.#running.values());
        if (signal.aborted || outdated.aborted || !(await keep())) return;
        await this.#repairOnce(row, signal);
      }
    });
    const done = Promise.all(lanes);
    const isOutdated = Promise.withResolvers<undefined>();
    const onAbort = (): void => isOutdated.resolve(undefined);
    outdated.addEventListener('abort', onAbort);
    if (outdated.aborted) onAbort();
    try {
      await Promise.race([done, isOutdated.promise]);
    } finally {
      outdated.removeEventListener('abort', onAbort);
    }
  }

  /** Repairs the content of one row, unless an earlier pass is still doing that. */
  async #repairOnce(row: Row, signal: AbortSignal): Promise<void> {
    const name = Buffer.from(row.key).toString('latin1');
    if (this.#running.has(name)) return;
    const repair = this.#repair(row, signal).finally(() => this.#running.delete(name));
    this.#running.set(name, repair);
    await repair;
  }

  async #repair(item: Row, signal: AbortSignal): Promise<void> {
    const { repairer, state } = this.#options;
    try {
      const row = decodeRepairRow(item.value);
      const { contentId } = decodeLocator(row.locator);
      const outcome = await repairer.repair(contentId, { suspected: row.missing, signal });
      if (outcome === 'waiting') {
        this.#waiting += 1;
        return;
      }
      if (outcome === 'whole') this.#repaired += 1;
      this.job.did(1);
      // If the row has changed, new damage was found, so keep it.
      await removeUnchanged(state, item);
    } catch (error) {
      if (signal.aborted) return;
      this.#failed += 1;
      this.job.failed(error);
      this.#waiting += 1;
      this.#log.warn(
        { err: error, row: Buffer.from(item.key.subarray(repairPrefix.length)).toString('hex') },
        'could not repair content; will retry',
      );
    }
  }
}
