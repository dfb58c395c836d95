import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { link, open, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { essential, type Operation } from '../../s3db/database.ts';
import { backupRows, recordBackup } from '../../backend/state/backup_rows.ts';
import {
  decodeBackup,
  type BackupEnd,
  type BackupHead,
  type BackupRow,
} from '../../s3db/state/backup_file.ts';
import { encodeBatch } from '../../s3db/wire/command.ts';
import { syncDirectory } from '../../base/files/durable_files.ts';
import { restoreIdOf } from '../../s3db/backup/restore.ts';
import type { UsedKey } from '../../backend/content/encryption/key_register.ts';
import type { Output } from '../../cmd/cli/output.ts';
import { UsageError } from '../../server/errors.ts';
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

export type Progress = Pick<Output, 'progress'>;

/** Returns what `-json` prints of a backup. */
export function backupJson({
  rows,
  contents,
  created,
  cluster,
  index,
  term,
  logTime,
  keys,
}: CheckedBackup): object {
  const needed = keys.map(({ id, fingerprint }) => ({ id, fingerprint }));
  return { rows, contents, created, cluster, index, term, last_write: logTime, keys: needed };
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
 * Records the backup in the metadata. From then on, deleted content that the backup references is kept until there is a
 * newer backup.
 * @throws DatabaseRefusedError
 */
export async function noteBackup(
  database: Pick<DatabaseAdmin, 'askLeader'>,
  backup: Pick<BackupHead, 'created' | 'logTime' | 'index'>,
): Promise<void> {
  const prefix = Buffer.from(backupRows.key).toString('hex');
  const page = await database.askLeader({
    method: 'GET',
    path: `/v1/scan/state?prefix=${prefix}&limit=100`,
    headers: {},
  });
  const items = Array.isArray(page['items']) ? (page['items'] as readonly { readonly key: string }[]) : [];
  const operations = recordBackup(
    { createdMs: Date.parse(backup.logTime ?? backup.created), index: backup.index },
    items.map(({ key }) => Buffer.from(key, 'hex')),
  );
  const json = operations.map((operation) => ({
    type: operation.type,
    table: operation.table,
    key: Buffer.from(operation.key).toString('hex'),
    ...(operation.type === 'put' ? { value: Buffer.from(operation.value).toString('base64') } : {}),
  }));
  // The record releases what was kept for the backup before, so a nearly full database must accept it.
  const conditions = [{ table: essential.table, prefix: '', empty: true }];
  await database.askLeader(post('/v1/batch', { conditions, operations: json }));
}

/** Restores a backup into an empty database. Another call continues an interrupted restore. */
export async function restore(
  database: DatabaseAdmin,
  file: string,
  output: Progress,
): Promise<CheckedBackup> {
  const backup = await readBackup(file);
  const id = restoreIdOf(backup.contents);
  const begun = await database.askLeader(post('/v1/restore/begin', { id }));
  const taken = Number(begun['parts']);
  if (taken > 0) output.progress(`going on behind part ${taken}`);
  let number = 0;
  const progress = rowProgress(backup.rows, output);
  for await (const operations of partsOf(file)) {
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
  }
  const { contents } = backup;
  await database.askLeader(post('/v1/restore/finish', { id, rows: backup.rows, contents }), finishMs);
  return backup;
}

/** Returns a function that counts restored rows, and prints their number from time to time. */
export function rowProgress(total: number, output: Progress): (more: number) => void {
  let rows = 0;
  return (more) => {
    const before = rows;
    rows += more;
    if (Math.floor(rows / progressRows) > Math.floor(before / progressRows))
      output.progress(`${rows} of ${total} rows`, rows / total);
  };
}

/**
 * Reads a whole backup file and checks it.
 * @throws BackupDamagedError, UsageError when the file doesn't exist
 */
export async function readBackup(file: string): Promise<CheckedBackup> {
  if (!(await isThere(file))) throw new UsageError(`there is no ${file}`);
  if ((await stat(file)).isDirectory()) {
    throw new UsageError(
      `${file} is a directory, not a backup: name one of its .backup files, or for an archive, give -to TIME`,
    );
  }
  const keys: UsedKey[] = [];
  const backup = await decodeBackup(createReadStream(file, { highWaterMark: 1024 * 1024 }), {
    rows: async (rows) => void keys.push(...keysInUse(rows)),
  });
  return { ...backup, keys };
}

/** Reads a backup file and yields its rows, divided into the parts of a restore. */
async function* partsOf(file: string): AsyncGenerator<readonly Operation[]> {
  const parts: Operation[][] = [];
  let part: Operation[] = [];
  let bytes = 0;
  const frames = framesOf(file);
  for await (const rows of frames) {
    for (const [levelKey, value] of rows) {
      const operation = toPut(levelKey, value);
      if (part.length > 0 && (part.length >= partRows || bytes + value.length > partBytes)) {
        parts.push(part);
        part = [];
        bytes = 0;
      }
      part.push(operation);
      bytes += levelKey.length + value.length;
    }
    yield* parts.splice(0);
  }
  if (part.length > 0) yield part;
}

/**
 * Reads a backup file and yields the rows of one frame at a time. Converts the callbacks of `decodeBackup` to a
 * generator.
 */
async function* framesOf(file: string): AsyncGenerator<readonly BackupRow[]> {
  let give: ((rows: readonly BackupRow[] | undefined) => void) | undefined;
  let taken: (() => void) | undefined;
  let next = new Promise<readonly BackupRow[] | undefined>((resolve) => (give = resolve));
  const source = createReadStream(file, { highWaterMark: 1024 * 1024 });
  const done = decodeBackup(source, {
    rows: (rows) =>
      new Promise<void>((resolve) => {
        taken = resolve;
        give?.(rows);
      }),
  });
  done.then(
    () => give?.(undefined),
    () => give?.(undefined),
  );
  try {
    for (let rows = await next; rows !== undefined; rows = await next) {
      yield rows;
      next = new Promise((resolve) => (give = resolve));
      taken?.();
    }
    await done;
  } finally {
    source.destroy();
  }
}

function toPut(levelKey: Uint8Array, value: Uint8Array): Operation {
  const at = levelKey.indexOf(0);
  if (at < 1) throw new DatabaseRefusedError('the backup has a row without a table');
  const table = Buffer.from(levelKey.subarray(0, at)).toString('latin1');
  return { type: 'put', table, key: levelKey.subarray(at + 1), value };
}
