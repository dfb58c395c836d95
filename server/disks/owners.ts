/** Whoever has just mounted a disk is root, and s3d often runs as another user. That user gets what root makes for it. */
import { lchown, lstat, mkdir, open, readdir, realpath, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../base/system_errors.ts';
import type { Config } from '../config/config.ts';
import { constants } from 'node:fs';

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

const ownFolders = ['shards', 'db'];

/** Returns the user who runs the store, if this process is root and that user isn't. It is the owner of the cluster secret. */
export async function ownerToGiveTo({ cluster }: Pick<Config, 'cluster'>): Promise<Owner | undefined> {
  if (process.getuid?.() !== 0) return undefined;
  const secret = await unlessMissing(stat(cluster.secret_file));
  return secret === undefined || secret.uid === 0 ? undefined : { uid: secret.uid, gid: secret.gid };
}

/**
 * Changes the owner of a file or folder durably.
 * @throws ELOOP for a link
 */
export async function giveFile(path: string, { uid, gid }: Owner): Promise<void> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    await file.chown(uid, gid);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Like `giveFile`, with all that is below. A folder comes last, so that its new owner can't put a link into it meanwhile. */
export async function giveTree(path: string, owner: Owner): Promise<void> {
  if ((await lstat(path)).isDirectory())
    for (const name of await readdir(path)) await giveTree(join(path, name), owner);
  await giveFile(path, owner);
}

/**
 * Gives away the top folder of a disk that has the folders of s3d and nothing else. Replicas are made and renamed there
 * when they move and when a store is recovered.
 */
export async function giveDisk(disk: string, owner: Owner): Promise<void> {
  const names = (await unlessMissing(readdir(disk)))?.filter((name) => name !== 'lost+found') ?? [];
  if (names.length > 0 && names.every((name) => ownFolders.includes(name)))
    await giveFile(await realpath(disk), owner);
}

/** Gives the user of s3d the folder for the shards, and also an empty disk as a whole, so that a replica can move there. */
export async function withFolderOfOwner<T>(
  { config, disk }: { readonly config: Config; readonly disk: string },
  add: () => Promise<T>,
): Promise<T> {
  const owner = await ownerToGiveTo(config);
  if (owner === undefined || (await unlessMissing(stat(disk)))?.isDirectory() !== true) return add();
  const names = await readdir(disk);
  const name = config.disks.copy_state ? '.s3d.sys' : 'shards';
  if (names.includes(name)) return add();
  const folder = join(disk, name);
  await mkdir(folder, { mode: 0o700 });
  await lchown(folder, owner.uid, owner.gid);
  const added = await add().catch(async (error: unknown) => {
    if ((await readdir(folder)).length === 0) await rmdir(folder);
    throw error;
  });
  if (names.every((name) => name === 'lost+found')) await giveDisk(disk, owner);
  return added;
}
