import { chmod, mkdir, readdir, readlink, realpath, rename, rm, stat } from 'node:fs/promises';
import { freeSpaceOf } from '../files/free_space.ts';
import { basename, dirname, join, resolve } from 'node:path';
import { unlessMissing } from '../system_errors.ts';
import { LevelDamagedError } from './damage.ts';
import { checkLevel } from './level_check.ts';
import { destroyLevel, hasLevel, holdLevelLock, isWrittenSafely, LevelStore } from './level_store.ts';
import { syncDirectory } from '../files/durable_files.ts';

/**
 * Options for rebuilding a Level database that an older version of this program wrote, without `LevelStore`. In such a
 * database, `get` may return an outdated value. A scan finds the newest value of each row, so a rebuild copies all rows
 * into a new database with one scan.
 */
export interface RebuildOptions {
  /** Called at the beginning, every few seconds, and at the end. */
  readonly onProgress?: ((progress: RebuildProgress) => void) | undefined;
  /** Returns the free space on the disk of a directory. Default: asks the system. */
  readonly freeBytes?: (directory: string) => Promise<number>;
}

export interface RebuildProgress {
  readonly directory: string;
  readonly rows: number;
  readonly copiedBytes: number;
  /** Size of the files to copy, which also contain old versions of rows. */
  readonly totalBytes: number;
  readonly ended: boolean;
}

/** Thrown when there is not enough space to rebuild a database. Nothing was changed. */
export class RebuildSpaceError extends Error {
  override readonly name = 'RebuildSpaceError';

  constructor(directory: string, space: { readonly neededBytes: number; readonly freeBytes: number }) {
    super(
      `${directory} must be rebuilt once by this version, for which its disk needs ${mebibytes(space.neededBytes)} MiB ` +
        `of free space; ${mebibytes(space.freeBytes)} MiB are free. Nothing was changed: free some space and start again`,
    );
  }
}

/** Space that a rebuild needs in addition to the copy: a log and a table that is being written. */
const spareBytes = 64 * 1024 * 1024;
const pageRows = 5000;
const pageBytes = 1024 * 1024;
const progressIntervalMs = 5000;

/**
 * Copies all rows of the Level database in `from` into a new one in the empty directory `to`. The copy is checked and
 * durable when this resolves.
 * @throws RebuildSpaceError, LevelDamagedError for either database; `from` is unchanged
 */
export async function copyLevel(from: string, to: string, options: RebuildOptions = {}): Promise<void> {
  await checkLevel(from);
  const totalBytes = await sizeOf(from);
  const neededBytes = totalBytes + spareBytes;
  const free = options.freeBytes ?? freeSpaceOf;
  const freeBytes = await free(to);
  if (freeBytes < neededBytes) throw new RebuildSpaceError(from, { neededBytes, freeBytes });
  try {
    const old = await LevelStore.open(from);
    try {
      // Create the iterator first: later compactions do not change what it reads.
      const rows = old.iterate({ highWaterMarkBytes: pageBytes });
      await copyRows(rows, { from, to, totalBytes, onProgress: options.onProgress });
    } finally {
      await old.close();
    }
  } catch (error) {
    const left = await free(to);
    // LevelDB's errors have no code for a full disk, so check the free space.
    if (left < spareBytes) throw new RebuildSpaceError(from, { neededBytes, freeBytes: left });
    throw error;
  }
  try {
    await checkLevel(to);
  } catch (error) {
    if (!(error instanceof LevelDamagedError)) throw error;
    // Do not set `cause`: callers would believe that the original database is damaged, but only the copy is.
    throw new Error(`the copy of ${from} can't be read back (${error.message}): is its disk all right?`);
  }
}

async function copyRows(
  rows: ReturnType<LevelStore['iterate']>,
  copy: {
    readonly from: string;
    readonly to: string;
    readonly totalBytes: number;
    readonly onProgress: RebuildOptions['onProgress'];
  },
): Promise<void> {
  let [count, copiedBytes, reportedAt] = [0, 0, performance.now()];
  const report = (ended: boolean): void => {
    const { from: directory, totalBytes } = copy;
    copy.onProgress?.({ directory, rows: count, copiedBytes, totalBytes, ended });
  };
  report(false);
  const target = await LevelStore.open(copy.to, { writeBufferBytes: 16 * 1024 * 1024 });
  try {
    for (;;) {
      const page = await rows.nextv(pageRows);
      if (page.length === 0) break;
      await target.batch(page.map(([key, value]) => ({ type: 'put', key, value })));
      count += page.length;
      for (const [key, value] of page) copiedBytes += key.length + value.length;
      if (performance.now() - reportedAt < progressIntervalMs) continue;
      report(false);
      reportedAt = performance.now();
    }
  } finally {
    await target.close();
  }
  report(true);
}

/** Thrown when a Level database cannot be replaced by its copy, because a mount point cannot be renamed. */
export class RebuildImpossibleError extends Error {
  override readonly name = 'RebuildImpossibleError';
}

/** Whether an older version of this program, without LevelStore, wrote the Level database in `directory`. */
export async function needsRebuild(directory: string): Promise<boolean> {
  return (await hasLevel(directory)) && !(await isWrittenSafely(directory));
}

/**
 * Opens the Level database in `directory`. If an older version wrote it, rebuilds it first. The new database is created
 * next to the old one and replaces it with two renames. After a crash, the next call repairs what is left. The old
 * database is deleted last.
 * @throws RebuildSpaceError, LevelDamagedError, RebuildImpossibleError; the database is then unchanged
 */
export async function openRebuilt(
  directory: string,
  open: (directory: string) => Promise<LevelStore>,
  options: RebuildOptions = {},
): Promise<LevelStore> {
  const place = await placeOf(directory);
  const old = `${place}.old`;
  // Held until the new database is open, which has its own lock. A crash can leave the files of this lock behind.
  const lock = `${place}.rebuild-lock`;
  const isInterrupted = (await isThere(old)) || (await isThere(lock));
  if (!isInterrupted && !(await needsRebuild(place))) return open(place);
  const { release } = await holdLevelLock(lock);
  try {
    if (await isThere(old)) await endReplacement(place, old);
    if (await needsRebuild(place)) await replace(place, old, options);
    const store = await open(place);
    await rm(old, { recursive: true, force: true });
    return store;
  } finally {
    await release();
    await destroyLevel(lock);
  }
}

async function replace(place: string, old: string, options: RebuildOptions): Promise<void> {
  const parent = dirname(place);
  const { dev, mode } = await stat(place);
  if (dev !== (await stat(parent)).dev) {
    throw new RebuildImpossibleError(`${place} is the mount point of a disk, so that it can't be renamed`);
  }
  const copy = `${place}.rebuilding`;
  await rm(copy, { recursive: true, force: true });
  await mkdir(copy);
  try {
    await chmod(copy, mode);
    await copyLevel(place, copy, options);
    await syncDirectory(copy);
  } catch (error) {
    await rm(copy, { recursive: true, force: true });
    throw error;
  }
  await rename(place, old);
  await rename(copy, place);
  await syncDirectory(parent);
}

/**
 * Finishes a replacement after a crash. If the crash was between the two renames, restores the old database; after the
 * second one, it is not needed.
 */
async function endReplacement(place: string, old: string): Promise<void> {
  if (await needsRebuild(place)) {
    throw new Error(
      `${place} and ${old} both hold rows: an older version was started while the one was being replaced. ` +
        'Nothing was changed. Move away the one that is not to be used, and start again',
    );
  }
  if (await hasLevel(place)) return;
  // There is no database at `place`, but perhaps the marker file of one that was about to be created.
  await destroyLevel(place);
  await rename(old, place);
  await syncDirectory(dirname(place));
}

/** Returns the real path of a directory, or the path that it would have if it existed. */
async function placeOf(directory: string): Promise<string> {
  const real = await unlessMissing(realpath(directory));
  if (real !== undefined) return real;
  const path = resolve(directory);
  const link = await unlessMissing(readlink(path));
  if (link !== undefined) return placeOf(resolve(dirname(path), link));
  return join(await placeOf(dirname(path)), basename(path));
}

async function isThere(path: string): Promise<boolean> {
  return (await unlessMissing(readdir(dirname(path))))?.includes(basename(path)) ?? false;
}

async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    if (entry.isFile()) bytes += (await stat(join(directory, entry.name))).size;
  }
  return bytes;
}

function mebibytes(bytes: number): number {
  return Math.ceil(bytes / (1024 * 1024));
}
