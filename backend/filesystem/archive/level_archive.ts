import { randomBytes, randomInt } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { diskOf } from '../../../base/files/free_space.ts';
import { checkTablesInUse } from '../../../base/level/level_check.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { ArchiveUnavailableError } from '../../../s3db/backup/archive/archive_store.ts';
import { logLimitBytes } from '../../../s3db/backup/archive/budget.ts';
import type { Base } from '../../../s3db/backup/archive/catalog.ts';
import type { SnapshotRow } from '../../../s3db/state/state_snapshot.ts';
import { openValue, type BytesLevel, type LevelOperation } from '../../../s3db/tables/level_tables.ts';
import { reserveOf } from '../disk_space.ts';
import { namesOf } from './archive_folder.ts';
import { damageIn } from './damage.ts';
import { operationsOf, type Entry, type Position } from './entries.ts';
import { JournalWriter } from './journal.ts';
import { openMended, type ArchivedPlace, type OpenedLevel } from './mend.ts';
import { bytesOfBase, prune, removeUnfinished } from './prune.ts';

export interface ArchiveOptions extends ArchivedPlace {
  /** How far back the archive reaches; at least an hour. */
  readonly windowMs?: number | undefined;
  /** Least time between two checks of all files. Default: ten minutes. */
  readonly checkEveryMs?: number | undefined;
  readonly measureDisk?: typeof diskOf | undefined;
}

/** Longest time for which an entry is only in the page cache. */
const syncMs = 1000;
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
 * An open database with its archive. Each write goes to the journal at the same time. No failure of the archive fails a
 * write: the archive then yields, and begins a new chain when it can.
 */
export class LevelArchive {
  readonly level: BytesLevel;
  /** Whether the archive has confirmed that this is the metadata which the store has last served. */
  readonly wasConfirmed: boolean;
  /** Resolves if the archive's own reads find the database damaged. */
  readonly damage: Promise<Error>;
  readonly #damage = Promise.withResolvers<Error>();
  #options: ArchiveOptions;
  readonly #term = randomInt(2 ** 32);
  readonly #loop: WorkLoop;
  /** Aborted when no base may be finished any more. */
  readonly #abandoned = new AbortController();
  #position: Position;
  #chain = 0;
  /** Undefined while the archive has yielded. */
  #journal: JournalWriter | undefined;
  /** Newest base of the chain. */
  #base: Base | undefined;
  /** Size that the journal may still grow by before a base is due. */
  #leftBytes = 0;
  #problem: string | undefined;
  #lastTurn: Promise<unknown> = Promise.resolve();
  #syncTimer: NodeJS.Timeout | undefined;
  /** Times of the monotonic clock. Nothing is pruned before the base has been read back. */
  readonly #dueMs = { archiveCheck: 0, tablesCheck: 0, prune: Infinity };

  private constructor({ level, position, continues }: OpenedLevel, options: ArchiveOptions) {
    this.level = level;
    this.wasConfirmed = continues !== undefined;
    this.damage = this.#damage.promise;
    this.#options = options;
    this.#position = position ?? { history: randomBytes(8).toString('hex'), index: 0, term: 0, timeMs: 0 };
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

  /** Says why damage could not be mended now; undefined if it could. */
  get warning(): string | undefined {
    if (this.#journal !== undefined && this.#base !== undefined) return undefined;
    const { directory } = this.#options;
    return this.#problem === undefined
      ? `${directory} has no archive yet, so damage to it can't be mended; wait until its first copy is written`
      : `${directory} is not archived, so damage to it can't be mended: ${this.#problem}`;
  }

  /** Writes to the database, durably, and to the journal. */
  batch(operations: readonly LevelOperation[]): Promise<void> {
    return this.#inTurn(() => this.#write(operations));
  }

  /** Resolves when all writes that have begun are durable in the journal, or the archive has yielded. */
  async sync(): Promise<void> {
    await this.#lastTurn;
    const journal = this.#journal;
    await journal?.sync().catch((error: unknown) => this.#inTurn(() => this.#yield(journal, error)));
  }

  /** Notes that `fs/run` has counted this start. */
  async noteRun(run: number): Promise<void> {
    this.#options = { ...this.#options, run };
    await this.#inTurn(() => this.#writeHead({ isClosed: false }));
  }

  /** Takes no more bases, because the database is damaged or has failed. */
  distrust(): void {
    this.#abandoned.abort(new Error('the database has failed'));
  }

  /** Completes the archive and closes the database. No write may follow. */
  async close(): Promise<void> {
    await this.#loop.close();
    if (this.#journal !== undefined && this.#base === undefined && !this.#abandoned.signal.aborted)
      await this.#takeBase().catch((error: unknown) => this.#failed(error));
    await this.#inTurn(async () => {
      await this.#writeHead({ isClosed: true });
      this.#journal = undefined;
    });
    clearTimeout(this.#syncTimer);
    await this.level.close();
  }

  async #start({ continues }: OpenedLevel): Promise<void> {
    const { folder, directory } = this.#options;
    if (continues === undefined) await this.#beginChain();
    else {
      const { chain, lacking } = continues;
      [this.#chain, this.#journal] = [chain, new JournalWriter(folder.path, chain)];
      for (const entry of lacking) await this.#append(entry);
      await this.#writeHead({ isClosed: false });
      const { bases, journals } = await folder.list();
      const base = bases.findLast((one) => one.chain === chain);
      if (base !== undefined) {
        const since = journals.filter((one) => one.chain === chain && one.after >= base.index);
        const bytes = await folder.bytesOf(namesOf({ journals: since }));
        const limitBytes = logLimitBytes(await bytesOfBase(folder, base));
        this.#leftBytes = limitBytes - Math.max(bytes, since.length * leastJournalBytes);
        this.#base = base;
      }
    }
    if (
      this.#journal !== undefined &&
      this.#base === undefined &&
      (await sizeOf(directory)) <= foregroundBytes
    )
      await this.#takeBase();
  }

  #inTurn<T>(action: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(action);
    // The caller gets the error.
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }

  async #write(operations: readonly LevelOperation[]): Promise<void> {
    const { history, index } = this.#position;
    this.#position = { history, index: index + 1, term: this.#term, timeMs: Date.now() };
    const entry = { position: this.#position, operations };
    const written = this.level.batch(operationsOf(entry));
    await Promise.allSettled([written, this.#append(entry)]);
    try {
      await written;
    } catch (error) {
      this.distrust();
      throw error;
    }
  }

  async #append(entry: Entry): Promise<void> {
    const journal = this.#journal;
    if (journal === undefined) return;
    try {
      const sizeBytes = await journal.append(entry);
      this.#leftBytes -= sizeBytes;
      this.#syncTimer ??= setTimeout(() => void this.#syncLater(journal), syncMs).unref();
    } catch (error) {
      await this.#yield(journal, error);
    }
  }

  async #syncLater(journal: JournalWriter): Promise<void> {
    this.#syncTimer = undefined;
    await this.sync();
    // The second half of the reserve is for deletions.
    await this.#requireRoom({ reserves: 0.5 }).catch((error: unknown) =>
      this.#inTurn(() => this.#yield(journal, error)),
    );
  }

  /** Ends the journal's file, so that the position is durable in it. Needs the turn. */
  async #writeHead({ isClosed }: { readonly isClosed: boolean }): Promise<void> {
    const { folder, run } = this.#options;
    const journal = this.#journal;
    if (journal === undefined) return;
    try {
      await journal.endFile();
      await folder.writeHead({ chain: this.#chain, run, position: this.#position, isClosed });
    } catch (error) {
      await this.#yield(journal, error);
    }
  }

  /** Ends the chain. Needs the turn, because the head must be gone before a write is acknowledged without the journal. */
  async #yield(journal: JournalWriter, cause: unknown): Promise<void> {
    if (journal !== this.#journal) return;
    const { folder, logger } = this.#options;
    [this.#journal, this.#base] = [undefined, undefined];
    this.#failed(cause);
    for (const result of await Promise.allSettled([folder.removeHead(), journal.endFile()])) {
      if (result.status === 'rejected' && result.reason !== cause)
        logger.error(
          { err: result.reason as unknown, folder: folder.path },
          "the archive's chain could not be ended",
        );
    }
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
    const { folder, directory, windowMs = 0 } = this.#options;
    const due = this.#dueMs;
    if (this.#abandoned.signal.aborted) return;
    if (performance.now() >= due.tablesCheck) {
      const startMs = performance.now();
      await checkTablesInUse(directory, signal);
      // A compaction gives damaged rows new checksums of LevelDB, but leaves their own.
      for await (const _ of checkedRows(this.level.iterate(), signal));
      due.tablesCheck = this.#nextCheckMs(startMs);
    }
    if (this.#base !== undefined && performance.now() >= due.archiveCheck)
      await this.#check(this.#base, signal);
    if (this.#base !== undefined && performance.now() >= due.prune) {
      const disk = await this.#measure();
      await prune(folder, { base: this.#base, windowMs, isScarce: disk.freeBytes < 4 * reserveOf(disk) });
      due.prune = performance.now() + pruneEveryMs;
    }
    if (this.#journal === undefined) await this.#beginChain();
    if (this.#journal === undefined || (this.#base !== undefined && this.#leftBytes > 0)) return;
    // A stop waits for a chain's first base.
    await this.#takeBase(this.#base === undefined ? undefined : signal);
  }

  /** Reads all that a mend would need, and ends the chain if any of it is damaged. */
  async #check(base: Base, signal: AbortSignal): Promise<void> {
    const { folder, directory } = this.#options;
    const startMs = performance.now();
    const [journal, goal] = await this.#inTurn(async () => [this.#journal, this.#position.index] as const);
    let reached = base.index;
    for await (const _ of folder.entriesAfter(base)) {
      signal.throwIfAborted();
      if (++reached >= goal) break;
    }
    const hasHead = (await folder.readHead())?.chain === base.chain;
    if (hasHead && reached >= goal && (await folder.isIntact(base, signal))) {
      this.#dueMs.archiveCheck = this.#nextCheckMs(startMs);
      this.#dueMs.prune = 0;
    } else if (journal !== undefined) {
      // If the database is damaged too, what is left of the chain is needed.
      await checkTablesInUse(directory, signal);
      await this.#inTurn(() =>
        this.#yield(journal, new Error(`a file in ${folder.path} is damaged or missing`)),
      );
    }
  }

  async #beginChain(): Promise<void> {
    const { folder, directory } = this.#options;
    await folder.removeHead();
    await folder.prepare();
    const { bases, parts, journals } = await folder.list();
    const bytes = await sizeOf(directory);
    await this.#requireRoom({ bytes }).catch(async (error: unknown) => {
      const outdated = namesOf({ bases, parts, journals });
      if (!(error instanceof NoRoomError) || outdated.length === 0) throw error;
      // The outdated files go only if that makes room for current ones.
      await this.#requireRoom({ bytes: 2 * bytes - (await folder.bytesOf(outdated)) });
      await folder.remove(outdated);
    });
    await this.#inTurn(async () => {
      this.#chain = 1 + Math.max(this.#chain, bases.at(-1)?.chain ?? 0, journals.at(-1)?.chain ?? 0);
      [this.#journal, this.#problem] = [new JournalWriter(folder.path, this.#chain), undefined];
      // Without a write of its own, a copy from before an older release's writes would have the position of the base.
      await this.#write([]);
      await this.#writeHead({ isClosed: false });
    });
  }

  async #takeBase(stopping?: AbortSignal): Promise<void> {
    const { folder, directory } = this.#options;
    const signal = AbortSignal.any([this.#abandoned.signal, ...(stopping === undefined ? [] : [stopping])]);
    await removeUnfinished(folder);
    await this.#requireRoom({ bytes: await sizeOf(directory) });
    // Damage that LevelDB doesn't notice must not get into the archive.
    if (this.#base !== undefined) await checkTablesInUse(directory, signal);
    const { rows, position, journal, leftBytes } = await this.#inTurn(async () => {
      const journal = this.#journal;
      await journal?.endFile().catch((error: unknown) => this.#yield(journal, error));
      const rows = this.level.iterate({ highWaterMarkBytes: 256 * 1024 });
      return { rows, position: this.#position, journal, leftBytes: this.#leftBytes };
    });
    try {
      const admit = (): Promise<void> =>
        this.#requireRoom({}).catch((error: unknown) => {
          // The estimate was too low, so the next attempt must not follow at once.
          throw new ArchiveUnavailableError(messageOf(error));
        });
      const base = await folder.writeBase(checkedRows(rows, signal), { chain: this.#chain, position, admit });
      const limitBytes = logLimitBytes(await bytesOfBase(folder, base));
      if (journal === undefined || journal !== this.#journal) return;
      [this.#base, this.#problem] = [base, undefined];
      this.#leftBytes += limitBytes - leftBytes;
      Object.assign(this.#dueMs, { archiveCheck: 0, prune: Infinity });
    } finally {
      await rows.close();
    }
  }

  /** @throws NoRoomError unless so many of the disk's reserves stay free after writing `bytes` */
  async #requireRoom({ bytes = 0, reserves = 1 }): Promise<void> {
    const disk = await this.#measure();
    if (disk.freeBytes - bytes >= reserves * reserveOf(disk)) return;
    throw new NoRoomError(
      `the disk with ${this.#options.folder.path} is too full; add space, or delete objects`,
    );
  }

  #measure(): ReturnType<typeof diskOf> {
    const { folder, measureDisk = diskOf } = this.#options;
    return measureDisk(dirname(folder.path));
  }

  #nextCheckMs(startMs: number): number {
    const nowMs = performance.now();
    return nowMs + (this.#options.checkEveryMs ?? Math.max(600_000, pausePerCheck * (nowMs - startMs)));
  }
}

class NoRoomError extends ArchiveUnavailableError {}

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

/** Returns the size of LevelDB's tables and logs. */
async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of (await readdir(directory)).filter((one) => /\.(?:ldb|log)$/.test(one)))
    bytes += (await unlessMissing(stat(join(directory, name))))?.size ?? 0;
  return bytes;
}
