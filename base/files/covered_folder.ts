/** Ends a process whose folder a mount has covered. Files are reached by their paths, so it would write into the store on that disk. */
import type { Stats } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { unlessMissing } from '../system_errors.ts';
import { endProcess } from './end_process.ts';
import { hasLastingInodes } from './local_file_system.ts';
import { isBelow, readPointsOf } from './mount_table.ts';

/** EX_TEMPFAIL, after which a service manager starts the process again. */
const exitCode = 75;

/** A folder as it was first found. It can be sent to other threads. */
export interface KnownFolder {
  readonly device: number;
  /** Tells the folder from one of the same disk that a bind mount or `mv` has put there. Undefined if it may change. */
  readonly inode: number | undefined;
}

export async function knownFolder(path: string): Promise<KnownFolder> {
  const { dev, ino } = await stat(path);
  return { device: dev, inode: (await hasLastingInodes(path)) ? ino : undefined };
}

/** Returns whether what was found at a folder's path is another one. */
export function isOther({ device, inode }: KnownFolder, found: Stats | undefined): boolean {
  return found !== undefined && (found.dev !== device || found.ino !== (inode ?? found.ino));
}

/** Returns a check that ends the process if another folder has taken the place of the first one that it found. */
export function placeCheck(path: string): () => Promise<void> {
  let known: KnownFolder | undefined;
  return async () => {
    known ??= await unlessMissing(knownFolder(path), 'ENOTDIR');
    if (known !== undefined && isOther(known, await unlessMissing(stat(path), 'ENOTDIR'))) endForMount(path);
  };
}

/**
 * Call it when another store has appeared at the path of a folder. If the folder's own disk has only gone away, the process
 * goes on with its other disks.
 * @param device the one that the folder was on
 */
export async function endIfCovered(path: string, device: number): Promise<void> {
  // A disk that is put in for a pulled one can get the same device number.
  const points = (await deviceOf(path)) === device ? [] : await readPointsOf(device);
  // The path may be a link to the mount point, from another file system.
  for (const folder of new Set([resolve(path), (await unlessMissing(realpath(path))) ?? resolve(path)])) {
    // If one mount lies on another, no path leads to the lower disk.
    if (points.some((point) => isBelow(folder, point))) endForMount(path);
    for (let above = folder; above !== '/';) {
      above = dirname(above);
      if ((await deviceOf(above)) === device) endForMount(path);
    }
  }
}

/** Returns the device of a path, or of the folder in which it would be made. */
export async function deviceOf(path: string): Promise<number> {
  return (await unlessMissing(stat(path)))?.dev ?? deviceOf(dirname(path));
}

export function endForMount(path: string): never {
  endProcess(
    `a disk was mounted or unmounted at ${path}, so this process ends now; start it again`,
    exitCode,
  );
}
