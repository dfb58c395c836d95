/**
 * Notices without an archive that a database has lost its last writes. LevelDB takes any damage at the end of its log for a
 * write that a crash has torn, and drops it.
 */
import { constants } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory, writeSynced } from '../../../base/files/durable_files.ts';
import { isThere } from '../../../base/files/is_there.ts';
import { logWithDamagedEnd } from '../../../base/level/level_check.ts';
import type { Logger } from '../../../base/logger.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import { damageIn } from './damage.ts';
import { decodePosition, encodePosition, type Position } from './entries.ts';

/** File beside a database that says why it may lack writes, until deletion is halted for that reason. */
export const lossName = 'MAY-LACK-WRITES';
/** File beside a database with its position at the last orderly stop. */
const stopName = 'STOPPED-AT';

/**
 * Notes a loss if the last record of a closed database's log is damaged. That must precede the opening, which deletes the
 * log. Returns whether it has made a note.
 */
export async function noteDamagedEnd(directory: string): Promise<boolean> {
  const log = await logWithDamagedEnd(directory);
  return (
    log !== undefined &&
    noteLoss(directory, `the last record of ${log} was damaged, so the last writes may be lost`)
  );
}

/** Notes a loss if an open database is behind its last stop. */
export async function noteIfBehindStop(directory: string, position: Position | undefined): Promise<void> {
  const stop = await readStop(directory);
  if (stop === undefined || stop.index <= (position?.index ?? 0)) return;
  if (position !== undefined && position.history !== stop.history) return;
  await noteLoss(
    directory,
    `${directory} lacks writes that it had when it was stopped, the last one of ${timeText(stop.timeMs)}`,
  );
  await rm(join(directory, stopName));
}

export async function forgetLoss(directory: string): Promise<void> {
  await rm(join(directory, lossName), { force: true });
  await syncDirectory(directory);
}

/** Records the position of the last write. An older record stays true, so this needs no sync, and may fail. */
export async function noteStop(
  { directory, logger }: { readonly directory: string; readonly logger: Pick<Logger, 'warn'> },
  position: Position,
): Promise<void> {
  // The file is overwritten in place, which works on a full disk.
  const options = { flag: constants.O_WRONLY | constants.O_CREAT, mode: 0o600 };
  // A conversion renames the directory before it closes the database.
  await unlessMissing(writeFile(join(directory, stopName), encodePosition(position), options)).catch(
    (err: unknown) => logger.warn({ err, directory }, 'the stop could not be recorded'),
  );
}

/** Returns false if there is a note already. */
async function noteLoss(directory: string, loss: string): Promise<boolean> {
  if (await isThere(join(directory, lossName))) return false;
  await writeSynced(join(directory, lossName), loss);
  await syncDirectory(directory);
  return true;
}

/** Returns undefined if the file is missing or damaged, as a power cut can leave it. */
async function readStop(directory: string): Promise<Position | undefined> {
  const bytes = await unlessMissing(readFile(join(directory, stopName)), 'EIO');
  try {
    return bytes && decodePosition(bytes);
  } catch (error) {
    if (damageIn(error) === undefined) throw error;
    return undefined;
  }
}
