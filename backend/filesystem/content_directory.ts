import { statSync } from 'node:fs';
import { mkdir, readdir, readFile, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isOther, knownFolder, type KnownFolder } from '../../base/files/covered_folder.ts';
import { makeEmptyDirectory } from '../../base/files/durable_directories.ts';
import { replaceFile, syncDirectory, writeSynced } from '../../base/files/durable_files.ts';
import { isThere } from '../../base/files/is_there.ts';
import { isOnLocalFileSystem } from '../../base/files/local_file_system.ts';
import { makePrivateDirectory } from '../../base/files/private_directory.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { toHex } from '../../s3db/key_bytes.ts';
import type { FileFormat } from './block_file.ts';

const fanDirectories = Array.from({ length: 256 }, (_, i) => i.toString(16).padStart(2, '0'));

/** Information in the name of a content file. */
export interface StoredContent {
  readonly contentId: Uint8Array;
  /** Number of the process start after which the file was written. Starts are counted from 1. */
  readonly run: number;
}

/** The directory with the content files, ready for use. It can be sent to other threads. */
export interface ContentDirectory {
  readonly path: string;
  /** The folder that this start has prepared. Absent if the process writes no files there. */
  readonly prepared?: KnownFolder;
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
  let previous = await readRun(path);
  if (previous === 0) for await (const { run } of storedContents(path)) previous = Math.max(previous, run);
  if (previous === 0 && !(await isThere(join(path, 'run')))) await writeSynced(formatMark, '');
  return {
    path,
    prepared: await knownFolder(path),
    run: await countStart(path, previous),
    format: (await isThere(formatMark)) ? 2 : 1,
    isLocal: await isOnLocalFileSystem(path),
  };
}

/** Returns whether the path no longer leads to the directory that this start has prepared. */
export async function isReplaced({ path, run }: ContentDirectory): Promise<boolean> {
  return (await unlessMissing(readFile(join(path, 'run'), 'utf8'), 'ENOTDIR')) !== `${run}\n`;
}

/**
 * Makes sure that the path doesn't lead to the files of another store, as after a late mount.
 * @throws UnavailableError
 */
export async function requireOwn({ path, prepared, isLocal }: ContentDirectory): Promise<void> {
  if (prepared === undefined) return;
  const found = isLocal
    ? statSync(path, { throwIfNoEntry: false })
    : await unlessMissing(stat(path), 'ENOTDIR');
  if (isOther(prepared, found))
    throw new UnavailableError(`another folder has taken the place of ${path}; restart s3d`);
}

/** Creates all 256 content directories at once, so that no write has to wait until a new directory is durable. */
async function makeFan(directory: string): Promise<void> {
  const there = new Set(await readdir(directory));
  const missing = fanDirectories.filter((name) => !there.has(name));
  if (missing.length === 0) return;
  for (const name of missing) await mkdir(join(directory, name));
  await syncDirectory(directory);
}

/** Returns the number of the last start; 0 if there was none, or if its file is damaged. */
export async function readRun(directory: string): Promise<number> {
  const run = Number.parseInt(
    (await unlessMissing(readFile(join(directory, 'run'), 'utf8'), 'EIO')) ?? '',
    10,
  );
  return Number.isSafeInteger(run) && run > 0 ? run : 0;
}

/** Counts the starts of the store. The number distinguishes files of earlier starts from those being written now. */
async function countStart(directory: string, previous: number): Promise<number> {
  const temporary = join(directory, 'tmp', 'run');
  await replaceFile(join(directory, 'run'), { temporary, content: `${previous + 1}\n` });
  return previous + 1;
}

/** Returns the path of a content file within the directory. */
export function contentName({ contentId, run }: StoredContent): string {
  const id = toHex(contentId);
  return `${id.slice(0, 2)}/${id}-${run}`;
}

/** Yields what the names of all content files say, directory by directory. */
export async function* storedContents(directory: string): AsyncIterable<StoredContent> {
  for (const fan of fanDirectories) {
    for (const name of (await unlessMissing(readdir(join(directory, fan)))) ?? []) {
      const [, id, run] = /^([0-9a-f]{64})-(\d{1,15})$/.exec(name) ?? [];
      if (id !== undefined) yield { contentId: new Uint8Array(Buffer.from(id, 'hex')), run: Number(run) };
    }
  }
}
