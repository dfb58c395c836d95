import { decodeRecord, encodeRecord, type RecordFields } from '../../base/bytes/cbor_record.ts';
import { essential } from '../../s3db/database.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import type { LeasedRun } from '../jobs/lease.ts';
import { partitionCount, PartitionLeases } from '../jobs/partitions.ts';
import { stateKey } from '../state/keys.ts';
import { deleteRow, putRow, tryBatch, unchanged } from '../state/state_rows.ts';
import type { EngineContext } from './context.ts';
import { engineHolder, mayWork, rest } from './engine_job.ts';

const VERSION = 1;
/** Pause while all open tasks are held by others. */
const pollMs = 500;

/** A part of a job that any gateway can do. */
export interface Task {
  /** Everything that the gateway must know, as fields of a record. */
  readonly order: Readonly<Record<string, unknown>>;
  /** Called on the leader when this task and all before it have ended, with whether this one has succeeded. */
  readonly ended: (hasSucceeded: boolean) => Promise<void> | void;
}

interface SharedTasksOptions {
  /** Name of the job, which is part of the rows' keys. */
  readonly job: string;
  readonly leaseMs: number;
  readonly askForHelp: (wantsHelp: boolean) => void;
  /** Whether this gateway can do a task for the leader. Default: it can do all. */
  readonly canHelp?: (order: RecordFields) => boolean;
  /**
   * Does a task. That must do no harm twice, also at the same time.
   * @returns whether it has succeeded; `stopped` if it was interrupted, and must be done again
   */
  readonly work: (order: RecordFields, run: LeasedRun) => Promise<boolean | 'stopped'>;
}

interface TaskRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Random ID of the call of `lead` that wrote the row. */
  readonly passId: Uint8Array;
  /** Position among the tasks of that call. */
  readonly number: number;
  /** Undefined until the task has ended, when the row gets it in place of its order. */
  readonly hasSucceeded: boolean | undefined;
  readonly order: RecordFields | undefined;
}

/**
 * Shares a large pass among all gateways. The holder of the job's lease writes a row for each of the next 64 tasks. Each
 * gateway, the leader too, takes the lease of the first free one, does it and writes the result into its row. The leader
 * alone records the progress. So the rows count only for the pass that wrote them, and the next one replaces what is left.
 */
export class SharedTasks {
  readonly #context: EngineContext;
  readonly #options: SharedTasksOptions;
  readonly #leases: PartitionLeases;

  constructor(context: EngineContext, options: SharedTasksOptions) {
    this.#context = context;
    this.#options = options;
    const { job, leaseMs } = options;
    this.#leases = new PartitionLeases({ ...engineHolder(context), job, leaseMs, logger: context.logger });
  }

  /**
   * Has the tasks done. It takes the next ones from `tasks` only as earlier ones end.
   * @returns false if it was stopped, or another gateway leads now
   */
  async lead(run: LeasedRun, tasks: AsyncIterator<Task> | Iterator<Task>): Promise<boolean> {
    try {
      if (!(await this.#lead(run, tasks))) return false;
    } finally {
      this.#options.askForHelp(false);
    }
    return mayWork(run);
  }

  /** Does tasks for as long as the leader wants help. */
  async help(run: LeasedRun): Promise<boolean> {
    const { canHelp = () => true } = this.#options;
    while (await mayWork(run)) {
      const rows = (await this.#rows()).filter(({ order }) => order !== undefined && canHelp(order));
      await this.#doOne(run, rows);
    }
    return false;
  }

  async #lead(run: LeasedRun, tasks: AsyncIterator<Task> | Iterator<Task>): Promise<boolean> {
    const { state, randomBytes } = this.#context;
    const passId = randomBytes(16);
    const open: Task[] = [];
    let first = 0;
    const operations = (await this.#scan()).map(({ key }) => deleteRow(key));
    for (;;) {
      while (open.length < partitionCount) {
        if (!(await mayWork(run))) return false;
        const next = await tasks.next();
        if (next.done === true) break;
        const number = first + open.length;
        const value = encodeRecord(VERSION, { passId, number, order: next.value.order });
        operations.push(putRow(this.#keyOf(number), value));
        open.push(next.value);
      }
      if (operations.length > 0)
        await state.batch({ conditions: [essential], operations: operations.splice(0) });
      if (open.length === 0) return true;
      // Only now, when the rows of earlier passes are gone.
      this.#options.askForHelp(true);
      if (!(await mayWork(run))) return false;
      const rows = (await this.#rows()).filter((row) => bytesEqual(row.passId, passId));
      if (rows.length < open.length) return false;
      if (rows[0]?.hasSucceeded === undefined) await this.#doOne(run, rows);
      for (const { key, hasSucceeded } of rows) {
        if (hasSucceeded === undefined) break;
        await open.shift()?.ended(hasSucceeded);
        operations.push(deleteRow(key));
        first += 1;
      }
    }
  }

  /** Does the first task that is free, or else pauses. */
  async #doOne(run: LeasedRun, rows: readonly TaskRow[]): Promise<void> {
    for (const row of rows) {
      const { order, number } = row;
      if (order === undefined) continue;
      const partition = number % partitionCount;
      if (
        (await this.#leases.work({ partition, run }, (own) => this.#do(row, { order, run: own }))) !== 'held'
      )
        return;
    }
    await rest(this.#context, { ms: Math.min(pollMs, this.#options.leaseMs / 4), signal: run.signal });
  }

  async #do(
    row: TaskRow,
    { order, run }: { readonly order: RecordFields; readonly run: LeasedRun },
  ): Promise<void> {
    const { state } = this.#context;
    const { key, value, passId, number } = row;
    // Another gateway may have ended the task since its row was read.
    const now = await state.get('state', key);
    if (now === undefined || !bytesEqual(now, value)) return;
    const hasSucceeded = await this.#options.work(order, run);
    if (hasSucceeded === 'stopped') return;
    // The condition fails if another gateway has done the task too, or another pass has begun.
    await tryBatch(state, {
      conditions: [essential, unchanged(key, value)],
      operations: [putRow(key, encodeRecord(VERSION, { passId, number, hasSucceeded }))],
    });
  }

  /** Returns the rows in the order of their tasks. */
  async #rows(): Promise<TaskRow[]> {
    const rows = (await this.#scan()).map(({ key, value }) => {
      const fields = decodeRecord(value, { kind: 'task', newest: VERSION });
      const order = fields.optionalMap('order');
      const hasSucceeded = order === undefined ? fields.boolean('hasSucceeded') : undefined;
      return {
        key,
        value,
        passId: fields.bytes('passId'),
        number: fields.integer('number'),
        order,
        hasSucceeded,
      };
    });
    return rows.sort((a, b) => a.number - b.number);
  }

  async #scan(): Promise<readonly Pick<TaskRow, 'key' | 'value'>[]> {
    const prefix = stateKey('engine:task:', this.#options.job, ':');
    return (await this.#context.state.scan({ table: 'state', prefix, limit: partitionCount })).items;
  }

  #keyOf(number: number): Uint8Array {
    return stateKey('engine:task:', this.#options.job, ':', Buffer.of(number % partitionCount));
  }
}
