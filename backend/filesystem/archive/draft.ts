/**
 * Replaces the files of a database by new ones. All steps happen inside its folder, which may be a mount point or a link.
 * The name of the new files' folder says how far a replacement has come, so the next start finishes it after a crash.
 */
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory, writeSynced } from '../../../base/files/durable_files.ts';
import { isThere } from '../../../base/files/is_there.ts';
import { makePrivateDirectory } from '../../../base/files/private_directory.ts';
import {
  holdLevelLock,
  LevelStore,
  requireUnused,
  type LevelOperation,
} from '../../../base/level/level_store.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { ownerFileName } from '../../../base/level/owner_process.ts';
import { lossName } from './lost_writes.ts';

const names = { draft: 'draft', decided: 'draft-decided', entering: 'draft-entering', leaving: 'leaving' };
const asideName = /^set-aside-(\d+)$/;
const maxSetAside = 2;
const batchBytes = 2 * 1024 * 1024;

/**
 * Keeps other processes from replacing the database, while LevelDB's own lock isn't held.
 * @throws DirectoryLockedError, also if the database is open
 */
export async function lockForMending(directory: string): Promise<AsyncDisposable> {
  await makePrivateDirectory(directory);
  const lock = await holdLevelLock(join(directory, 'mend-lock'));
  try {
    await requireUnused(directory);
    return { [Symbol.asyncDispose]: () => lock.release() };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** A new database that may replace the one in whose folder it lies. It needs `lockForMending`. */
export class Draft implements AsyncDisposable {
  readonly level: LevelStore;
  /** Its folder. Subfolders can take temporary files. */
  readonly path: string;
  readonly #directory: string;
  #waiting: LevelOperation[] = [];
  #waitingBytes = 0;

  private constructor(level: LevelStore, directory: string) {
    this.level = level;
    this.path = join(directory, names.draft);
    this.#directory = directory;
  }

  static async create(directory: string): Promise<Draft> {
    const path = join(directory, names.draft);
    return new Draft(await LevelStore.open(path), directory);
  }

  /** Adds operations, which `level` has after `flush`. */
  async apply(operations: readonly LevelOperation[]): Promise<void> {
    for (const one of operations) {
      this.#waiting.push(one);
      this.#waitingBytes += 100 + one.key.length + (one.type === 'put' ? one.value.length : 0);
    }
    if (this.#waitingBytes >= batchBytes) await this.flush();
  }

  async flush(): Promise<void> {
    const operations = this.#waiting;
    [this.#waiting, this.#waitingBytes] = [[], 0];
    if (operations.length > 0) await this.level.batch(operations);
  }

  /**
   * Puts the draft in the place of the database, which must be closed. Resolves with the folder of the old files.
   * @param loss why the draft may lack acknowledged writes
   */
  async install(loss?: string): Promise<string> {
    await this.flush();
    await this.level.close();
    // An earlier release knows nothing of the lock for mending.
    await requireUnused(this.#directory);
    if (loss !== undefined) await writeSynced(join(this.path, lossName), loss);
    await syncDirectory(this.path);
    await rename(this.path, join(this.#directory, names.decided));
    await syncDirectory(this.#directory);
    await finishReplacement(this.#directory);
    return asidePath(this.#directory, (await asideNumbers(this.#directory)).at(-1) ?? 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.level.close();
    await rm(this.path, { recursive: true, force: true });
  }
}

/** Returns whether there is a draft, of another process or left by a crash. Then `finishReplacement` must come first. */
export async function isBeingReplaced(directory: string): Promise<boolean> {
  const found = (await unlessMissing(readdir(directory))) ?? [];
  return [names.draft, names.decided, names.entering].some((name) => found.includes(name));
}

/** Does the remaining steps of `Draft.install`, or removes a draft that has not come so far. It needs `lockForMending`. */
export async function finishReplacement(directory: string): Promise<void> {
  const [decided, entering] = [join(directory, names.decided), join(directory, names.entering)];
  const leaving = join(directory, names.leaving);
  await rm(join(directory, names.draft), { recursive: true, force: true });
  if (await isThere(decided)) {
    await mkdir(leaving, { recursive: true });
    await moveFiles(directory, leaving);
    await rename(decided, entering);
    await syncDirectory(directory);
  }
  if (!(await isThere(entering))) return;
  if (await isThere(leaving))
    await rename(leaving, asidePath(directory, ((await asideNumbers(directory)).at(-1) ?? 0) + 1));
  await moveFiles(entering, directory);
  await rm(entering, { recursive: true });
  await syncDirectory(directory);
  for (const number of (await asideNumbers(directory)).slice(0, -maxSetAside))
    await rm(asidePath(directory, number), { recursive: true });
}

async function moveFiles(from: string, to: string): Promise<void> {
  for (const entry of await readdir(from, { withFileTypes: true })) {
    // A loss that nobody has been told of yet is also one of the new files.
    const stays =
      ['LOCK', ownerFileName].includes(entry.name) || (entry.name === lossName && to.endsWith(names.leaving));
    if (entry.isFile() && !stays) await rename(join(from, entry.name), join(to, entry.name));
  }
  await syncDirectory(to);
  await syncDirectory(from);
}

async function asideNumbers(directory: string): Promise<number[]> {
  const numbers = (await readdir(directory)).flatMap((name) => asideName.exec(name)?.[1] ?? []);
  return numbers.map(Number).sort((a, b) => a - b);
}

function asidePath(directory: string, number: number): string {
  return join(directory, `set-aside-${number}`);
}
