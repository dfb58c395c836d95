import { access, constants, readdir, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { NodeFileSystem } from '../../../base/files/node_file_system.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { identityFile } from '../../../s3db/replica/replica_identity.ts';
import type { Stamp } from '../../../shards/errors.ts';
import { readStamp, STAMP_FILES } from '../../../shards/store/stamp.ts';
import { UsageError } from '../../errors.ts';
import { nameOf, type DataDirectory } from '../../disks/directories.ts';
import { NotMountedError } from '../../disks/mark_disk.ts';
import { isOnSystemDisk } from '../../disks/marks.ts';

interface Surroundings {
  /** The folder on the disk that gets `shards`. */
  readonly folder: string;
  /** Directories of this host that work. One that has failed may hang, or lead to the system disk. */
  readonly working: readonly DataDirectory[];
  readonly allowsSystemDisk: boolean;
}

/**
 * Checks a disk before it gets a shard node, and changes nothing.
 * @returns also the mark that an interrupted attempt has left in an otherwise empty directory
 * @throws UsageError, NotMountedError, and errors of the system
 */
export async function checkNewDisk(
  disk: string,
  surroundings: Surroundings,
): Promise<{ readonly stamp: Stamp | undefined; readonly warnings: readonly string[] }> {
  if ((await unlessMissing(stat(disk)))?.isDirectory() !== true)
    throw new UsageError(`${disk} is no folder; give the folder at which the new disk is mounted`);
  const { folder } = surroundings;
  const directory = join(folder, 'shards');
  const names = await unlessMissing(readdir(directory));
  // The directory may be a link or a mount point itself.
  const place = await realpath(names === undefined ? disk : directory);
  for (const other of surroundings.working) {
    if (`${place}/`.startsWith(`${await realpath(other.path)}/`))
      throw new UsageError(`${disk} leads into ${other.path}, which ${nameOf(other)} uses`);
  }
  if (await holdsStore(disk, folder))
    throw new UsageError(
      `${disk} is a directory of a store already; nothing was changed. If no store needs its files, wipe it`,
    );
  const harmless = ['lost+found', ...STAMP_FILES.flatMap((name) => [name, `${name}.tmp`])];
  const others = names?.filter((name) => !harmless.includes(name)) ?? [];
  if (others.length > 0) {
    throw new UsageError(
      `${directory} isn't empty (${others.slice(0, 5).join(', ')}); nothing was changed. If no store needs these files, move them away`,
    );
  }
  const warnings = await checkDevice({ disk, place }, surroundings);
  await access(place, constants.W_OK);
  return { stamp: names && (await readStamp(new NodeFileSystem(), directory)), warnings };
}

/** Returns whether the disk has files of a store, other than the directory that the new node is to get. */
async function holdsStore(disk: string, folder: string): Promise<boolean> {
  const names = await readdir(disk);
  if (names.some((name) => [...STAMP_FILES, identityFile].includes(name))) return true;
  if (folder === disk) return false;
  const own = (await unlessMissing(readdir(folder))) ?? [];
  const ofInit = await unlessMissing(readdir(join(disk, 'shards')), 'ENOTDIR');
  return (
    own.some((name) => !['lock', 'tmp', 'shards'].includes(name)) ||
    ofInit?.some((name) => STAMP_FILES.includes(name)) === true
  );
}

/** Refuses a folder that is no disk of its own, unless the host's other nodes aren't either. Returns warnings. */
async function checkDevice(
  { disk, place }: { readonly disk: string; readonly place: string },
  { working, allowsSystemDisk }: Surroundings,
): Promise<string[]> {
  const nodes = await Promise.all(
    working
      .filter(({ role }) => role === 'node')
      .map(async ({ path }) => ({ path, dev: (await stat(path)).dev })),
  );
  const { dev } = await stat(place);
  const sharers = nodes.filter((node) => node.dev === dev);
  const isSystem = await isOnSystemDisk(place);
  if (!isSystem && sharers.length === 0) return [];
  const where = isSystem ? 'the system disk' : `the disk of ${sharers[0]?.path}`;
  const isTrial = sharers.length === nodes.length && nodes.length > (isSystem ? 0 : 1);
  if (!isTrial && !allowsSystemDisk)
    throw new NotMountedError(`no disk is mounted at ${disk}: it is on ${where}; mount the new disk first`);
  return [`${disk} is on ${where}, and would be lost with it`];
}
