/** The space that an archive may take on its disk. */
import { readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { diskOf } from '../../../base/files/free_space.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { ArchiveUnavailableError } from '../../../s3db/backup/archive/archive_store.ts';
import { reserveOf } from '../disk_space.ts';
import type { ArchiveFolder } from './archive_folder.ts';

export interface ArchiveDisk {
  readonly folder: ArchiveFolder;
  readonly measureDisk?: typeof diskOf | undefined;
}

export class NoRoomError extends ArchiveUnavailableError {}

/** Returns whether so many of the disk's reserves stay free after writing `bytes`. */
export async function hasRoom(
  { folder, measureDisk = diskOf }: ArchiveDisk,
  { bytes = 0, reserves = 1 } = {},
): Promise<boolean> {
  const disk = await measureDisk(dirname(folder.path));
  return disk.freeBytes - bytes >= reserves * reserveOf(disk);
}

/** @throws NoRoomError unless `hasRoom` */
export async function requireRoom(disk: ArchiveDisk, need?: Parameters<typeof hasRoom>[1]): Promise<void> {
  if (await hasRoom(disk, need)) return;
  throw new NoRoomError(`the disk with ${disk.folder.path} is too full; add space, or delete objects`);
}

/** Returns the size of LevelDB's tables and logs, which estimates that of a base. */
export async function sizeOfLevel(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of (await readdir(directory)).filter((one) => /\.(?:ldb|log)$/.test(one)))
    bytes += (await unlessMissing(stat(join(directory, name))))?.size ?? 0;
  return bytes;
}
