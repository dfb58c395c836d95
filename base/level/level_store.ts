import { rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Level } from 'level';
import { LevelMemory, newestLog } from './level_memory.ts';
import { DirectoryLockedError, lockHolder } from './lock_holder.ts';
import { RowCache } from './row_cache.ts';
import { syncDirectory } from '../files/durable_files.ts';
import { makePrivateDirectory } from '../files/private_directory.ts';
import { hasCode } from '../files/system_errors.ts';

/**
 * The only access to LevelDB databases in this project. Nothing else may import `level`; lint enforces that.
 *
 * LevelDB 1.20, which `level` includes, can lose the newest version of a row (google/leveldb#320). If a compaction sees
 * a snapshot, it keeps two versions of a row that was changed after the snapshot. If one of its output files ends
 * between the two, a later compaction may move the newer version below the older one. From then on, `get` returns the
 * older version, or a deleted row is back. `level` creates a snapshot for each iterator, `get` and `getMany`, so
 * ordinary reads are enough to cause this.
 *
 * The rule that prevents it: no snapshot may be older than the contents of the tables. Then a compaction keeps only one
 * version of each row.
 * - Iterators release their snapshot as soon as they are created. They still see the rows of that moment, however long
 *   they live: LevelDB keeps the files and the memory that an iterator reads.
 * - `get` and `getMany` cannot release their snapshot early. But rows reach the tables only when LevelDB starts a new
 *   memory table, at the start of a write, together with all rows written before. A write that may start a new memory
 *   table first waits for the reads that are older than these rows.
 * - `compact` starts a new memory table too. It waits for the same reads, and no write runs until that table has begun.
 * - There is only one write at a time.
 */
export class LevelStore {
  readonly #level: Database;
  readonly #memory: LevelMemory;
  #rows: RowCache | undefined;
  readonly #reads = new Set<Promise<unknown>>();
  /** Reads that began before the last write ended. */
  #olderReads: readonly Promise<unknown>[] = [];
  #lastWrite: Promise<void> = Promise.resolve();
  #waitingWrites = 0;

  private constructor(
    level: Database,
    parts: { readonly memory: LevelMemory; readonly rows: RowCache | undefined },
  ) {
    this.#level = level;
    this.#memory = parts.memory;
    this.#rows = parts.rows;
  }

  /**
   * Opens the database in `directory` and locks it against other processes. Creates it if it is missing.
   * @throws DirectoryLockedError
   */
  static async open(directory: string, options: LevelStoreOptions = {}): Promise<LevelStore> {
    await makePrivateDirectory(directory);
    if (!(await hasLevel(directory))) await markNew(directory);
    const writeBufferSize = options.writeBufferBytes ?? 4 * 1024 * 1024;
    const level = await openUnlocked(
      directory,
      (): Database =>
        new Level(directory, {
          keyEncoding: 'view',
          valueEncoding: 'view',
          compression: options.compression ?? true,
          cacheSize: options.cacheBytes ?? 8 * 1024 * 1024,
          writeBufferSize,
        }),
    );
    const rows = options.rowCacheBytes === undefined ? undefined : new RowCache(options.rowCacheBytes);
    return new LevelStore(level, { memory: new LevelMemory(directory, writeBufferSize), rows });
  }

  /** Number of rows that `get` and `getMany` found in the row cache, and didn't find there. */
  get cacheUse(): CacheUse {
    return this.#rows ?? { hits: 0, misses: 0 };
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#rows !== undefined) return (await this.getMany([key]))[0];
    // The declared type of `level` omits that a missing row is undefined.
    return this.#read(this.#level.get(key));
  }

  /** Returns the values in the order of `keys`, as one consistent view. */
  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const load = (some: Uint8Array[]): Promise<(Uint8Array | undefined)[]> =>
      this.#read(this.#level.getMany(some));
    return this.#rows === undefined ? load([...keys]) : this.#rows.read(keys, load);
  }

  /**
   * Reads on the calling thread. This is fast for data in memory, but blocks the whole process while it waits for a
   * disk. Writes never have to wait for such a read, because it creates no snapshot.
   */
  getSync(key: Uint8Array): Uint8Array | undefined {
    return this.#level.getSync(key);
  }

  /**
   * Returns the rows in order of their keys, as they are at the time of this call. Close the iterator, or read it to
   * the end with `for await` or `all`.
   */
  iterate(range: LevelRange = {}): LevelIterator<[Uint8Array, Uint8Array]> {
    return this.#withoutSnapshot((snapshot) =>
      this.#level.iterator<Uint8Array, Uint8Array>({ ...range, snapshot }),
    );
  }

  /** Like `iterate`, without the values. */
  keys(range: LevelRange = {}): LevelIterator<Uint8Array> {
    return this.#withoutSnapshot((snapshot) => this.#level.keys<Uint8Array>({ ...range, snapshot }));
  }

  /** Writes all operations atomically; durably unless `sync` is false. Batches are written one after another. */
  async batch(
    operations: readonly LevelOperation[],
    options: { readonly sync?: boolean } = {},
  ): Promise<void> {
    await this.#inTurn(() => this.#write(operations, options.sync ?? true));
  }

  /**
   * Rewrites the tables with keys from `first` to `last`, which frees the disk space of deleted and replaced rows. Reads
   * and writes go on meanwhile.
   */
  async compact(first: Uint8Array, last: Uint8Array): Promise<void> {
    await this.#compactRange(first, last);
    // LevelDB rewrites a table of the lowest level only if a newer table overlaps it, and it may have put its memory there
    // with rows and their deletions. Writing the two ends again, unchanged, makes such a newer table.
    await this.#inTurn(async () => {
      const same = async (key: Uint8Array): Promise<LevelOperation> => {
        const value = await this.get(key);
        return value === undefined ? { type: 'del', key } : { type: 'put', key, value };
      };
      await this.#write([await same(first), await same(last)], true);
    });
    await this.#compactRange(first, last);
  }

  async #compactRange(first: Uint8Array, last: Uint8Array): Promise<void> {
    const { location } = this.#level;
    let compacted = Promise.resolve();
    await this.#inTurn(async () => {
      await Promise.allSettled(this.#olderReads);
      const log = await newestLog(location);
      compacted = (this.#level as unknown as Compacting).compactRange(first, last);
      const ended = Promise.allSettled([compacted]).then(() => true);
      try {
        while (!(await Promise.race([ended, sleep(1, false)])) && (await newestLog(location)) === log);
      } catch (error) {
        // It is unknown whether the new memory table has begun, so no write may run yet.
        await ended;
        throw error;
      }
    });
    await compacted;
  }

  /** Runs the action after all earlier writes, and before all later ones. */
  async #inTurn(action: () => Promise<void>): Promise<void> {
    if (this.#waitingWrites >= maxWaitingWrites) {
      throw new Error(`${maxWaitingWrites} batches of a Level are waiting already`);
    }
    this.#waitingWrites++;
    const write = this.#lastWrite.then(action);
    // The caller gets the error. The next write does not depend on this one.
    this.#lastWrite = write.catch(() => undefined);
    try {
      await write;
    } finally {
      this.#waitingWrites--;
    }
  }

  /** Finishes the current writes and closes the database, including open iterators. */
  async close(): Promise<void> {
    await this.#lastWrite;
    // Reads of a closed database must fail.
    this.#rows = undefined;
    await this.#level.close();
  }

  async #read<T>(read: Promise<T>): Promise<T> {
    this.#reads.add(read);
    try {
      return await read;
    } finally {
      this.#reads.delete(read);
    }
  }

  async #write(operations: readonly LevelOperation[], sync: boolean): Promise<void> {
    // Waiting for reads needs no timeout: each is one call of LevelDB, and a disk that does not answer it would not
    // answer the write either.
    if (await this.#memory.mayMove()) await Promise.allSettled(this.#olderReads);
    const write = (): Promise<void> => this.#level.batch([...operations], { sync });
    try {
      await (this.#rows === undefined ? write() : this.#rows.write(operations, write));
    } finally {
      this.#olderReads = [...this.#reads];
      this.#memory.wrote(operations);
    }
  }

  /** Creates an iterator that holds no snapshot. LevelDB needs the snapshot only while it creates the iterator. */
  #withoutSnapshot<T>(make: (snapshot: Snapshot) => T): T {
    const snapshot = this.#level.snapshot();
    // Otherwise, `level` would keep the snapshot during each read of the iterator, or refuse the read.
    snapshot.ref = () => undefined;
    snapshot.unref = () => undefined;
    try {
      return make(snapshot);
    } finally {
      // LevelDB releases the snapshot during this call, before anything else can run.
      void snapshot.close();
    }
  }
}

type Database = Level<Uint8Array, Uint8Array>;
/** On Node.js, `Level` is the class of classic-level, which has this method too. */
interface Compacting {
  compactRange(first: Uint8Array, last: Uint8Array): Promise<void>;
}
type Snapshot = ReturnType<Database['snapshot']>;

/**
 * Maximum number of waiting batches. Much higher than any caller needs, because each caller waits for its batches
 * before it writes more.
 */
const maxWaitingWrites = 1000;

export type CacheUse = Readonly<Pick<RowCache, 'hits' | 'misses'>>;

export interface LevelStoreOptions {
  /** Memory for the most recently read rows. Default: none are kept. */
  readonly rowCacheBytes?: number;
  /** Memory for cached blocks of tables. Default 8 MiB. */
  readonly cacheBytes?: number;
  /**
   * Size of the rows that are collected in memory before they are written to a table. Default 4 MiB, at least 64 KiB.
   */
  readonly writeBufferBytes?: number;
  /** Whether tables are compressed. Default true. */
  readonly compression?: boolean;
}

export type LevelOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

export interface LevelRange {
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
  readonly reverse?: boolean;
  readonly limit?: number;
  /** Approximate size of the rows that are read in one call on the thread pool. */
  readonly highWaterMarkBytes?: number;
}

/** A consistent view of the rows or keys of a database. */
export interface LevelIterator<T> extends AsyncIterable<T> {
  /** Returns up to `size` items; none at the end. */
  nextv(size: number): Promise<T[]>;
  /** Returns all remaining items and closes the iterator. */
  all(): Promise<T[]>;
  /** Continues at the first key that is not before `target`. May wait for the disk on the calling thread. */
  seek(target: Uint8Array): void;
  close(): Promise<void>;
}

/**
 * Opens a Level database.
 * @throws DirectoryLockedError that names the process that has it open
 */
async function openUnlocked<T extends { open(): Promise<void> }>(
  directory: string,
  make: () => T,
): Promise<T> {
  const lock = join(directory, 'LOCK');
  // LevelDB would detect this too, but it then closes a second descriptor of the file, and the process would lose its
  // lock.
  if ((await lockHolder(lock)) === process.pid) throw new DirectoryLockedError(directory, process.pid);
  try {
    // `level` starts to open the database when the object is created.
    const level = make();
    await level.open();
    return level;
  } catch (error) {
    const isLocked = error instanceof Error && hasCode(error.cause, 'LEVEL_LOCKED');
    throw isLocked ? new DirectoryLockedError(directory, await lockHolder(lock)) : error;
  }
}

/**
 * Locks `directory` until `release` is called or the process ends. The lock is that of an empty Level database, which
 * is created there.
 * @throws DirectoryLockedError
 */
export async function holdLevelLock(directory: string): Promise<{ readonly release: () => Promise<void> }> {
  const holder = await openUnlocked(
    directory,
    () => new Level(directory, { writeBufferSize: 64 * 1024, cacheSize: 0 }),
  );
  return { release: () => holder.close() };
}

/**
 * An empty file next to LevelDB's files. It means that only LevelStore has written to this database. It is created
 * before the first row. Databases without it were written by older versions, and some of their rows may read as an
 * older value.
 */
const markName = 'LEVELSTORE';

async function markNew(directory: string): Promise<void> {
  await writeFile(join(directory, markName), '');
  await syncDirectory(directory);
}

/** Whether only LevelStore has written to the Level database in `directory`. */
export function isWrittenSafely(directory: string): Promise<boolean> {
  return exists(join(directory, markName));
}

/** Whether `directory` contains a Level database. */
export function hasLevel(directory: string): Promise<boolean> {
  return exists(join(directory, 'CURRENT'));
}

async function exists(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw error;
  }
}

/** Deletes the files of a Level database, which must be closed. */
export async function destroyLevel(directory: string): Promise<void> {
  await rm(join(directory, markName), { force: true });
  // On Node.js, `Level` is the class of classic-level. The types of `level` only contain what browsers support too.
  await (Level as unknown as { destroy(location: string): Promise<void> }).destroy(directory);
}

const FULL = /no space|disk quota/i;

/** Whether a Level database could not be opened because the disk is full. */
export function isLevelFull(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  return cause instanceof Error && FULL.test(cause.message);
}
