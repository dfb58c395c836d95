import { dirname } from 'node:path';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import type { LevelIterator } from '../../base/level/level_store.ts';
import { applyBatches } from '../../s3db/tables/batch_round.ts';
import type { Batch, ScanPage, ScanRequest } from '../../s3db/database.ts';
import { ConditionFailedError, UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import {
  getRow,
  tablePrefix,
  validateBatch,
  ValueDamagedError,
  type BytesLevel,
} from '../../s3db/tables/level_tables.ts';
import { DeletedRanges } from '../../s3db/tables/deleted_ranges.ts';
import { failureOf, openRebuiltTables, type RebuiltTablesOptions } from '../../s3db/tables/rebuilt_tables.ts';
import type { RowChanges } from '../../s3db/tables/row_changes.ts';
import { scanLevel } from '../../s3db/tables/scan.ts';
import { compactTables } from '../../s3db/tables/space_reclaim.ts';
import type { GlobalState, Table } from '../state/global_state.ts';
import { scanPages } from '../state/state_rows.ts';
import { storedTimeKey, StoredClock, type MachineClocks } from './stored_clock.ts';
import { refuseUndeclared } from '../state/key_guard.ts';

const maxWaitingBatches = 10_000;
const maxBatchesPerRound = 256;
const maxItemsPerRound = 40_000;
const keysPerPage = 1000;

const machineClocks: MachineClocks = { wall: () => Date.now(), monotonic: () => performance.now() };

export type LocalStateOptions = RebuiltTablesOptions & {
  readonly clocks?: MachineClocks;
  /** Whether table `state` also takes keys that keys.ts doesn't declare. Default: false. */
  readonly takesAnyKey?: boolean;
  /** Counts all writes, for threads that keep copies of rows. */
  readonly rowChanges?: RowChanges;
};

interface Waiting {
  readonly batch: Batch;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * GlobalState in a LevelDB that only this process uses. Batches are applied one after another. Batches that wait during
 * a write share the next synced write. After a failed write, everything is refused until the process restarts, because
 * the state of the disk is then unknown.
 */
export class LocalState implements GlobalState {
  readonly #level: BytesLevel;
  readonly #clock: StoredClock;
  readonly #waiting: Waiting[] = [];
  #running: Promise<void> | undefined;
  #dead: Error | undefined;
  #closed = false;
  readonly #deleted = new DeletedRanges();
  readonly #isChecked: Promise<boolean>;
  readonly #takesAnyKey: boolean;
  readonly #changes: RowChanges | undefined;

  private constructor(
    level: BytesLevel,
    parts: LocalStateOptions & { readonly directory: string; readonly clock: StoredClock },
  ) {
    this.#level = level;
    this.#clock = parts.clock;
    this.#takesAnyKey = parts.takesAnyKey ?? false;
    this.#changes = parts.rowChanges;
    this.#changes?.allowCopies();
    this.#isChecked = level.checked.catch((error: unknown) => {
      this.#dead ??= failureOf(parts.directory, error);
      this.#changes?.forbidCopies();
      return false;
    });
  }

  /**
   * Opens the database in `directory` and locks it against other processes. Creates it if necessary. A database of an
   * older version is rebuilt first.
   * @throws RebuildSpaceError
   */
  static async open(directory: string, options: LocalStateOptions = {}): Promise<LocalState> {
    await makeDirectory(dirname(directory));
    const level = await openRebuiltTables(directory, options);
    try {
      const clock = new StoredClock(await readStoredTime(level), options.clocks ?? machineClocks);
      return new LocalState(level, { ...options, directory, clock });
    } catch (error) {
      await level.close();
      throw error;
    }
  }

  /** Error of the disk after which all requests are refused; undefined while it works. */
  get failure(): Error | undefined {
    return this.#dead;
  }

  /** Number of deletions since the start. */
  get deletions(): number {
    return this.#deleted.deletions;
  }

  /** Frees the disk space of deleted rows, for as long as `isWanted` says. No row changes. */
  async compact(isWanted: () => Promise<boolean>): Promise<void> {
    this.#assertUsable();
    await compactTables(this.#level, isWanted);
  }

  /** Compacts the ranges in which most rows were deleted, if that is due. No row changes. */
  async compactDeleted(isWanted: () => Promise<boolean>): Promise<void> {
    if (this.#dead === undefined) await this.#deleted.compact(this.#level, isWanted);
  }

  isChecked(): Promise<boolean> {
    return this.#isChecked;
  }

  timeMs(): number {
    return this.#clock.timeMs();
  }

  async get(table: Table, key: Uint8Array): Promise<Uint8Array | undefined> {
    this.#assertUsable();
    return getRow(this.#level, table, key);
  }

  async set(table: Table, key: Uint8Array, value: Uint8Array): Promise<void> {
    await this.batch({ conditions: [], operations: [{ type: 'put', table, key, value }] });
  }

  async delete(table: Table, key: Uint8Array): Promise<void> {
    await this.batch({ conditions: [], operations: [{ type: 'delete', table, key }] });
  }

  async exists(table: Table, key: Uint8Array): Promise<boolean> {
    return (await this.get(table, key)) !== undefined;
  }

  async *listKeys(table: Table, prefix: Uint8Array): AsyncIterable<Uint8Array> {
    for await (const page of scanPages(this, { table, prefix, limit: keysPerPage })) {
      for (const { key } of page.items) yield key;
    }
  }

  async scan(request: ScanRequest & { readonly table: Table }): Promise<ScanPage> {
    this.#assertUsable();
    return scanLevel(this.#level, tablePrefix(request.table), request);
  }

  /** Returns the stored rows of all tables as they are now, in the order of their keys. The caller closes it. */
  snapshot(): LevelIterator<[Uint8Array, Uint8Array]> {
    this.#assertUsable();
    return this.#level.iterate({ highWaterMarkBytes: 256 * 1024 });
  }

  async batch(batch: Batch): Promise<void> {
    this.#assertUsable();
    validateBatch(batch);
    if (!this.#takesAnyKey) refuseUndeclared(batch);
    if (this.#waiting.length >= maxWaitingBatches) {
      throw new UnavailableError(`${maxWaitingBatches} batches are waiting already`);
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ batch, resolve, reject });
      this.#running ??= this.#run();
    });
  }

  /** Applies the waiting batches, then closes the database. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#changes?.forbidCopies();
    await this.#running;
    await this.#level.close();
  }

  async #run(): Promise<void> {
    // Wait a moment, so that batches of the same event loop turn are written together.
    await Promise.resolve();
    while (this.#waiting.length > 0) await this.#applyRound(this.#takeRound());
    this.#running = undefined;
  }

  #takeRound(): Waiting[] {
    let items = 0;
    let count = 0;
    for (const { batch } of this.#waiting) {
      items += batch.conditions.length + batch.operations.length;
      if (count > 0 && (items > maxItemsPerRound || count >= maxBatchesPerRound)) break;
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  async #applyRound(round: readonly Waiting[]): Promise<void> {
    if (this.#dead !== undefined) {
      for (const { reject } of round)
        reject(new UnavailableError('the state file failed', { cause: this.#dead }));
      return;
    }
    try {
      const time = this.#clock.due();
      const batches = [
        ...round.map(({ batch }) => batch),
        ...(time === undefined ? [] : [{ conditions: [], operations: [time] }]),
      ];
      const apply = (): ReturnType<typeof applyBatches> => applyBatches(this.#level, batches);
      const operations = batches.flatMap((batch) => batch.operations);
      const answers = await (this.#changes?.during(operations, apply) ?? apply());
      for (const { batch } of round) this.#deleted.note(batch);
      round.forEach(({ resolve, reject }, i) => {
        const failed: ConditionFailedError | undefined = answers[i];
        if (failed === undefined) resolve();
        else reject(failed);
      });
    } catch (error) {
      await this.#failRound(round, error);
    }
  }

  /**
   * Rejects the batches after an error. A damaged row fails only the batch that read it. Any other error comes from the
   * disk, so all later requests are refused.
   */
  async #failRound(round: readonly Waiting[], error: unknown): Promise<void> {
    const cause = error instanceof Error ? error : new Error(String(error));
    if (!(cause instanceof ValueDamagedError)) {
      this.#dead = cause;
      this.#changes?.forbidCopies();
      for (const { reject } of round)
        reject(new UnknownOutcomeError('writing the state file failed', { cause }));
      return;
    }
    const [only, ...rest] = round;
    if (only !== undefined && rest.length === 0) {
      only.reject(cause);
      return;
    }
    for (const waiting of round) await this.#applyRound([waiting]);
  }

  #assertUsable(): void {
    if (this.#closed) throw new UnavailableError('the state is closed');
    if (this.#dead !== undefined) throw new UnavailableError('the state file failed', { cause: this.#dead });
  }
}

/**
 * Reads the stored time. If its row is damaged, the time starts as in a new store, so that other data stays available.
 */
async function readStoredTime(level: BytesLevel): Promise<Uint8Array | undefined> {
  const { table, key } = storedTimeKey;
  try {
    return await getRow(level, table, key);
  } catch (error) {
    if (error instanceof ValueDamagedError) return undefined;
    throw error;
  }
}
