import type { LeasedRun } from '../../lease.ts';
import { LeasedLoop } from '../../leased_loop.ts';
import { scanPages, type Row } from '../../state_rows.ts';
import { decodeLocator } from '../locator.ts';
import type { RepairPorts } from './repair_ports.ts';
import { decodeRepairRow, repairPrefix } from './repair_rows.ts';

interface RepairCleanupOptions extends Pick<RepairPorts, 'contents' | 'state' | 'clock' | 'logger'> {
  readonly randomBytes: (count: number) => Uint8Array;
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Minimum pause between two runs in milliseconds (default 5 s). */
  readonly pauseMs?: number;
}

const rowsPerPage = 500;
/** Number of rows that a run checks. They are at the front of the queue, so they are the most urgent ones. */
const maxRows = 10_000;
/** A pause is this many times as long as the run before it, so that a long queue costs at most 1% of a core. */
const pausePerRun = 100;
const leaseKey = Buffer.from('repair-cleanup-lease');

/**
 * Removes repairs of deleted content from the repair queue. Otherwise, they would count as objects with missing shards
 * until the repair worker reaches them, or as long as their node is down. One process of the cluster does this at a
 * time.
 */
export class RepairCleanup {
  readonly #options: RepairCleanupOptions;
  readonly #loop: LeasedLoop;

  private constructor(options: RepairCleanupOptions) {
    this.#options = options;
    const { pauseMs = 5000 } = options;
    this.#loop = new LeasedLoop({
      ...options,
      name: 'the cleanup of the repair queue',
      key: leaseKey,
      leaseMs: 30_000,
      takesLeaseItself: true,
      pauseMs: (runMs) => Math.max(pauseMs, pausePerRun * runMs),
      failure: 'could not remove repairs of deleted content from the repair queue; will retry',
      turn: (run) => this.#clean(run),
    });
  }

  /** Starts the cleanup. */
  static open(options: RepairCleanupOptions): RepairCleanup {
    const cleanup = new RepairCleanup(options);
    cleanup.#loop.start();
    return cleanup;
  }

  /** Stops after the current page and releases the lease. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  async #clean({ signal, keep }: LeasedRun): Promise<void> {
    const { state } = this.#options;
    let rows = 0;
    for await (const { items } of scanPages(state, {
      table: 'state',
      prefix: repairPrefix,
      limit: rowsPerPage,
    })) {
      // While the queue is empty, nobody needs the lease.
      if (items.length === 0 || signal.aborted || !(await keep())) return;
      const isDeleted = await Promise.all(items.map((row) => this.#isOfDeleted(row)));
      const deleted = items.filter((_, i) => isDeleted[i]);
      // No condition is needed: content IDs are never used again, so deleted content never needs a repair.
      if (deleted.length > 0) {
        await state.batch({
          conditions: [],
          operations: deleted.map(({ key }) => ({ type: 'delete', table: 'state', key })),
        });
      }
      rows += items.length;
      if (rows >= maxRows) return;
    }
  }

  /**
   * Returns whether the content of a repair row was deleted. A row is never written before the row of its content, so
   * content that isn't found was deleted.
   */
  async #isOfDeleted({ value }: Row): Promise<boolean> {
    const { contentId } = decodeLocator(decodeRepairRow(value).locator);
    return (await this.#options.contents.find(contentId)) === undefined;
  }
}
