import { randomInt } from 'node:crypto';
import { link, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory, writeSynced } from '../files/durable_files.ts';
import { isThere } from '../files/is_there.ts';
import { hasCode } from '../system_errors.ts';
import { LevelDamagedError } from './damage.ts';
import { logWithRecords } from './log_file.ts';
import { firstEdit, firstManifest } from './manifest.ts';

/**
 * An empty file next to LevelDB's files. It means that only LevelStore has written to this database. It is created
 * before the first row. Databases without it were written by older versions, and some of their rows may read as an
 * older value.
 */
export const markName = 'LEVELSTORE';

const firstCurrent = `${firstManifest}\n`;

/**
 * Creates an empty database in `directory`, or completes one whose creation was interrupted. LevelDB would name its first
 * MANIFEST in CURRENT without a sync. Here both files are written under other names and synced first. The directory
 * itself is never renamed, because it may be a mount point. Another process may do the same at the same time.
 * @returns whether the database is new
 * @throws LevelDamagedError if a database has lost CURRENT. LevelDB would take it for a new one, and delete its tables.
 */
export async function createIfNew(directory: string): Promise<boolean> {
  const current = join(directory, 'CURRENT');
  if ((await isThere(current)) && (await readFile(current, 'latin1')) !== firstCurrent) return false;
  try {
    if (await wasNeverUsed(directory)) {
      await create(directory);
      return true;
    }
  } catch (error) {
    // Another process that opens the database deletes temporary files and old logs.
    if (!hasCode(error, 'ENOENT') || !(await isThere(current))) throw error;
  }
  if (await isThere(current)) return false;
  throw new LevelDamagedError(`${directory}: CURRENT is missing, but other files of the database are there`);
}

/** The first opening adds an empty log and the second MANIFEST, and deletes the first one before any row is written. */
async function wasNeverUsed(directory: string): Promise<boolean> {
  const names = (await readdir(directory)).filter((name) =>
    /^(?:MANIFEST-\d+|\d+\.(?:log|ldb|sst|unchecked))$/.test(name),
  );
  for (const name of names) {
    if (name === firstManifest || name === 'MANIFEST-000002') continue;
    if (!name.endsWith('.log') || (await stat(join(directory, name))).size > 0) return false;
  }
  return names.length === 0 || names.includes(firstManifest);
}

async function create(directory: string): Promise<void> {
  // LevelDB deletes such a file if a crash leaves it.
  const temporary = join(directory, `${randomInt(2 ** 40, 2 ** 47)}.dbtmp`);
  await writeFile(join(directory, markName), '');
  try {
    await writeSynced(temporary, logWithRecords([firstEdit()]));
    await rename(temporary, join(directory, firstManifest));
    await syncDirectory(directory);
    await writeSynced(temporary, firstCurrent);
    // Unlike a rename, a link can't replace the CURRENT of a faster process. LevelDB syncs the directory when it opens it.
    await link(temporary, join(directory, 'CURRENT')).catch((error: unknown) => {
      // Without hard links, LevelDB writes both files under its lock, and the next call completes what a crash leaves.
      if (!hasCode(error, 'EEXIST', 'EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS')) throw error;
    });
  } finally {
    await rm(temporary, { force: true });
  }
}
