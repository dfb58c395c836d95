import { statfs } from 'node:fs/promises';

/** Size of a disk and its free space, as far as this process may use it. */
export interface Disk {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** Calls that have not returned, by their path. Callers share them, so that polling a disk that hangs takes one thread. */
const running = new Map<string, Promise<Disk>>();

/** Returns the size and free space of the disk with this file or directory. */
export function diskOf(path: string): Promise<Disk> {
  const call = running.get(path) ?? measure(path).finally(() => running.delete(path));
  running.set(path, call);
  return call;
}

async function measure(path: string): Promise<Disk> {
  const { bavail, blocks, bsize, frsize } = await statfs(path);
  // `bsize` is the best size for a write, which with FUSE can be many times the unit. Older runtimes tell nothing else.
  const unitBytes = frsize || bsize;
  return { freeBytes: bavail * unitBytes, sizeBytes: blocks * unitBytes };
}

/** Returns the free space of the disk with this file or directory, in bytes, as far as this process may use it. */
export async function freeSpaceOf(path: string): Promise<number> {
  return (await diskOf(path)).freeBytes;
}
