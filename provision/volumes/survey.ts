/** Tells what the surveyed folders are to `s3d server`. Nothing here writes. */
import { access, constants, opendir, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { hasCode, unlessMissing } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { shellQuote } from '../../server/config/command_line.ts';
import type { Unmounted } from '../../server/disks/mounts/await_mounts.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { checkDistinct } from '../plan/lists.ts';
import { foldersOnDisk, ownFolder } from '../plan/store_plan.ts';
import { configNames, fileOfStore, readNode, surveyFolder } from '../plan/survey.ts';
import { readStoreFile, storeFileName, type StoreFile } from './store_file.ts';

/** One DIR of the command line, or a folder that `s3d disk add` has added. */
export interface Disk {
  readonly path: string;
  readonly isOnLine: boolean;
  /** Path without links, if the folder can be read. */
  readonly realPath: string;
  /** Its folder `.s3d.sys`. */
  readonly folder: string;
  /**
   * `empty`: it has nothing of s3d, or doesn't exist. `failed`: what it has is unknown. `unmounted`: its disk is missing, so
   * what lies there doesn't count. `foreign`: it is of another store.
   */
  readonly state: 'empty' | 'used' | 'failed' | 'unmounted' | 'foreign';
  /** Why it has failed, or counts as unmounted. */
  readonly reason?: string;
  /** Undefined also if the file is damaged. */
  readonly file?: StoreFile | undefined;
  /** Its store and its place there, by the file or else by the mark of its shard node. */
  readonly member?: { readonly clusterId: string; readonly position: number } | undefined;
  readonly hasMinio: boolean;
  /** Its empty folders. Scripts for MinIO make buckets by `mkdir` before the start. */
  readonly bucketFolders: readonly string[];
}

/** A disk with its place in the store, which is the ID of its shard node. */
export interface PlacedDisk extends Disk {
  readonly position: number;
}

/** Entries that `.s3d.sys` can have before the store file is written. */
const beforeStoreFile = ['lock', 'tmp', `${storeFileName}.tmp`];

export const maxBucketFolders = 100;

/**
 * Surveys the folders at once. One that fails or hangs is returned as such.
 * @throws UsageError if one holds a store of another kind, or can't be written by this user
 */
export async function surveyDisks(paths: readonly string[], unmounted?: Unmounted): Promise<Disk[]> {
  const disks = await Promise.all(paths.map((path) => surveyDisk(path, unmounted?.get(path))));
  checkDistinct(
    disks.map(({ realPath }) => realPath),
    'server',
  );
  return disks;
}

/** Returns the disk as one of another store, of which nothing is used. */
export function asForeign(disk: Disk): Disk {
  return {
    ...disk,
    state: 'foreign',
    file: undefined,
    member: undefined,
    hasMinio: false,
    bucketFolders: [],
  };
}

async function surveyDisk(path: string, whyUnmounted: string | undefined): Promise<Disk> {
  const folder = join(path, ownFolder);
  const blank = { path, isOnLine: true, realPath: path, folder, hasMinio: false, bucketFolders: [] };
  if (whyUnmounted !== undefined) return { ...blank, state: 'unmounted', reason: whyUnmounted };
  try {
    return await inTime(path, inspect({ ...blank, state: 'empty' }));
  } catch (error) {
    if (error instanceof UsageError) throw error;
    if (hasCode(error, 'EACCES', 'EPERM')) throw await notWritable(path);
    return { ...blank, state: 'failed', reason: messageOf(error) };
  }
}

async function inspect(blank: Disk): Promise<Disk> {
  const { path, folder } = blank;
  const listing = await surveyFolder(path);
  if (listing === undefined) return blank;
  const { names, realPath } = listing;
  const own = (await unlessMissing(readdir(folder))) ?? [];
  const hasMinio = names.includes('.minio.sys');
  const others = hasMinio ? [] : names.filter((name) => !name.startsWith('.'));
  const bucketFolders = await emptyFolders(path, others.filter(isBucketName).slice(0, maxBucketFolders));
  const found = { ...blank, realPath, hasMinio, bucketFolders };
  if (own.every((name) => beforeStoreFile.includes(name))) {
    await refuseOtherLayout(path);
    return found;
  }
  await access(folder, constants.W_OK);
  const read = await readStoreFile(folder);
  const file = read === 'damaged' ? undefined : read;
  const stamp = file === undefined ? await readNode(join(folder, foldersOnDisk.node)) : undefined;
  const member = file ?? (stamp && { clusterId: stamp.clusterId, position: stamp.nodeId });
  // MinIO's empty buckets look the same if its system folder is gone. They come only by a migration.
  const isOfMinio = file?.besideMinio === true;
  return { ...found, state: 'used', file, member, ...(isOfMinio && { bucketFolders: [] }) };
}

/** Returns those of the names in `path` that are empty folders. */
export async function emptyFolders(path: string, names: readonly string[]): Promise<string[]> {
  const empty: string[] = [];
  for (const name of names) {
    try {
      await using folder = await opendir(join(path, name));
      if ((await folder.read()) === null) empty.push(name);
    } catch (error) {
      if (!hasCode(error, 'ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP')) throw error;
    }
  }
  return empty;
}

async function refuseOtherLayout(path: string): Promise<void> {
  const name = await fileOfStore(path);
  if (name === undefined) return;
  const start = configNames.includes(name)
    ? `start it in that folder with: s3d -config ${shellQuote(name)} (in a container: leave out the command)`
    : "start it with its config, as 's3d -config FILE'; if that is lost, 's3d recover' brings it back";
  throw new UsageError(
    `${path} holds a store that 's3d init' made (${join(path, name)}), and is left as it is; ${start}`,
  );
}

/** Returns the error for a folder that this user may not write to. It names the owner of what is in the way. */
export async function notWritable(path: string): Promise<UsageError> {
  let place = join(path, ownFolder);
  let owner = await stat(place).catch(() => undefined);
  while (owner === undefined && place !== dirname(place)) {
    place = dirname(place);
    owner = await stat(place).catch(() => undefined);
  }
  const [ids, own] = [`${owner?.uid}:${owner?.gid}`, `${process.getuid?.()}:${process.getgid?.()}`];
  if (owner?.uid === process.getuid?.())
    return new UsageError(
      `user ${own} can't write to ${place}, although it is theirs; check its mode and the files in it`,
    );
  return new UsageError(
    [
      `user ${own} can't write to ${place}, which belongs to ${ids}`,
      `in a compose file, add this line to the service:  user: "${ids}"`,
      `with docker run, add --user ${ids}; in Kubernetes, set runAsUser; elsewhere, run s3d as that user`,
    ].join('\n'),
  );
}
