import { statfs } from 'node:fs/promises';

/** Size of a disk and its free space, as far as this process may use it. */
export interface Disk {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** Returns the size and free space of the disk with this file or directory. */
export async function diskOf(path: string): Promise<Disk> {
  const { bavail, blocks, bsize } = await statfs(path);
  return { freeBytes: bavail * bsize, sizeBytes: blocks * bsize };
}

/** Returns the free space of the disk with this file or directory, in bytes, as far as this process may use it. */
export async function freeSpaceOf(path: string): Promise<number> {
  return (await diskOf(path)).freeBytes;
}
