import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { link, open, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Operation, ScanPage, ScanRequest } from '../../s3db/database.ts';
import { backupRows, recordBackup } from '../../backend/state/backup_rows.ts';
import {
  decodeBackup,
  putOf,
  type BackupEnd,
  type BackupHead,
  type BackupRow,
} from '../../s3db/state/backup_file.ts';
import { encodeBatch } from '../../s3db/wire/command.ts';
import { syncDirectory } from '../../base/files/durable_files.ts';
import { restoreIdOf } from '../../s3db/backup/restore.ts';
import type { UsedKey } from '../../backend/content/encryption/key_register.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';
import { keysInUse } from './backup_keys.ts';
import { DatabaseRefusedError, post, type DatabaseAdmin } from '../../server/database/database_admin.ts';
import { isThere } from '../../base/files/is_there.ts';
import { hasCode } from '../../base/system_errors.ts';

/**
 * Maximum numbers of rows and bytes in one part of a restore. They are the same for every attempt, so that an
 * interrupted restore can continue with the next part.
 */
const partRows = 5000;
const partBytes = 2 * 1024 * 1024;
const finishMs = 3_600_000;
const progressRows = 100_000;

export interface CheckedBackup extends BackupHead, BackupEnd {
  /** Encryption keys of the content that the backup references. */
  readonly keys: readonly UsedKey[];
}

/**
 * Writes a backup into a new file. The file gets its name only after it was completely written, synced and
 * checked. It never replaces another file: if two backups use the same name, one fails.
 * @throws UsageError when the file exists, BackupDamagedError, DatabaseRefusedError, system errors
 */
export async function backUp(pieces: AsyncIterable<Uint8Array>, file: string): Promise<CheckedBackup> {
  if (await isThere(file)) throw nameIsTaken(file);
  // Another backup to the same file may be running, so use a different temporary name.
  const partial = `${file}.${randomBytes(8).toString('hex')}.part`;
  const target = await open(partial, 'wx', 0o600);
  try {
    try {
      await writeFile(target, pieces);
      await target.sync();
    } finally {
      await target.close();
    }
    const backup = await readBackup(partial);
    await publishFile(partial, file);
    return backup;
  } finally {
    await rm(partial, { force: true });
    await syncDirectory(dirname(file));
  }
}

/**
 * Gives a complete file its final name, unless a file of that name exists.
 * @param makeLink `link` of node:fs, which some file systems don't support
 * @throws UsageError when the name is taken
 */
export async function publishFile(partial: string, file: string, makeLink = link): Promise<void> {
  try {
    await makeLink(partial, file);
  } catch (error) {
    if (hasCode(error, 'EEXIST')) throw nameIsTaken(file);
    if (!hasCode(error, 'EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS')) throw error;
    // Without hard links, an empty file reserves the name. Only the process that created it may replace it.
    await reserve(file);
    try {
      await rename(partial, file);
    } catch (failure) {
      await rm(file);
      throw failure;
    }
  }
}

async function reserve(file: string): Promise<void> {
  try {
    await (await open(file, 'wx', 0o600)).close();
  } catch (error) {
    throw hasCode(error, 'EEXIST') ? nameIsTaken(file) : error;
  }
}

function nameIsTaken(file: string): UsageError {
  return new UsageError(`${file} is there already`);
}

/**
 * Returns the operations that record the backup in the metadata. From then on, deleted content that the backup references
 * is kept until there is a newer backup.
 */
export async function recordOf(
  database: { scan(request: ScanRequest): Promise<Pick<ScanPage, 'items'>> },
  { logTime, created, index }: BackupHead,
): Promise<readonly Operation[]> {
  const { items } = await database.scan({ table: 'state', prefix: backupRows.key, limit: 100 });
  const keys = items.map(({ key }) => key);
  return recordBackup({ createdMs: Date.parse(logTime ?? created), index }, keys);
}

/** Restores a backup into an empty database. Another call continues an interrupted restore. */
export async function restore(
  database: Pick<DatabaseAdmin, 'askLeader'>,
  file: string,
  reporter: Reporter,
): Promise<CheckedBackup> {
  const backup = await readBackup(file);
  const id = restoreIdOf(backup.contents);
  const begun = await database.askLeader(post('/v1/restore/begin', { id }));
  const taken = Number(begun['parts']);
  if (taken > 0) reporter.progress(`going on behind part ${taken}`);
  let number = 0;
  const progress = rowProgress(backup.rows, reporter);
  await forEachPart(file, async (operations) => {
    if (number >= taken) {
      const body = Buffer.from(encodeBatch({ conditions: [], operations }));
      await database.askLeader({
        method: 'POST',
        path: `/v1/restore/part/${id}/${number}`,
        headers: {},
        body,
      });
    }
    progress(operations.length);
    number++;
  });
  const { contents } = backup;
  await database.askLeader(post('/v1/restore/finish', { id, rows: backup.rows, contents }), finishMs);
  return backup;
}

/** Returns a function that counts restored rows, and reports their number from time to time. */
export function rowProgress(total: number, reporter: Reporter): (more: number) => void {
  let rows = 0;
  return (more) => {
    const before = rows;
    rows += more;
    if (Math.floor(rows / progressRows) > Math.floor(before / progressRows))
      reporter.progress(`${rows} of ${total} rows`, rows / total);
  };
}

/**
 * Reads a whole backup file and checks it.
 * @throws BackupDamagedError, UsageError when the file doesn't exist
 */
export async function readBackup(
  file: string,
  onRows?: (rows: readonly BackupRow[]) => void,
): Promise<CheckedBackup> {
  if (!(await isThere(file))) throw new UsageError(`there is no ${file}`);
  if ((await stat(file)).isDirectory()) {
    throw new UsageError(
      `${file} is a directory, not a backup: name one of its .backup files, or for an archive, give -to TIME`,
    );
  }
  const keys: UsedKey[] = [];
  const backup = await decodeBackup(createReadStream(file, { highWaterMark: 1024 * 1024 }), {
    rows: async (rows) => {
      keys.push(...keysInUse(rows));
      onRows?.(rows);
    },
  });
  return { ...backup, keys };
}

/** Reads a backup file and passes on its rows, divided into the parts of a restore. */
async function forEachPart(file: string, take: (part: readonly Operation[]) => Promise<void>): Promise<void> {
  let part: Operation[] = [];
  let bytes = 0;
  await decodeBackup(createReadStream(file, { highWaterMark: 1024 * 1024 }), {
    rows: async (rows) => {
      if (rows.some(([levelKey]) => levelKey.indexOf(0) < 1))
        throw new DatabaseRefusedError('the backup has a row without a table');
      for (const [levelKey, value] of rows) {
        if (part.length > 0 && (part.length >= partRows || bytes + value.length > partBytes)) {
          await take(part);
          part = [];
          bytes = 0;
        }
        part.push(putOf([levelKey, value]));
        bytes += levelKey.length + value.length;
      }
    },
  });
  if (part.length > 0) await take(part);
}
