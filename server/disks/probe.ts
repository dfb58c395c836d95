import { open, stat, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { identityFile } from '../../s3db/replica/replica_identity.ts';
import { STAMP_FILES } from '../../shards/store/stamp.ts';
import { hasCode, isNoDescriptor, isNoSpace } from '../../base/system_errors.ts';
import type { DataDirectory, DiskProblem } from './directories.ts';
import { problemOf } from './disk_errors.ts';

/** Files that mark a directory. Any one of them is enough. */
const markFiles: Readonly<Record<DataDirectory['role'], readonly string[]>> = {
  node: STAMP_FILES,
  db: [identityFile],
};

/** Result of a probe. `volume` changes if another file system or directory appears at the path. */
export type Probed = { readonly volume: string } | DiskProblem;

export const noMark: DiskProblem = {
  state: 'missing',
  reason: 'it has no mark, so it is probably not mounted',
};

/**
 * Checks that a directory has its mark and that its disk answers. With `write`, the mark gets a new time, which is synced.
 * That passes through the file system's journal like any write, but needs no space and creates no file, so it also suits
 * a full disk and an empty mount point.
 * @throws errors of the process that say nothing about the disk, such as too many open files
 */
export async function probe(
  { role, path }: DataDirectory,
  { write }: { readonly write: boolean },
): Promise<Probed> {
  try {
    const mark = await openFirst(markFiles[role].map((name) => join(path, name)));
    if (mark === undefined) return noMark;
    try {
      if (write) await touch(mark);
    } finally {
      await mark.close();
    }
    return { volume: await volumeOf(path) };
  } catch (error) {
    if (isNoDescriptor(error) || hasCode(error, 'ENOMEM')) throw error;
    return problemOf(error);
  }
}

/** Returns a text that changes if another file system or directory appears at the path. */
export async function volumeOf(path: string): Promise<string> {
  const { dev, ino } = await stat(path);
  return `${dev}:${ino}`;
}

/** Opens the first file that can be opened. Returns undefined if none exists. */
async function openFirst([path, ...others]: readonly string[]): Promise<FileHandle | undefined> {
  if (path === undefined) return undefined;
  try {
    return await open(path, 'r');
  } catch (error) {
    const other = await openFirst(others);
    if (other === undefined && !hasCode(error, 'ENOENT', 'ENOTDIR')) throw error;
    return other;
  }
}

/** Gives a file or folder a new time, and syncs it. */
export async function touch(file: FileHandle): Promise<void> {
  try {
    const now = new Date();
    await file.utimes(now, now);
    await file.sync();
  } catch (error) {
    // Only a file's owner may set its time, and a full copy-on-write file system can't. Both disks still serve.
    if (!hasCode(error, 'EPERM') && !isNoSpace(error)) throw error;
  }
}
