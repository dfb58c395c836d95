/** Keeps a second `s3d server` away from the disks, also while their files are being written. */
import { join } from 'node:path';
import type { DirectoryLock } from '../../base/files/file_system.ts';
import { isThere } from '../../base/files/is_there.ts';
import { lockFolderOf, NodeFileSystem } from '../../base/files/node_file_system.ts';
import { makePrivateDirectory } from '../../base/files/private_directory.ts';
import { requireSuitableFileSystem } from '../../base/level/level_store.ts';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import { outwaitOwners } from '../../base/level/outwait.ts';
import { hasCode, isNoSpace } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { ownedFolderOfLog, ownedFoldersOfMetadata } from '../../server/disks/owned_folders.ts';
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
  const claim = async ({ path, folder, state }: Disk): Promise<void> => {
    try {
      if (state === 'empty') await makePrivateDirectory(folder);
      locks.push(await inTime(path, lockFolder(folder)));
      if (creates) await inTime(path, requireSuitableFileSystem(folder));
    } catch (error) {
      // A disk that is full or fails has no part in this. The shard nodes and databases have locks of their own.
      const isOfDisk = !(error instanceof DirectoryLockedError) && !hasCode(error, 'EACCES', 'EPERM');
      if (state === 'used' && isOfDisk && (disks.length > 1 || isNoSpace(error))) return;
      throw await explained(error, path);
    }
  };
  const outwait = ({ path, folder }: Disk): Promise<void> =>
    inTime(path, outwaitOwners(ownedFolders(folder))).catch(async (error: unknown) => {
      // A disk that hangs is judged when it is claimed.
      if (error instanceof DirectoryLockedError) throw await explained(error, path);
    });
  const sorted = claimed.toSorted((a, b) => (a.path < b.path ? -1 : 1));
  // One disk comes first, so that of two starts at the same time one gets all the locks.
  const steps = [
    () => sorted.map(outwait),
    () => sorted.slice(0, 1).map(claim),
    () => sorted.slice(1).map(claim),
  ];
  for (const step of steps) {
    const failed = (await Promise.allSettled(step())).find((result) => result.status === 'rejected');
    if (failed === undefined) continue;
    await release();
    throw failed.reason;
  }
  return { release };
}

function ownedFolders(folder: string): string[] {
  const logs = Object.values(foldersOnDisk).map((name) => ownedFolderOfLog(join(folder, name)));
  return [lockFolderOf(folder), ...logs, ...ownedFoldersOfMetadata(folder)];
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
  return new UsageError(
    `${path} is in use by ${error.holder}, and nothing was changed; stop that one first`,
    {
      kind: 'unavailable',
    },
  );
}
