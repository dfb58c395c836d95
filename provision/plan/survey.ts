/**
 * Reads what disks hold; each command decides what it refuses. Nothing here writes. Undefined always means that a thing is
 * not there: what can't be read throws, so it never passes for empty.
 */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { identityFile, loadIdentity, type ReplicaIdentity } from '../../s3db/replica/replica_identity.ts';
import { defaultConfigFile } from '../../server/config/flags.ts';
import { readSlot } from '../../server/disks/swapped_disks.ts';
import type { Stamp } from '../../shards/errors.ts';
import { readStamp, STAMP_FILE, STAMP_FILES } from '../../shards/store/stamp.ts';
import { foldersOnDisk, ownFolder } from './store_plan.ts';

/** Folder of this machine that stands for a disk. */
export interface LocalDisk {
  /** Absolute path as it was given. Its links are kept, so that they can be pointed at another disk later. */
  readonly path: string;
  /** Path without links. */
  readonly realPath: string;
  /** ID of its file system. */
  readonly device: number;
}

/** A folder with the names in it, but for the one that `mkfs` makes. */
type Listing = LocalDisk & { readonly names: readonly string[] };

/** Files that mark the directory of a shard node or replica. */
export const markFiles = [...STAMP_FILES, identityFile];
export const configNames = [defaultConfigFile, 'cluster.toml'];

export async function surveyFolder(path: string): Promise<Listing | undefined> {
  const names = (await unlessMissing(readdir(path)))?.filter((name) => name !== 'lost+found');
  return names && { path, realPath: await realpath(path), device: (await stat(path)).dev, names };
}

/** Returns a name that shows a store: of `s3d init`, of `s3d server`, or of a member whose directory is the disk itself. */
export function nameOfStore({ names }: Listing): string | undefined {
  const signs = [...Object.values(foldersOnDisk), ownFolder, STAMP_FILE, identityFile];
  return names.find((name) => signs.includes(name));
}

/** Returns a file that shows a store of `s3d init`. Names aren't enough on MinIO's disks, where objects are folders. */
export async function fileOfStore(path: string): Promise<string | undefined> {
  const signs = [
    ...[...configNames, 'cluster.secret', 'data/cluster.secret', 'state/CURRENT', STAMP_FILE, identityFile],
    ...[join(foldersOnDisk.node, STAMP_FILE), join(foldersOnDisk.db, identityFile)],
  ];
  for (const name of signs)
    if ((await unlessMissing(stat(join(path, name)), 'ENOTDIR'))?.isFile() === true) return name;
  return undefined;
}

/** Returns the mark of a shard node's directory. */
export function readNode(directory: string): Promise<Stamp | undefined> {
  return readStamp(new NodeFileSystem(), directory);
}

/** Returns the mark of a replica's directory, whichever replica it is. The directory must have one. */
export async function readReplica(directory: string): Promise<ReplicaIdentity> {
  return loadIdentity(directory, await readSlot(directory), { mint: false });
}

/** Returns where a path is, or will be once it is made. */
export function locate(path: string): Pick<LocalDisk, 'realPath' | 'device'> {
  if (existsSync(path)) return { realPath: realpathSync(path), device: statSync(path).dev };
  const parent = locate(dirname(path));
  return { ...parent, realPath: join(parent.realPath, basename(path)) };
}
