import { Job } from '../../../base/async/job.ts';
import { essential } from '../../../s3db/database.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../../jobs/leased_loop.ts';
import { removeAll, scanPages, type Row } from '../../state/state_rows.ts';
import { decodeLocator } from '../locator.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { queuePrefixes, repairRows } from '../transfer/repair_rows.ts';
import { stateKey } from '../../state/keys.ts';

interface RepairCleanupOptions extends Pick<RepairPorts, 'contents' | 'state' | 'clock' | 'logger'> {
  readonly randomBytes: (count: number) => Uint8Array;
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Minimum pause between two runs in milliseconds (default 5 s). */
  readonly pauseMs?: number;
  readonly onJob?: ((job: Job) => void) | undefined;
}

const rowsPerPage = 500;
/** Number of rows that a run checks in each part of the queue. They are at the front of the queue, so they are the most urgent ones. */
const maxRows = 10_000;
/** The pause after a run that removed little is this many times as long as its work, so that a long queue costs 1% of a core. */
const pausePerRun = 100;

/**
 * Removes repairs of deleted content from the repair queue. Otherwise, they would count as objects with missing shards
 * until the repair worker reaches them, or as long as their node is down. It also updates the rows of content that
 * was moved, which would wait for a node that no longer has the shard. One process of the cluster does this at a time.
 */
export class RepairCleanup {
  readonly job = new Job({ name: 'repair-cleanup', scope: 'store', unit: 'rows' });
  readonly #options: RepairCleanupOptions;
  readonly #loop: LeasedLoop;
  /** What the last run did. */
  #run = { rows: 0, removed: 0, restedMs: 0 };

  private constructor(options: RepairCleanupOptions) {
    this.#options = options;
    const { pauseMs = 5000 } = options;
    this.#loop = new LeasedLoop({
      ...options,
      name: 'the cleanup of the repair queue',
      key: stateKey('repair-cleanup-lease'),
      leaseMs: 30_000,
      takesLeaseItself: true,
      pauseMs: (runMs) => {
        const { rows, removed, restedMs } = this.#run;
        return removed > rows / 10 ? pauseMs : Math.max(pauseMs, pausePerRun * (runMs - restedMs));
      },
      failure: 'could not remove repairs of deleted content from the repair queue; will retry',
      jobs: [this.job],
      turn: (leased) =>
        leasedRound(this.job, leased, async (run) => {
          this.#run = { rows: 0, removed: 0, restedMs: 0 };
          for (const prefix of queuePrefixes) await this.#clean(prefix, run);
        }),
    });
  }

  /** Starts the cleanup. */
  static open(options: RepairCleanupOptions): RepairCleanup {
    const cleanup = new RepairCleanup(options);
    options.onJob?.(cleanup.job);
    cleanup.#loop.start();
    return cleanup;
  }

  /** Stops after the current page and releases the lease. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  async #clean(prefix: Uint8Array, { signal, keep }: LeasedRun): Promise<void> {
    const { state, clock } = this.#options;
    const limit = this.job.atOnce(rowsPerPage);
    let rows = 0;
    for await (const { items } of scanPages(state, { table: 'state', prefix, limit })) {
      const askedMs = clock.monotonicMs();
      // While the queue is empty, nobody needs the lease.
      if (items.length === 0 || signal.aborted || !(await keep())) return;
      this.#run.restedMs += clock.monotonicMs() - askedMs;
      const isDeleted = await Promise.all(items.map((row) => this.#update(row)));
      const deleted = items.filter((_, i) => isDeleted[i]);
      // No condition is needed: content IDs are never used again, so deleted content never needs a repair.
      this.#run.removed += deleted.length;
      await removeAll(state, deleted);
      rows += items.length;
      this.#run.rows += items.length;
      this.job.did(items.length);
      if (rows >= maxRows) return;
    }
  }

  /**
   * Puts the current locator into a row. Resolves with true instead if the content was deleted. A row is never written
   * before the row of its content, so content that isn't found was deleted.
   */
  async #update({ key, value }: Row): Promise<boolean> {
    const { contents, state } = this.#options;
    const row = repairRows.decode(value);
    const locator = await contents.find(decodeLocator(row.locator).contentId);
    if (locator === undefined) return true;
    if (Buffer.compare(locator, row.locator) === 0) return false;
    // If the row was removed or written again meanwhile, it stays so.
    const change = { from: { bytes: value }, to: { ...row, locator }, conditions: [essential] };
    await repairRows.withKey(key).replace(state, change);
    return false;
  }
}
