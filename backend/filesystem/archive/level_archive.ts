import { WorkLoop } from '../../../base/async/work_loop.ts';
import { checkTablesInUse } from '../../../base/level/level_check.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { ArchiveUnavailableError } from '../../../s3db/backup/archive/archive_store.ts';
import { logLimitBytes } from '../../../s3db/backup/archive/budget.ts';
import type { Base } from '../../../s3db/backup/archive/catalog.ts';
import type { SnapshotRow } from '../../../s3db/state/state_snapshot.ts';
import { openValue, type BytesLevel, type LevelOperation } from '../../../s3db/tables/level_tables.ts';
import type { SleepingDisks } from '../../state/global_state.ts';
import { namesOf } from './archive_folder.ts';
import { ChainWriter } from './chain_writer.ts';
import type { ArchivedPlace, OpenedLevel } from './compare.ts';
import { damageIn } from './damage.ts';
import { noteStop } from './lost_writes.ts';
import { openMended } from './mend.ts';
import { bytesOfBase, prune, removeUnfinished } from './prune.ts';
import { hasRoom, NoRoomError, requireRoom, sizeOfLevel, type ArchiveDisk } from './room.ts';

export interface ArchiveOptions extends ArchivedPlace, ArchiveDisk {
  /** How far back the archive reaches; at least an hour. */
  readonly windowMs?: number | undefined;
  /** Least time between two checks of all files. Default: ten minutes. */
  readonly checkEveryMs?: number | undefined;
  /** While the disks sleep, checks and pruning wait for the next work. */
  readonly sleep?: SleepingDisks | undefined;
}

const turnMs = 2000;
const retryMs = 30_000;
const pruneEveryMs = 60_000;
/** The pause after a check is at least so many times its duration. */
const pausePerCheck = 200;
/** Up to this size of a database, a start waits for its base. */
const foregroundBytes = 8 * 1024 * 1024;
/** Each start begins a file of the journal, which counts as this much. */
const leastJournalBytes = 64 * 1024;

/**
 * An open database with its archive, which it keeps fit for a mend: it begins a chain when there is none, takes the bases,
 * and checks the files of both.
 */
export class LevelArchive {
  readonly level: BytesLevel;
  /** Whether the archive has confirmed that this is the metadata which the store has last served. */
  readonly wasConfirmed: boolean;
  /** Resolves if the archive's own reads find the database damaged. */
  readonly damage: Promise<Error>;
  readonly #damage = Promise.withResolvers<Error>();
  #options: ArchiveOptions;
  readonly #writer: ChainWriter;
  readonly #loop: WorkLoop;
  /** Aborted when no base may be finished any more. */
  readonly #abandoned = new AbortController();
  /** Newest base of the chain. */
  #base: Base | undefined;
  /** The writer's `appendedBytes` at which the next base is due. */
  #baseDueBytes = 0;
  #problem: string | undefined;
  /** Why the last check of the files could not be finished. */
  #checkFailure: string | undefined;
  /** Times of the monotonic clock. Nothing is pruned before the base has been read back. */
  readonly #dueMs = { archiveCheck: 0, tablesCheck: 0, prune: Infinity };

  private constructor(opened: OpenedLevel, options: ArchiveOptions) {
    this.level = opened.level;
    this.wasConfirmed = opened.continues !== undefined;
    this.damage = this.#damage.promise;
    this.#options = options;
    const onYield = (cause: unknown): void => {
      this.#base = undefined;
      this.#failed(cause);
    };
    this.#writer = new ChainWriter(opened, { ...options, onYield });
    // The start has begun a check of its own.
    this.#dueMs.tablesCheck = this.#nextCheckMs(performance.now());
    this.#loop = new WorkLoop({
      name: 'the archive of the metadata',
      turn: (signal) => this.#maintain(signal).then(() => Math.min(turnMs, options.checkEveryMs ?? turnMs)),
      failed: (error) => (this.#failed(error) ? retryMs : turnMs),
    });
  }

  /** @throws like `openMended` */
  static async open(options: ArchiveOptions): Promise<LevelArchive> {
    const opened = await openMended(options);
    const archive = new LevelArchive(opened, options);
    await archive.#start(opened).catch((error: unknown) => archive.#failed(error));
    archive.#loop.start();
    return archive;
  }

  /** The options with which the database can be opened again. */
  get options(): ArchiveOptions {
    return this.#options;
  }

  /** Says why damage could not be mended now, or why that is unknown. Undefined if it could. */
  get warning(): string | undefined {
    const { directory } = this.#options;
    if (this.#writer.chain !== undefined && this.#base !== undefined)
      return this.#checkFailure && `${directory} and its archive could not be checked: ${this.#checkFailure}`;
    return this.#problem === undefined
      ? `${directory} has no archive yet, so damage to it can't be mended; wait until its first copy is written`
      : `${directory} is not archived, so damage to it can't be mended: ${this.#problem}`;
  }

  /** Writes to the database, durably, and to the journal. */
  batch(operations: readonly LevelOperation[]): Promise<void> {
    return this.#distrustOnError(this.#writer.batch(operations));
  }

  /** Resolves when all writes that have begun are durable in the journal, or the archive has yielded. */
  sync(): Promise<void> {
    return this.#writer.sync();
  }

  /** Notes that `fs/run` has counted this start. */
  noteRun(run: number): Promise<void> {
    this.#options = { ...this.#options, run };
    return this.#writer.noteRun(run);
  }

  /** Takes no more bases, because the database is damaged or has failed. */
  distrust(): void {
    this.#abandoned.abort(new Error('the database has failed'));
  }

  /** Completes the archive and closes the database. No write may follow. */
  async close(): Promise<void> {
    await this.#loop.close();
    if (this.#lacksBase() && !this.#abandoned.signal.aborted)
      await this.#takeBase().catch((error: unknown) => this.#failed(error));
    await this.#writer.close();
    if (!this.#abandoned.signal.aborted) await noteStop(this.#options, this.#writer.position);
    await this.level.close();
  }

  async #start({ continues }: OpenedLevel): Promise<void> {
    const { folder, directory } = this.#options;
    if (continues === undefined) await this.#beginChain();
    else {
      await this.#writer.resume(continues);
      const { bases, journals } = await folder.list();
      const base = bases.findLast(({ chain }) => chain === this.#writer.chain);
      if (base !== undefined) {
        const since = journals.filter((one) => one.chain === base.chain && one.after >= base.index);
        const bytes = await folder.bytesOf(namesOf({ journals: since }));
        const usedBytes = Math.max(bytes, since.length * leastJournalBytes);
        await this.#useBase(base, this.#writer.appendedBytes - usedBytes);
      }
    }
    if (this.#lacksBase() && (await sizeOfLevel(directory)) <= foregroundBytes) await this.#takeBase();
  }

  #lacksBase(): boolean {
    return this.#writer.chain !== undefined && this.#base === undefined;
  }

  #distrustOnError(write: Promise<void>): Promise<void> {
    return write.catch((error: unknown) => {
      this.distrust();
      throw error;
    });
  }

  /** Reports an error of the background work. Returns whether another attempt would be costly. */
  #failed(error: unknown): boolean {
    const damage = damageIn(error);
    if (damage !== undefined) {
      this.distrust();
      this.#damage.resolve(damage);
      return true;
    }
    const problem = messageOf(error);
    if (problem !== this.#problem) {
      const { logger, folder } = this.#options;
      logger.warn({ problem, folder: folder.path }, 'the archive of the metadata failed; will retry');
    }
    this.#problem = problem;
    return !(error instanceof NoRoomError);
  }

  async #maintain(signal: AbortSignal): Promise<void> {
    const { folder, windowMs = 0, sleep } = this.#options;
    const due = this.#dueMs;
    if (this.#abandoned.signal.aborted || (sleep?.isAsleep === true && this.#base !== undefined)) return;
    await this.level.confirmOwner();
    try {
      await this.#checkIfDue(signal);
      this.#checkFailure = undefined;
    } catch (error) {
      this.#checkFailure = messageOf(error);
      throw error;
    }
    const base = this.#base;
    if (base !== undefined && performance.now() >= due.prune) {
      await prune(folder, { base, windowMs, isScarce: !(await hasRoom(this.#options, { reserves: 4 })) });
      due.prune = performance.now() + pruneEveryMs;
    }
    if (this.#writer.chain === undefined) await this.#beginChain();
    // A stop waits for a chain's first base.
    if (this.#lacksBase()) await this.#takeBase();
    else if (this.#base !== undefined && this.#writer.appendedBytes >= this.#baseDueBytes)
      await this.#takeBase(signal);
  }

  async #checkIfDue(signal: AbortSignal): Promise<void> {
    const [{ directory }, due] = [this.#options, this.#dueMs];
    if (performance.now() >= due.tablesCheck) {
      const startMs = performance.now();
      await checkTablesInUse(directory, signal);
      // A compaction gives damaged rows new checksums of LevelDB, but leaves their own.
      for await (const _ of checkedRows(this.level.iterate(), signal));
      due.tablesCheck = this.#nextCheckMs(startMs);
    }
    if (this.#base !== undefined && performance.now() >= due.archiveCheck)
      await this.#check(this.#base, signal);
  }

  /** Reads all that a mend would need, and ends the chain if any of it is damaged. */
  async #check(base: Base, signal: AbortSignal): Promise<void> {
    const { folder, directory } = this.#options;
    const startMs = performance.now();
    const goal = await this.#writer.between(() => this.#writer.position.index);
    let reached = base.index;
    for await (const _ of folder.entriesAfter(base)) {
      signal.throwIfAborted();
      if (++reached >= goal) break;
    }
    const hasHead = (await folder.readHead())?.chain === base.chain;
    if (hasHead && reached >= goal && (await folder.isIntact(base, signal))) {
      this.#dueMs.archiveCheck = this.#nextCheckMs(startMs);
      this.#dueMs.prune = 0;
    } else if (this.#writer.chain === base.chain) {
      // If the database is damaged too, the rest of the chain is needed.
      await checkTablesInUse(directory, signal);
      await this.#writer.end(base.chain, new Error(`a file in ${folder.path} is damaged or missing`));
    }
  }

  async #beginChain(): Promise<void> {
    const { folder, directory } = this.#options;
    await folder.removeHead();
    await folder.prepare();
    const { bases, parts, journals } = await folder.list();
    const bytes = await sizeOfLevel(directory);
    if (!(await hasRoom(this.#options, { bytes }))) {
      const outdated = namesOf({ bases, parts, journals });
      // The outdated files go only if that makes room for current ones.
      await requireRoom(this.#options, { bytes: 2 * bytes - (await folder.bytesOf(outdated)) });
      await folder.remove(outdated);
    }
    this.#problem = undefined;
    const newest = Math.max(bases.at(-1)?.chain ?? 0, journals.at(-1)?.chain ?? 0);
    await this.#distrustOnError(this.#writer.begin(newest));
  }

  async #takeBase(stopping?: AbortSignal): Promise<void> {
    const { folder, directory } = this.#options;
    const signal = AbortSignal.any([this.#abandoned.signal, ...(stopping === undefined ? [] : [stopping])]);
    await removeUnfinished(folder);
    await requireRoom(this.#options, { bytes: await sizeOfLevel(directory) });
    // Damage that LevelDB doesn't notice must not get into the archive.
    if (this.#base !== undefined) await checkTablesInUse(directory, signal);
    const { rows, chain, position, appendedBytes } = await this.#writer.between(
      () => {
        const { chain, position, appendedBytes } = this.#writer;
        const rows = this.level.iterate({ highWaterMarkBytes: 256 * 1024 });
        return { rows, chain, position, appendedBytes };
      },
      { endsFile: true },
    );
    try {
      if (chain === undefined) return;
      const admit = (): Promise<void> =>
        requireRoom(this.#options).catch((error: unknown) => {
          // The estimate was too low, so the next attempt must not follow at once.
          throw new ArchiveUnavailableError(messageOf(error));
        });
      const base = await folder.writeBase(checkedRows(rows, signal), { chain, position, admit });
      await this.#useBase(base, appendedBytes);
    } finally {
      await rows.close();
    }
  }

  /** @param atBytes the writer's `appendedBytes` at the base's index */
  async #useBase(base: Base, atBytes: number): Promise<void> {
    const limitBytes = logLimitBytes(await bytesOfBase(this.#options.folder, base));
    if (base.chain !== this.#writer.chain) return;
    [this.#base, this.#problem, this.#baseDueBytes] = [base, undefined, atBytes + limitBytes];
    Object.assign(this.#dueMs, { archiveCheck: 0, prune: Infinity });
  }

  #nextCheckMs(startMs: number): number {
    const nowMs = performance.now();
    return nowMs + (this.#options.checkEveryMs ?? Math.max(600_000, pausePerCheck * (nowMs - startMs)));
  }
}

/** @throws ValueDamagedError */
async function* checkedRows(
  rows: AsyncIterable<SnapshotRow>,
  signal: AbortSignal,
): AsyncGenerator<SnapshotRow> {
  for await (const row of rows) {
    signal.throwIfAborted();
    openValue(row[0], row[1]);
    yield row;
  }
}
