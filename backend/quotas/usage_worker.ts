import { Job } from '../../base/async/job.ts';
import { essential, maxRowLocks } from '../../s3db/database.ts';
import type { EnginePorts, EngineWorker } from '../engine/engine.ts';
import type { LeasedRun, LeaseOptions } from '../jobs/lease.ts';
import { LeasedLoop } from '../jobs/leased_loop.ts';
import { deleteRow, putRow, scanPages, tryBatch, unchanged, type Row } from '../state/state_rows.ts';
import {
  bucketIdOfUsage,
  decodeUsage,
  encodeUsage,
  gateKey,
  kindOfUsage,
  sumOf,
  totalKey,
  usagePrefix,
  type Usage,
} from '../state/usage_rows.ts';
import { stateKey } from '../state/keys.ts';

const rowsPerPage = 2000;
/** The batch also has the total and the gate. */
const deltasPerBatch = maxRowLocks - 2;

interface UsageWorkerOptions extends EnginePorts, Pick<LeaseOptions, 'isAlone'> {
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Time between two passes in milliseconds. */
  readonly intervalMs?: number;
  readonly leaseMs?: number;
}

/** Adds the rows of individual changes to the totals of their buckets. Only one gateway does this at a time. */
export class UsageWorker implements EngineWorker {
  readonly job = new Job({
    name: 'usage',
    scope: 'store',
    unit: 'changes',
    neverPauses: 'each check of a quota reads all changes that wait for it',
  });
  readonly #options: UsageWorkerOptions;
  readonly #loop: LeasedLoop;

  constructor(options: UsageWorkerOptions) {
    const { intervalMs = 1000, leaseMs = 15_000 } = options;
    this.#options = options;
    this.#loop = new LeasedLoop({
      name: 'the usage worker',
      jobs: [this.job],
      turn: (run) => this.job.round(() => this.#pass(run)),
      pauseMs: intervalMs,
      heldElsewhereMs: Math.max(intervalMs, leaseMs / 3),
      failure: 'updating the usage totals of buckets failed; will retry',
      state: options.state,
      key: stateKey('engine:usage:lease'),
      leaseMs,
      holder: options.holder,
      isAlone: options.isAlone,
      logger: options.logger,
      randomBytes: (count) => options.randomBytes(count),
    });
  }

  start(): void {
    this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  async #pass(run: LeasedRun): Promise<void> {
    for await (const page of scanPages(this.#options.state, {
      table: 'state',
      prefix: usagePrefix(),
      limit: rowsPerPage,
    })) {
      if (run.signal.aborted || !(await run.keep())) return;
      const deltas = new Map<string, Row[]>();
      for (const row of page.items) {
        if (kindOfUsage(row.key) !== 'delta') continue;
        const id = Buffer.from(bucketIdOfUsage(row.key)).toString('hex');
        const rows = deltas.get(id);
        if (rows === undefined) deltas.set(id, [row]);
        else rows.push(row);
      }
      for (const [id, rows] of deltas)
        for (let at = 0; at < rows.length; at += deltasPerBatch)
          await this.#fold(Buffer.from(id, 'hex'), rows.slice(at, at + deltasPerBatch));
    }
  }

  /**
   * Adds rows to a bucket's total. A total of zero is deleted together with the gate, so nothing remains of deleted
   * buckets.
   */
  async #fold(bucketId: Uint8Array, rows: readonly Row[]): Promise<void> {
    const { state } = this.#options;
    const key = totalKey(bucketId);
    const before = await state.get('state', key);
    const [first] = rows;
    if (first === undefined) return;
    const none: Usage = { bucket: decodeUsage(first.value).bucket, bytes: 0, versions: 0 };
    const total = rows
      .map((row) => decodeUsage(row.value))
      .reduce(sumOf, before === undefined ? none : decodeUsage(before));
    const empty = total.bytes === 0 && total.versions === 0;
    const isFolded = await tryBatch(state, {
      conditions: [
        essential,
        unchanged(key, before),
        // If another lease holder has already added a row, it must not count twice.
        ...rows.map((row) => ({ table: 'state', key: row.key, exists: true })),
      ],
      operations: [
        ...(empty ? [deleteRow(key), deleteRow(gateKey(bucketId))] : [putRow(key, encodeUsage(total))]),
        ...rows.map((row) => deleteRow(row.key)),
      ],
    });
    // Otherwise the rows have changed. The next pass reads them again.
    if (isFolded) this.job.did(rows.length);
  }
}
