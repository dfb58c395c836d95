/** Keeps a second `s3d server` away from the disks, also while their files are being written. */
import { join } from 'node:path';
import type { DirectoryLock } from '../../base/files/file_system.ts';
import { isThere } from '../../base/files/is_there.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { makePrivateDirectory } from '../../base/files/private_directory.ts';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import { hasCode, isNoSpace } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { foldersOnDisk } from '../plan/store_plan.ts';
import { notWritable, type Disk } from './survey.ts';

/**
 * Locks the disks that the store uses; with `creates`, it first makes the own folder on the empty ones. Once the shard nodes
 * hold their locks, release these: a disk that fails couldn't be unmounted otherwise.
 * @throws UsageError if another process uses one of the disks
 */
export async function claimDisks(
  disks: readonly Disk[],
  { creates }: { readonly creates: boolean },
): Promise<DirectoryLock> {
  const locks: DirectoryLock[] = [];
  const release = async (): Promise<void> => {
    await Promise.allSettled(locks.splice(0).map((lock) => inTime('a disk', lock.release())));
  };
  const claimed = disks.filter(({ state }) => state === 'used' || (creates && state === 'empty'));
  // In one order, so that of two starts at the same time one gets all the locks.
  for (const { path, folder, state } of claimed.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    try {
      if (state === 'empty') await makePrivateDirectory(folder);
      locks.push(await inTime(path, lockFolder(folder)));
    } catch (error) {
      // A disk that is full or fails has no part in this. The shard nodes and databases have locks of their own.
      const isOfDisk = !(error instanceof DirectoryLockedError) && !hasCode(error, 'EACCES', 'EPERM');
      if (state === 'used' && isOfDisk && (disks.length > 1 || isNoSpace(error))) continue;
      await release();
      throw await explained(error, path);
    }
  }
  return { release };
}

async function lockFolder(folder: string): Promise<DirectoryLock> {
  const files = new NodeFileSystem();
  const lock = await files.lock(folder);
  try {
    const log = join(folder, foldersOnDisk.node, 'log');
    if (await isThere(log)) await (await files.lock(log)).release();
    return lock;
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function explained(error: unknown, path: string): Promise<UsageError> {
  if (hasCode(error, 'EACCES', 'EPERM')) return notWritable(path);
  if (!(error instanceof DirectoryLockedError))
    return new UsageError(`${path} can't be used: ${messageOf(error)}`, { cause: error });
  const holder = error.holder === undefined ? 'another process' : `process ${error.holder}`;
  return new UsageError(`${path} is in use by ${holder}, and nothing was changed; stop that one first`, {
    kind: 'unavailable',
  });
}
