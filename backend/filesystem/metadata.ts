import { appendFile, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import { ownText } from '../../base/files/text_file.ts';
import type { Logger } from '../../base/logger.ts';
import { hasCode, isNoSpace, unlessMissing } from '../../base/system_errors.ts';
import { counted } from '../../base/text/counted.ts';
import type { GlobalState } from '../state/global_state.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { ArchiveFolder } from './archive/archive_folder.ts';
import type { ArchiveOptions } from './archive/level_archive.ts';
import { forgetLoss, lossName } from './archive/lost_writes.ts';
import type { ArchivedPlace } from './archive/compare.ts';
import type { LocalDatabases } from './backup.ts';
import { contentName, readRun, storedContents } from './content_directory.ts';
import { LocalState, type LocalStateOptions } from './local_state.ts';
import { isThere } from '../../base/files/is_there.ts';
import { RecoveryNeededError } from './archive/damage.ts';

export interface MetadataPlace extends Pick<ArchiveOptions, 'recoverCommand'> {
  readonly basePath: string;
  /** Directory with `state/` and `users/`. Default: `basePath`. */
  readonly metadataPath?: string;
  readonly logger: Logger;
}

interface MetadataOptions extends MetadataPlace, Pick<LocalStateOptions, 'sleep'> {
  /** Whether `users/` is opened too. */
  readonly hasUsers: boolean;
  readonly state?: LocalStateOptions;
  readonly archive?: Pick<ArchiveOptions, 'windowMs' | 'checkEveryMs' | 'measureDisk'>;
}

/**
 * Folder in `basePath`. It lies beside the content, so it outlives a separate disk of the metadata. An upgrade creates
 * it, so its name must not be that of a served directory or of the operator's backups.
 */
export const archiveName = 'archive.s3d';
/** File in the archive that names the directory of the databases, unless that is `basePath`. */
export const pointerName = 'metadata-path';
/** Name of `state/` during the last steps of a conversion for several disks. Afterwards, `state` is a file. */
export const retiredStateName = 'state.converted';
/** File in `basePath` that lists the content files which no row referenced after the last loss. */
const keptListName = 'kept-files.txt';

/** Returns where a database of a store and its archive are. */
export async function placeOf(name: keyof LocalDatabases, store: MetadataPlace): Promise<ArchivedPlace> {
  const { basePath, metadataPath = basePath, logger, recoverCommand } = store;
  return {
    directory: join(metadataPath, name),
    folder: new ArchiveFolder(join(basePath, archiveName, name), basePath),
    run: await readRun(join(basePath, 'fs')),
    logger,
    recoverCommand,
  };
}

/**
 * Opens both databases of a stopped store as a start does, checked and mended, and locks them. The caller closes both.
 * @throws RecoveryNeededError, DirectoryLockedError, RebuildSpaceError
 */
export async function openStoppedMetadata(place: MetadataPlace): Promise<LocalDatabases> {
  const { state, users } = await openMetadata({ ...place, hasUsers: true });
  if (users === undefined) throw new Error('users/ was asked for');
  return { state, users };
}

/**
 * Opens the databases with their archives. Halts deletion if a mend may have lost writes.
 * @throws like `openStoppedMetadata`
 */
export async function openMetadata(
  options: MetadataOptions,
): Promise<{ readonly state: LocalState; readonly users: LocalState | undefined }> {
  const { logger, sleep } = options;
  await refuseConverted(options);
  await refuseOtherPlace(options);
  await using undo = new AsyncDisposableStack();
  const directories: string[] = [];
  const open = async (name: keyof LocalDatabases, more?: LocalStateOptions): Promise<LocalState> => {
    const place = await placeOf(name, options);
    const archive = { ...place, ...options.archive, sleep };
    directories.push(place.directory);
    return undo.adopt(await LocalState.open(place.directory, { ...more, logger, archive, sleep }), (one) =>
      one.close(),
    );
  };
  const state = await open('state', options.state);
  const users = options.hasUsers ? await open('users') : undefined;
  await notePlace(options);
  await haltAfterLoss(state, { ...options, directories });
  undo.move();
  return { state, users };
}

/** New metadata would make the store look empty. */
async function refuseConverted({ basePath, metadataPath = basePath }: MetadataPlace): Promise<void> {
  const isBarred = (await unlessMissing(stat(join(metadataPath, 'state'))))?.isFile() === true;
  if (!isBarred && !(await isThere(join(metadataPath, retiredStateName)))) return;
  throw new RecoveryNeededError(
    `the store in ${basePath} has grown to several disks, so the filesystem backend can't open it; if its converted.toml is lost, run 's3d recover -disks' with all its disks`,
  );
}

/** A second copy of the databases would be filled from the archive, and then write to it beside the first. */
async function refuseOtherPlace({ basePath, metadataPath = basePath }: MetadataPlace): Promise<void> {
  if (await isThere(join(metadataPath, 'state'))) return;
  const last = resolve(basePath, await readPointer(basePath));
  if (!(await isThere(join(last, 'state')))) return;
  throw new RecoveryNeededError(
    `the metadata of the store in ${basePath} is in ${last}, not in ${metadataPath}; name that folder, or move state/ and users/ from there`,
  );
}

async function notePlace({ basePath, metadataPath = basePath }: MetadataPlace): Promise<void> {
  const isInside = !relative(basePath, metadataPath).startsWith('..');
  const place = isInside ? relative(basePath, metadataPath) : resolve(metadataPath);
  if (place === (await readPointer(basePath))) return;
  await writeFile(join(basePath, archiveName, pointerName), place).catch((error: unknown) => {
    // The archive has yielded then, and says so.
    if (!isNoSpace(error) && !hasCode(error, 'ENOENT', 'ENOTDIR')) throw error;
  });
}

async function readPointer(basePath: string): Promise<string> {
  const bytes = await unlessMissing(readFile(join(basePath, archiveName, pointerName)), 'ENOTDIR');
  return bytes === undefined ? '' : ownText(bytes);
}

/** Moves the notes of possible losses into the row that halts deletion, which `health` shows. */
async function haltAfterLoss(
  state: GlobalState,
  { directories, basePath, logger }: MetadataPlace & { readonly directories: readonly string[] },
): Promise<void> {
  const notes = await Promise.all(directories.map((one) => unlessMissing(readFile(join(one, lossName)))));
  const losses = notes.filter((note) => note !== undefined).map(ownText);
  if (losses.length === 0) return;
  const reason = [...losses, ...(await keepUnreferenced(state, basePath))].join('; ');
  await state.set('state', auditHaltedKey, Buffer.from(reason));
  logger.error(
    { reason },
    "writes may be lost: nothing is deleted until an operator runs 's3d admin audit resume'",
  );
  for (const directory of directories) await forgetLoss(directory);
}

/** Lists the content files that no row references. Returns a sentence about them, if there are any. */
async function keepUnreferenced(state: GlobalState, basePath: string): Promise<string[]> {
  const list = join(basePath, keptListName);
  await rm(list, { force: true });
  const lines: string[] = [];
  let count = 0;
  let place = `, and listed in ${list}`;
  const flush = (): Promise<void> =>
    appendFile(list, lines.splice(0).join(''), { mode: 0o600 }).catch((error: unknown) => {
      if (!isNoSpace(error)) throw error;
      place = ', but the disk has no room for their list';
    });
  for await (const stored of storedContents(join(basePath, 'fs'))) {
    if (await state.exists('objects', stored.contentId)) continue;
    count++;
    if (lines.push(`fs/${contentName(stored)}\n`) >= 1000) await flush();
  }
  if (count === 0) return [];
  await flush();
  return [
    `${counted(count, 'file')} that the metadata doesn't know ${count === 1 ? 'is' : 'are'} kept${place}`,
  ];
}
