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
import type { GlobalState, SleepingDisks, Table } from '../state/global_state.ts';
import { scanPages } from '../state/state_rows.ts';
import { damageIn, markDamaged } from './archive/damage.ts';
import { LevelArchive, type ArchiveOptions } from './archive/level_archive.ts';
import { storedTimeKey, StoredClock, type MachineClocks } from './stored_clock.ts';
import { refuseUndeclared } from '../state/key_guard.ts';

const maxWaitingBatches = 10_000;
const maxBatchesPerRound = 256;
const maxItemsPerRound = 40_000;
const keysPerPage = 1000;
/** Damage that comes back sooner waits for a restart, because the disk or the memory is likely to be bad. */
const mendAgainMs = 600_000;

const machineClocks: MachineClocks = { wall: () => Date.now(), monotonic: () => performance.now() };

export type LocalStateOptions = RebuiltTablesOptions & {
  readonly clocks?: MachineClocks;
  readonly sleep?: SleepingDisks | undefined;
  /** Whether table `state` also takes keys that keys.ts doesn't declare. Default: false. */
  readonly takesAnyKey?: boolean;
  /** Counts all writes, for threads that keep copies of rows. */
  readonly rowChanges?: RowChanges;
  /** The archive from which damage is mended. Without one, what can be read of a damaged database is served. */
  readonly archive?: Omit<ArchiveOptions, 'directory' | 'memory'>;
};

interface Waiting {
  readonly batch: Batch;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * GlobalState in a LevelDB that only this process uses. Batches are applied one after another. Batches that wait during
 * a write share the next synced write. After a failed write, everything is refused until the process restarts, because
 * the state of the disk is then unknown. With an archive, damage makes it refuse everything until that is mended.
 */
export class LocalState implements GlobalState {
  readonly sleep: SleepingDisks | undefined;
  #level: BytesLevel;
  #archive: LevelArchive | undefined;
  #mending: Promise<void> | undefined;
  #mendedMs = -Infinity;
  readonly #clock: StoredClock;
  readonly #waiting: Waiting[] = [];
  #running: Promise<void> | undefined;
  #dead: Error | undefined;
  #closed = false;
  readonly #deleted = new DeletedRanges();
  #isChecked: Promise<boolean>;
  readonly #takesAnyKey: boolean;
  readonly #changes: RowChanges | undefined;

  private constructor(
    level: BytesLevel,
    parts: LocalStateOptions & {
      readonly directory: string;
      readonly clock: StoredClock;
      readonly opened: LevelArchive | undefined;
    },
  ) {
    this.sleep = parts.sleep;
    this.#level = level;
    this.#clock = parts.clock;
    this.#takesAnyKey = parts.takesAnyKey ?? false;
    this.#changes = parts.rowChanges;
    this.#archive = parts.opened;
    this.#isChecked = this.#begin(parts.directory);
  }

  /**
   * Opens the database in `directory` and locks it against other processes. Creates it if necessary. A database of an
   * older version is rebuilt first.
   * @throws RebuildSpaceError, RecoveryNeededError
   */
  static async open(directory: string, options: LocalStateOptions = {}): Promise<LocalState> {
    await makeDirectory(dirname(directory));
    const { archive, memory } = options;
    const opened = archive && (await LevelArchive.open({ ...archive, directory, memory }));
    const level = opened?.level ?? (await openRebuiltTables(directory, options));
    try {
      const clock = new StoredClock(await readStoredTime(level), options.clocks ?? machineClocks);
      return new LocalState(level, { ...options, directory, clock, opened });
    } catch (error) {
      await (opened ?? level).close();
      throw error;
    }
  }

  get archive(): Pick<LevelArchive, 'warning' | 'wasConfirmed' | 'noteRun'> | undefined {
    return this.#archive;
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
    await this.#watched(compactTables(this.#level, isWanted));
  }

  /** Compacts the ranges in which most rows were deleted, if that is due. No row changes. */
  async compactDeleted(isWanted: () => Promise<boolean>): Promise<void> {
    if (this.#dead === undefined) await this.#watched(this.#deleted.compact(this.#level, isWanted));
  }

  isChecked(): Promise<boolean> {
    return this.#isChecked;
  }

  async syncArchive(): Promise<void> {
    await this.#archive?.sync();
  }

  timeMs(): number {
    return this.#clock.timeMs();
  }

  async get(table: Table, key: Uint8Array): Promise<Uint8Array | undefined> {
    this.#assertUsable();
    return this.#watched(getRow(this.#level, table, key));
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
    return this.#watched(scanLevel(this.#level, tablePrefix(request.table), request));
  }

  /** Returns the stored rows of all tables as they are now, in the order of their keys. The caller closes it. */
  snapshot(): LevelIterator<[Uint8Array, Uint8Array]> {
    this.#assertUsable();
    return this.#level.iterate({ highWaterMarkBytes: 256 * 1024 });
  }

  async batch(batch: Batch): Promise<void> {
    const waking = this.sleep?.wake(batch);
    if (waking !== undefined) await waking;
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
    await this.#mending;
    await (this.#archive ?? this.#level).close();
  }

  /** Begins to use the open database. Resolves with the result of its check. */
  #begin(directory: string): Promise<boolean> {
    this.#changes?.allowCopies();
    const archive = this.#archive;
    const found = (error: unknown): boolean => archive === this.#archive && this.#mendIfDamaged(error);
    void archive?.damage.then(found);
    return this.#level.checked.catch((error: unknown) => {
      if (!found(error)) this.#dead ??= failureOf(directory, error);
      this.#changes?.forbidCopies();
      return false;
    });
  }

  #watched<T>(read: Promise<T>): Promise<T> {
    const archive = this.#archive;
    if (archive === undefined) return read;
    return read.catch((cause: unknown) => {
      // A mend ends the reads that are under way.
      if (archive === this.#archive && !this.#mendIfDamaged(cause) && this.#mending === undefined)
        throw cause;
      throw new UnavailableError('the metadata is damaged', { cause });
    });
  }

  /** Returns whether the error shows damage that the archive is for. All requests are then refused until it is mended. */
  #mendIfDamaged(error: unknown): boolean {
    const [archive, damage] = [this.#archive, damageIn(error)];
    if (archive === undefined || damage === undefined) return false;
    if (this.#mending !== undefined) return true;
    this.#dead = damage;
    this.#isChecked = Promise.resolve(false);
    this.#changes?.forbidCopies();
    archive.distrust();
    this.#mending = this.#mend(archive, damage).catch((cause: unknown) => {
      this.#dead = cause instanceof Error ? cause : damage;
      archive.options.logger.error({ err: cause }, 'the metadata could not be mended');
    });
    return true;
  }

  async #mend(damaged: LevelArchive, damage: Error): Promise<void> {
    const { directory, logger } = damaged.options;
    logger.error({ directory, damage: damage.message }, 'the metadata is damaged');
    await markDamaged(directory, damage);
    if (this.#closed || performance.now() - this.#mendedMs < mendAgainMs) return;
    await this.#running;
    // After a close, the archive has every write or is known not to. So this mend is without a loss, or refused.
    await damaged.close();
    this.#archive = await LevelArchive.open(damaged.options);
    this.#level = this.#archive.level;
    [this.#dead, this.#mending, this.#mendedMs] = [undefined, undefined, performance.now()];
    this.#isChecked = this.#begin(directory);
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
      for (const { batch } of round) this.#clock.follow(batch.operations);
      const time = this.#clock.due();
      const batches = [
        ...round.map(({ batch }) => batch),
        ...(time === undefined ? [] : [{ conditions: [], operations: [time] }]),
      ];
      const apply = (): ReturnType<typeof applyBatches> =>
        applyBatches(this.#level, batches, { writer: this.#archive });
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
   * Rejects the batches after an error. Without an archive, a damaged row fails only the batch that read it. Any other error comes from the
   * disk, so all later requests are refused.
   */
  async #failRound(round: readonly Waiting[], error: unknown): Promise<void> {
    const cause = error instanceof Error ? error : new Error(String(error));
    if (this.#mendIfDamaged(cause) || !(cause instanceof ValueDamagedError)) {
      this.#dead ??= cause;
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
