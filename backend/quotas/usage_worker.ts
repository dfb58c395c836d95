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
  type Counted,
  type Usage,
} from '../state/usage_rows.ts';
import { stateKey } from '../state/keys.ts';
import { recountUploads } from './upload_sizes.ts';

const rowsPerPage = 2000;
/** The batch also has the total and the gate. */
const deltasPerBatch = maxRowLocks - 2;
/** A recount of uploads reads all their parts. Its pause grows by a multiple of the time that this took. */
const recount = { turnMs: 250, leastPauseMs: 60_000, pausePerWork: 100 };

interface UsageWorkerOptions extends EnginePorts, Pick<LeaseOptions, 'isAlone'> {
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Time between two passes in milliseconds. */
  readonly intervalMs?: number;
  readonly leaseMs?: number;
  /** Shortest time between two recounts of unfinished uploads. */
  readonly recountPauseMs?: number;
}

/**
 * Adds the rows of individual changes to the totals of their buckets, and recounts unfinished uploads. Only one gateway
 * does this at a time.
 */
export class UsageWorker implements EngineWorker {
  readonly job = new Job({
    name: 'usage',
    scope: 'store',
    unit: 'changes',
    neverPauses: 'each check of a quota reads all changes that wait for it',
  });
  readonly #options: UsageWorkerOptions;
  readonly #loop: LeasedLoop;
  /** The recount of uploads that is under way, and the monotonic time at which the next one is due. */
  #recount: { readonly steps: AsyncGenerator<void>; workedMs: number } | undefined;
  #recountMs = -Infinity;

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
      await this.#foldAll(
        page.items.filter(({ key }) => kindOfUsage(key) === 'delta'),
        'versions',
      );
      await this.#foldAll(
        page.items.filter(({ key }) => kindOfUsage(key) === 'parts delta'),
        'parts',
      );
    }
    await this.#continueRecount(run);
  }

  async #foldAll(deltas: readonly Row[], counted: Counted): Promise<void> {
    for (const [id, rows] of Map.groupBy(deltas, ({ key }) =>
      Buffer.from(bucketIdOfUsage(key)).toString('hex'),
    ))
      for (let at = 0; at < rows.length; at += deltasPerBatch)
        await this.#fold({ bucketId: Buffer.from(id, 'hex'), counted }, rows.slice(at, at + deltasPerBatch));
  }

  /** Recounts some uploads, if that is due. It takes only a part of each pass, so that the changes don't pile up. */
  async #continueRecount(run: LeasedRun): Promise<void> {
    const startMs = performance.now();
    if (this.#recount === undefined && startMs < this.#recountMs) return;
    const running = this.#recount ?? { steps: recountUploads(this.#options), workedMs: 0 };
    // If a step fails, the next recount begins after the shortest pause.
    this.#recount = undefined;
    const { recountPauseMs = recount.leastPauseMs } = this.#options;
    this.#recountMs = startMs + recountPauseMs;
    let isDone = false;
    while (!isDone && !run.signal.aborted && performance.now() - startMs < recount.turnMs)
      isDone = (await running.steps.next()).done === true;
    running.workedMs += performance.now() - startMs;
    if (isDone) this.#recountMs += recount.pausePerWork * running.workedMs;
    else this.#recount = running;
  }

  /**
   * Adds rows to a bucket's total. A total of zero is deleted together with the gate, so nothing remains of deleted
   * buckets.
   */
  async #fold(
    { bucketId, counted }: { readonly bucketId: Uint8Array; readonly counted: Counted },
    rows: readonly Row[],
  ): Promise<void> {
    const { state } = this.#options;
    const key = totalKey(bucketId, counted);
    const before = await state.get('state', key);
    const [first] = rows;
    if (first === undefined) return;
    const none: Usage = { bucket: decodeUsage(first.value).bucket, bytes: 0, versions: 0 };
    const total = rows
      .map((row) => decodeUsage(row.value))
      .reduce(sumOf, before === undefined ? none : decodeUsage(before));
    const empty = total.bytes === 0 && total.versions === 0;
    const dropsGate = empty && (counted === 'versions' || !(await state.exists('state', totalKey(bucketId))));
    const isFolded = await tryBatch(state, {
      conditions: [
        essential,
        unchanged(key, before),
        // If another lease holder has already added a row, it must not count twice.
        ...rows.map((row) => ({ table: 'state', key: row.key, exists: true })),
      ],
      operations: [
        empty ? deleteRow(key) : putRow(key, encodeUsage(total)),
        ...(dropsGate ? [deleteRow(gateKey(bucketId))] : []),
        ...rows.map((row) => deleteRow(row.key)),
      ],
    });
    // Otherwise the rows have changed. The next pass reads them again.
    if (isFolded) this.job.did(rows.length);
  }
}
