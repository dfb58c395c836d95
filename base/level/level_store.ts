import { readdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Level } from 'level';
import { causesOf } from '../text/error_causes.ts';
import { isThere } from '../files/is_there.ts';
import { BackgroundCheck, forgetCheck, type CheckOptions } from './background_check.ts';
import { checkedCursor } from './checked_cursor.ts';
import { skipFileNumbers } from './file_numbers.ts';
import { isLacking, probeFileSystem } from './file_system_probe.ts';
import { holdDirectory } from './held_directory.ts';
import { createIfNew, markName } from './level_creation.ts';
import type {
  DatabaseOptions,
  LevelCursor,
  LevelDatabase,
  LevelOperation,
  LevelRange,
} from './level_database.ts';
import { CursorIterator, queuedCursor, type LevelIterator } from './level_iterator.ts';
import { LevelMemory, newestLog } from './level_memory.ts';
import { DirectoryLockedError, lockHolder } from './lock_holder.ts';
import { ownerFileName } from './owner_process.ts';
import { Ownership } from './ownership.ts';
import { RowCache } from './row_cache.ts';
import { openOnDiskThread } from './threads/disk_threads.ts';
import { createDirectories } from '../files/create_directories.ts';
import { DiskCalls } from '../files/disk_calls.ts';
import type { DirectoryLock } from '../files/file_system.ts';
import { makePrivateDirectory } from '../files/private_directory.ts';
import { hasCode, isNoSpace } from '../system_errors.ts';

export type { LevelIterator, LevelOperation, LevelRange };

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
  readonly #directory: string;
  readonly #level: LevelDatabase;
  /** Calls begin in their order, so a read that waits here doesn't see a later write. */
  readonly #calls: DiskCalls;
  readonly #check: BackgroundCheck | undefined;
  readonly #memory: LevelMemory;
  #rows: RowCache | undefined;
  #ownership: Ownership | undefined;
  readonly #reads = new Set<Promise<unknown>>();
  /** Reads that began before the last write ended. */
  #olderReads: readonly Promise<unknown>[] = [];
  #lastWrite: Promise<void> = Promise.resolve();
  #waitingWrites = 0;

  private constructor(level: LevelDatabase, parts: StoreParts) {
    this.#calls = parts.calls;
    this.#check = parts.check;
    this.#directory = parts.directory;
    this.#level = level;
    this.#memory = parts.memory;
    this.#rows = parts.rows;
  }

  /**
   * Opens the database in `directory` and locks it against other processes. Creates it if it is missing.
   * @throws DirectoryLockedError, LevelDamagedError, UnsuitableFileSystemError; with `options.check`, the errors of
   * `checkLevel`
   */
  static async open(directory: string, options: LevelStoreOptions = {}): Promise<LevelStore> {
    if (options.mustExist !== true) await makePrivateDirectory(directory);
    if (options.hasOwnerFile !== true) return LevelStore.#open(directory, options);
    const { ownership, locked: store } = await Ownership.take(directory, {
      lock: ({ wasSeized }) => LevelStore.#open(directory, { ...options, wasSeized }),
      requireUnlocked: () => requireUnlocked(directory),
    });
    store.#ownership = ownership;
    return store;
  }

  static async #open(directory: string, options: LevelStoreOptions): Promise<LevelStore> {
    await requireSuitableFileSystem(directory);
    const isNew = await createIfNew(directory);
    const calls = new DiskCalls({
      busy: (waiting) => new Error(`${waiting} reads of a Level are waiting already`),
    });
    const check = options.check && new BackgroundCheck(directory, { calls, options: options.check });
    await check?.beforeOpen().catch(async (error: unknown) => {
      // The files of a database that is in use change and vanish.
      const holder = await lockHolder(join(directory, 'LOCK'));
      throw holder === undefined ? error : new DirectoryLockedError(directory, holder);
    });
    const writeBufferSize = options.writeBufferBytes ?? 4 * 1024 * 1024;
    const open = async (): Promise<LevelDatabase> => {
      if (options.wasSeized === true && !isNew) {
        await requireUnlocked(directory);
        await skipFileNumbers(directory);
      }
      return openUnlocked(
        { directory, onDisk: directory },
        {
          compression: options.compression ?? true,
          cacheSize: options.cacheBytes ?? 8 * 1024 * 1024,
          writeBufferSize,
          createIfMissing: isNew,
        },
      );
    };
    const level = await open().catch(async (error: unknown) => {
      await check?.removeLinks();
      throw error;
    });
    await check?.afterOpen().catch(async (error: unknown) => {
      await level.close();
      throw error;
    });
    const rows = options.rowCacheBytes === undefined ? undefined : new RowCache(options.rowCacheBytes);
    const memory = new LevelMemory(directory, writeBufferSize);
    return new LevelStore(level, { directory, memory, rows, calls, check });
  }

  /**
   * Resolves with true when all files have passed the check that `open` began, and with false if the database is closed
   * before that or was opened without a check. Rejects with the errors of `checkLevel`. Reads and writes then throw the
   * same error, and so does the next `open`, unless it is damage that the options tolerate.
   */
  get checked(): Promise<boolean> {
    return this.#check?.result ?? Promise.resolve(false);
  }

  /** Number of rows that `get` and `getMany` found in the row cache, and didn't find there. */
  get cacheUse(): CacheUse {
    return this.#rows ?? { hits: 0, misses: 0 };
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#rows !== undefined) return (await this.getMany([key]))[0];
    return this.#ifOwned(this.#read([key], () => this.#level.get(key)));
  }

  /** Returns the values in the order of `keys`, as one consistent view. */
  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const load = (some: Uint8Array[]): Promise<(Uint8Array | undefined)[]> =>
      this.#read(some, () => this.#level.getMany(some));
    this.#check?.assertUsable();
    return this.#ifOwned(this.#rows === undefined ? load([...keys]) : this.#rows.read(keys, load));
  }

  /** Resolves when no other process can have taken the directory over; see `Ownership`. */
  async confirmOwner(): Promise<void> {
    await this.#ownership?.confirm();
  }

  /** Holds back what a read has found after a pause of the process, because a new owner may have changed it. */
  #ifOwned<T>(read: Promise<T>): Promise<T> {
    const ownership = this.#ownership;
    if (ownership?.isLeaseOver !== true) return read;
    return Promise.all([read, ownership.confirm()]).then(([result]) => result);
  }

  /**
   * Reads on the calling thread, and so blocks it while the disk hangs: a server must not use this. Writes never have to
   * wait for such a read, because it creates no snapshot. It doesn't wait for the check of the tables.
   */
  getSync(key: Uint8Array): Uint8Array | undefined {
    if (this.#level.getSync === undefined) throw new TypeError('the Level is on another thread');
    return this.#level.getSync(key);
  }

  /**
   * Returns the rows in order of their keys, as they are at the time of this call. Close the iterator, or read it to
   * the end with `for await` or `all`.
   */
  iterate(range: LevelRange = {}): LevelIterator<[Uint8Array, Uint8Array]> {
    return this.#iterator(this.#level.rows(range), { range, keyOf: ([key]) => key });
  }

  /** Like `iterate`, without the values. */
  keys(range: LevelRange = {}): LevelIterator<Uint8Array> {
    return this.#iterator(this.#level.keys(range), { range, keyOf: (key) => key });
  }

  #iterator<T>(
    cursor: LevelCursor<T>,
    reading: { readonly range: LevelRange; readonly keyOf: (item: T) => Uint8Array },
  ): LevelIterator<T> {
    const check = this.#check;
    const calls = queuedCursor(cursor, this.#calls);
    const queued = { ...calls, nextv: (size: number) => this.#ifOwned(calls.nextv(size)) };
    return new CursorIterator(
      check?.isPending === true ? checkedCursor(queued, { ...reading, check }) : queued,
    );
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
    const location = this.#directory;
    let compacted = Promise.resolve();
    await this.#inTurn(async () => {
      await Promise.allSettled(this.#olderReads);
      const log = await newestLog(location);
      compacted = this.#calls.runEssential(() => this.#level.compactRange(first, last));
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
    this.#check?.assertUsable();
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
    const close = async (): Promise<void> => {
      await this.#calls.runEssential(() => this.#level.close());
      await this.#check?.close();
    };
    await (this.#ownership?.release(close) ?? close());
  }

  async #read<T>(keys: readonly Uint8Array[], action: () => Promise<T>): Promise<T> {
    const read = this.#calls.run(action);
    this.#reads.add(read);
    try {
      return await read;
    } finally {
      this.#reads.delete(read);
      // This comes after the read, which must not see a later write. Its error explains that of the read, if any.
      if (this.#check?.isPending === true)
        await this.#check.cover(keys.map((key) => ({ first: key, last: key })));
    }
  }

  async #write(operations: readonly LevelOperation[], sync: boolean): Promise<void> {
    // Waiting for reads needs no timeout: each is one call of LevelDB, and a disk that does not answer it would not
    // answer the write either.
    if (await this.#memory.mayMove()) await Promise.allSettled(this.#olderReads);
    const batch = (): Promise<void> => this.#level.batch(operations, sync);
    const write = (): Promise<void> =>
      this.#calls.runEssential(() => this.#ownership?.guard(batch, { isDurable: sync }) ?? batch());
    try {
      await (this.#rows === undefined ? write() : this.#rows.write(operations, write));
    } finally {
      this.#olderReads = [...this.#reads];
      this.#memory.wrote(operations);
    }
  }
}

/** Opens a database for LevelStore, whose rules it doesn't enforce by itself. */
export async function openOnThisThread(directory: string, options: DatabaseOptions): Promise<LevelDatabase> {
  await using undo = new AsyncDisposableStack();
  const { path, explain } = undo.use(await holdDirectory(directory));
  const level = new Level<Uint8Array, Uint8Array>(path, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    ...options,
  });
  await level.open().catch(named);
  const held = undo.move();

  /** Adds the directory to an error. A process has many databases, and LevelDB often doesn't say which one has failed. */
  function named(error: unknown): never {
    explain(error);
    const root = causesOf(error).at(-1);
    if (root !== undefined && !root.message.includes(directory))
      root.message = `${directory}: ${root.message}`;
    throw error;
  }

  /** Creates an iterator that holds no snapshot. LevelDB needs the snapshot only while it creates the iterator. */
  function withoutSnapshot<T>(
    make: (snapshot: ReturnType<typeof level.snapshot>) => LevelCursor<T>,
  ): LevelCursor<T> {
    const snapshot = level.snapshot();
    // Otherwise, `level` would keep the snapshot during each read of the iterator, or refuse the read.
    snapshot.ref = () => undefined;
    snapshot.unref = () => undefined;
    try {
      const cursor = make(snapshot);
      return {
        nextv: (size) => cursor.nextv(size).catch(named),
        seek: (target) => cursor.seek(target),
        close: () => cursor.close(),
      };
    } finally {
      // LevelDB releases the snapshot during this call, before anything else can run.
      void snapshot.close();
    }
  }

  return {
    get: (key) => level.get(key).catch(named),
    getMany: (keys) => level.getMany([...keys]).catch(named),
    getSync: (key) => level.getSync(key),
    rows: (range) =>
      withoutSnapshot((snapshot) => level.iterator<Uint8Array, Uint8Array>({ ...range, snapshot })),
    keys: (range) => withoutSnapshot((snapshot) => level.keys<Uint8Array>({ ...range, snapshot })),
    batch: (operations, sync) => level.batch([...operations], { sync }).catch(named),
    // On Node.js, `Level` is the class of classic-level, which has this method too.
    compactRange: (first, last) =>
      (level as unknown as Pick<LevelDatabase, 'compactRange'>).compactRange(first, last).catch(named),
    close: () => level.close().then(() => held.disposeAsync(), named),
  };
}

/**
 * Maximum number of waiting batches. Much higher than any caller needs, because each caller waits for its batches
 * before it writes more.
 */
const maxWaitingWrites = 1000;

export type CacheUse = Readonly<Pick<RowCache, 'hits' | 'misses'>>;

interface StoreParts {
  readonly directory: string;
  readonly memory: LevelMemory;
  readonly rows: RowCache | undefined;
  readonly calls: DiskCalls;
  readonly check: BackgroundCheck | undefined;
}

export interface LevelStoreOptions {
  /**
   * Checks all files, most of them in the background. No read returns anything from a file that hasn't passed. Default:
   * nothing is checked.
   */
  readonly check?: CheckOptions;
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
  /** Whether a missing directory is an error, instead of being created. Default false. */
  readonly mustExist?: boolean;
  /** Whether other processes are also kept out by `Ownership`. A database beside a log has the log's. Default false. */
  readonly hasOwnerFile?: boolean;
  /** For a database beside a log: whether the log was taken from a process that may only be paused. Default false. */
  readonly wasSeized?: boolean | undefined;
}

/** Options of a database that has next to no rows. */
const smallest = { writeBufferSize: 64 * 1024, cacheSize: 0 };

/**
 * Checks the file system of a directory that no other process uses. A full disk passes, because it must still start.
 * @throws UnsuitableFileSystemError
 */
export async function requireSuitableFileSystem(directory: string): Promise<void> {
  await probeFileSystem(directory, (folder) =>
    openUnlocked({ directory: folder, onDisk: directory }, smallest),
  ).catch((error: unknown) => {
    if (!isLevelFull(error)) throw error;
  });
}

/**
 * Opens a Level database.
 * @throws DirectoryLockedError that names the process that has it open
 */
async function openUnlocked(
  place: { readonly directory: string; readonly onDisk: string },
  options: DatabaseOptions,
): Promise<LevelDatabase> {
  const { directory } = place;
  const lock = join(directory, 'LOCK');
  // LevelDB would detect this too, but it then closes a second descriptor of the file, and the process would lose its
  // lock.
  if ((await lockHolder(lock)) === process.pid) throw new DirectoryLockedError(directory, process.pid);
  try {
    return (await openOnDiskThread(place, options)) ?? (await openOnThisThread(directory, options));
  } catch (error) {
    const isLocked = error instanceof Error && hasCode(error.cause, 'LEVEL_LOCKED') && !isLacking(error);
    throw isLocked ? new DirectoryLockedError(directory, await lockHolder(lock)) : error;
  }
}

/**
 * Locks `directory` until `release` is called or the process ends. The lock is that of an empty Level database, which
 * is created there, and its owner file.
 * @throws DirectoryLockedError
 */
export async function holdLevelLock(directory: string): Promise<DirectoryLock> {
  await createDirectories(directory);
  const { ownership, locked } = await Ownership.take(directory, {
    lock: () => openLockLevel(directory),
    requireUnlocked: () => requireUnlocked(directory),
  });
  return {
    wasSeized: ownership.wasSeized,
    guard: (write, options) => ownership.guard(write, options),
    release: () => ownership.release(() => locked.close()),
  };
}

function openLockLevel(directory: string): Promise<LevelDatabase> {
  const open = (): Promise<LevelDatabase> =>
    openUnlocked({ directory, onDisk: dirname(directory) }, smallest);
  return open().catch(async (error: unknown) => {
    if (error instanceof DirectoryLockedError || isLevelFull(error)) throw error;
    // LevelDB takes the lock before it reads anything, so this error does not mean that somebody holds it. The lock's
    // database is damaged, as a power cut can leave it. It contains no data, so delete it.
    await emptyLevel(directory);
    return open();
  });
}

/**
 * Makes sure that no process has a database open now. The database is not read, so it may be damaged.
 * @throws DirectoryLockedError
 */
export async function requireUnused(directory: string): Promise<void> {
  const tryLock = (): Promise<void> => requireUnlocked(directory);
  const lock = (): Promise<Pick<LevelDatabase, 'close'>> =>
    tryLock().then(() => ({ close: () => Promise.resolve() }));
  const { ownership } = await Ownership.take(directory, { lock, requireUnlocked: tryLock });
  await ownership.release(() => Promise.resolve());
}

/**
 * Tries the system's lock on a database, which is neither read nor changed. All other errors are left to its opening.
 * @throws DirectoryLockedError
 */
export async function requireUnlocked(directory: string): Promise<void> {
  // LevelDB takes the lock before it finds that no database fits these options.
  const options = { ...smallest, createIfMissing: false, errorIfExists: true };
  await openUnlocked({ directory, onDisk: directory }, options).then(
    (level) => level.close(),
    (error: unknown) => {
      if (error instanceof DirectoryLockedError) throw error;
    },
  );
}

/** Whether only LevelStore has written to the Level database in `directory`. */
export function isWrittenSafely(directory: string): Promise<boolean> {
  return isThere(join(directory, markName));
}

/** Whether `directory` contains a Level database. */
export function hasLevel(directory: string): Promise<boolean> {
  return isThere(join(directory, 'CURRENT'));
}

/** Deletes the files of a Level database, which must be closed. */
export async function destroyLevel(directory: string): Promise<void> {
  await using _ = await holdDirectory(directory);
  for (const name of [markName, ownerFileName]) await rm(join(directory, name), { force: true });
  await forgetCheck(directory);
  // On Node.js, `Level` is the class of classic-level. The types of `level` only contain what browsers support too.
  await (Level as unknown as { destroy(location: string): Promise<void> }).destroy(directory);
}

/** Like `destroyLevel`, but keeps the directory, which must exist. */
export async function emptyLevel(directory: string): Promise<void> {
  // Without its mark, what a crash leaves of the database is not trusted.
  await rm(join(directory, markName), { force: true });
  for (const name of await readdir(directory)) if (LEVEL_FILE.test(name)) await rm(join(directory, name));
  await forgetCheck(directory);
}

const LEVEL_FILE = /^(?:CURRENT|LOCK|LOG|LOG\.old|MANIFEST-\d+|\d+\.(?:log|ldb|sst|dbtmp))$/;
const FULL = /no space|disk quota/i;

/** Whether a Level database could not be opened because the disk is full. */
export function isLevelFull(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  return isNoSpace(error) || (cause instanceof Error && FULL.test(cause.message));
}
