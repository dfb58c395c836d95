import { randomBytes, randomInt } from 'node:crypto';
import type { BytesLevel, LevelOperation } from '../../../s3db/tables/level_tables.ts';
import { namesOf } from './archive_folder.ts';
import type { ArchivedPlace, OpenedLevel } from './compare.ts';
import { operationsOf, type Entry, type Position } from './entries.ts';
import { JournalWriter } from './journal.ts';
import { requireRoom, type ArchiveDisk } from './room.ts';

interface ChainOptions extends ArchiveDisk, Pick<ArchivedPlace, 'run' | 'logger'> {
  /** Called when the chain has ended, because it can't take every write any more. */
  readonly onYield: (cause: unknown) => void;
}

/** Longest time for which an entry is only in the page cache. */
const syncMs = 1000;

/**
 * Sends each write of a database to its journal at the same time, and keeps the head true. No failure of the archive
 * fails a write: the chain then ends, and the writes go to the database alone until a new one is begun.
 */
export class ChainWriter {
  readonly #level: BytesLevel;
  readonly #options: ChainOptions;
  readonly #term = randomInt(2 ** 32);
  #run: number;
  #position: Position;
  #chain = 0;
  /** Undefined while no chain goes on. */
  #journal: JournalWriter | undefined;
  #appendedBytes = 0;
  #lastTurn: Promise<unknown> = Promise.resolve();
  #syncTimer: NodeJS.Timeout | undefined;

  constructor({ level, position }: OpenedLevel, options: ChainOptions) {
    this.#level = level;
    this.#options = options;
    this.#run = options.run;
    this.#position = position ?? { history: randomBytes(8).toString('hex'), index: 0, term: 0, timeMs: 0 };
  }

  /** Number of the chain that has every write; undefined if there is none. */
  get chain(): number | undefined {
    return this.#journal === undefined ? undefined : this.#chain;
  }

  /** Position of the last write that has begun. */
  get position(): Position {
    return this.#position;
  }

  /** Size of all entries since the start. */
  get appendedBytes(): number {
    return this.#appendedBytes;
  }

  /** Goes on with a chain, and gives it the entries that it lacks. No write may have begun. */
  async resume({ chain, lacking }: NonNullable<OpenedLevel['continues']>): Promise<void> {
    const { folder } = this.#options;
    [this.#chain, this.#journal] = [chain, new JournalWriter(folder, chain)];
    await this.#orYield(async (journal) => {
      const end = this.#position.index - lacking.length;
      const files = (await folder.list()).journals.filter((one) => one.chain === chain);
      // These files have no entry that can be read, or the journal would go on after that.
      await folder.remove(namesOf({ journals: files.filter(({ after }) => after >= end) }));
      const last = files.findLast(({ after }) => after < end);
      if (last !== undefined) await journal.syncFormer(last);
    });
    for (const entry of lacking) await this.#append(entry);
    await this.#writeHead({ isClosed: false });
  }

  /** Begins a chain with a number above `newest`. */
  begin(newest: number): Promise<void> {
    return this.#inTurn(async () => {
      this.#chain = 1 + Math.max(this.#chain, newest);
      this.#journal = new JournalWriter(this.#options.folder, this.#chain);
      // Without a write of its own, a copy from before an older release's writes would have the position of the base.
      await this.#write([]);
      await this.#writeHead({ isClosed: false });
    });
  }

  /** Writes to the database, durably, and to the journal. */
  batch(operations: readonly LevelOperation[]): Promise<void> {
    return this.#inTurn(() => this.#write(operations));
  }

  /** Resolves when all writes that have begun are durable in the journal, or the chain has ended. */
  async sync(): Promise<void> {
    await this.#lastTurn;
    const { chain } = this;
    await this.#journal?.sync().catch((error: unknown) => this.end(chain, error));
  }

  /** Notes that `fs/run` has counted this start. */
  noteRun(run: number): Promise<void> {
    this.#run = run;
    return this.#inTurn(() => this.#writeHead({ isClosed: false }));
  }

  /** Calls `look` between two writes. With `endsFile`, the journal is durable then, and goes on in a new file. */
  between<T>(look: () => T, { endsFile = false } = {}): Promise<T> {
    return this.#inTurn(async () => {
      if (endsFile) await this.#orYield((journal) => journal.endFile());
      return look();
    });
  }

  /** Ends a chain, unless it has ended already. */
  end(chain: number | undefined, cause: unknown): Promise<void> {
    return this.#inTurn(async () => {
      if (chain === this.chain) await this.#yield(cause);
    });
  }

  /** Completes the chain. No write may follow. */
  async close(): Promise<void> {
    await this.#inTurn(async () => {
      await this.#writeHead({ isClosed: true });
      this.#journal = undefined;
    });
    clearTimeout(this.#syncTimer);
  }

  #inTurn<T>(action: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(action);
    // The caller gets the error.
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }

  async #write(operations: readonly LevelOperation[]): Promise<void> {
    await this.#level.confirmOwner();
    const { history, index } = this.#position;
    this.#position = { history, index: index + 1, term: this.#term, timeMs: Date.now() };
    const entry = { position: this.#position, operations };
    const results = await Promise.allSettled([this.#level.batch(operationsOf(entry)), this.#append(entry)]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  #append(entry: Entry): Promise<void> {
    return this.#orYield(async (journal) => {
      const sizeBytes = await journal.append(entry);
      this.#appendedBytes += sizeBytes;
      this.#syncTimer ??= setTimeout(() => void this.#syncLater(), syncMs).unref();
    });
  }

  async #syncLater(): Promise<void> {
    this.#syncTimer = undefined;
    const { chain } = this;
    await this.sync();
    // The second half of the reserve is for deletions.
    await requireRoom(this.#options, { reserves: 0.5 }).catch((error: unknown) => this.end(chain, error));
  }

  /** Ends the journal's file, so that the position is durable in it. Needs the turn. */
  #writeHead({ isClosed }: { readonly isClosed: boolean }): Promise<void> {
    return this.#orYield(async (journal) => {
      await journal.endFile();
      await this.#level.confirmOwner();
      const head = { chain: this.#chain, run: this.#run, position: this.#position, isClosed };
      await this.#options.folder.writeHead(head);
    });
  }

  /** Runs a step of the chain, if there is one, and ends the chain if the step fails. Needs the turn. */
  async #orYield(step: (journal: JournalWriter) => Promise<void>): Promise<void> {
    if (this.#journal !== undefined) await step(this.#journal).catch((error: unknown) => this.#yield(error));
  }

  /** Needs the turn, because the head must be gone before a write is acknowledged without the journal. */
  async #yield(cause: unknown): Promise<void> {
    const { folder, logger, onYield } = this.#options;
    const journal = this.#journal;
    if (journal === undefined) return;
    this.#journal = undefined;
    onYield(cause);
    // After a takeover, the head is the new owner's.
    await Promise.allSettled([this.#level.confirmOwner()]);
    for (const result of await Promise.allSettled([folder.removeHead(), journal.endFile()])) {
      if (result.status === 'rejected' && result.reason !== cause)
        logger.error(
          { err: result.reason as unknown, folder: folder.path },
          "the archive's chain could not be ended",
        );
    }
  }
}
