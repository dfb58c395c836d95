import { mkdir, readdir, readFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { makeEmptyDirectory } from '../../base/files/durable_directories.ts';
import { replaceFile, syncDirectory, writeSynced } from '../../base/files/durable_files.ts';
import { isThere } from '../../base/files/is_there.ts';
import { isOnLocalFileSystem } from '../../base/files/local_file_system.ts';
import { makePrivateDirectory } from '../../base/files/private_directory.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import type { FileFormat } from './block_file.ts';

export const fanDirectories = Array.from({ length: 256 }, (_, i) => i.toString(16).padStart(2, '0'));

/** The directory with the content files, ready for use. It can be sent to other threads. */
export interface ContentDirectory {
  readonly path: string;
  /** Number of this start, counted from 1. */
  readonly run: number;
  /** Newest format that every release can read to which the store may be rolled back. */
  readonly format: FileFormat;
  /** See `isOnLocalFileSystem`. */
  readonly isLocal: boolean;
}

/** Creates the directory if necessary, deletes unfinished files, and counts the start. Nobody else may be using it. */
export async function prepareDirectory(directory: string): Promise<ContentDirectory> {
  const path = resolve(directory);
  await makePrivateDirectory(path);
  await syncDirectory(dirname(path));
  await makeEmptyDirectory(join(path, 'tmp'));
  await makeFan(path);
  const formatMark = join(path, 'format-2');
  if (!(await isThere(join(path, 'run')))) await writeSynced(formatMark, '');
  return {
    path,
    run: await countStart(path),
    format: (await isThere(formatMark)) ? 2 : 1,
    isLocal: await isOnLocalFileSystem(path),
  };
}

/** Creates all 256 content directories at once, so that no write has to wait until a new directory is durable. */
async function makeFan(directory: string): Promise<void> {
  const there = new Set(await readdir(directory));
  const missing = fanDirectories.filter((name) => !there.has(name));
  if (missing.length === 0) return;
  for (const name of missing) await mkdir(join(directory, name));
  await syncDirectory(directory);
}

/** Counts the starts of the store. The number distinguishes files of earlier starts from those being written now. */
async function countStart(directory: string): Promise<number> {
  const path = join(directory, 'run');
  const previous = await unlessMissing(readFile(path, 'utf8'));
  const run = Number.parseInt(previous ?? '0', 10) + 1;
  if (!Number.isSafeInteger(run) || run < 1) throw new Error(`${path} doesn't hold a number`);
  await replaceFile(path, { temporary: join(directory, 'tmp', 'run'), content: `${run}\n` });
  return run;
}
