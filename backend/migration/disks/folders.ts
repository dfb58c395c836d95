/** Removes whole folders of MinIO from one disk. `free.ts` decides when. Paths of disks that are changed have no links. */
import { lstat, mkdir, opendir, readdir, readFile, rename, rmdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { syncDirectory } from '../../../base/files/durable_files.ts';
import { succeeds, unlessMissing } from '../../../base/system_errors.ts';
import { formatFile } from '../../minio_disks/disk.ts';
import { refuseState } from '../start_plan.ts';
import { systemFolder, unlessLost } from './activity.ts';

/** A bucket's folder moves here before it is emptied. It stays as a mark, which outlasts any restore of our metadata. */
export const freedFolder = join(systemFolder, 's3d-freed');
export const fileOfMinio = /^(?:xl\.meta(?:\.bkp)?|part\.\d+(?:\.meta)?)$/;

interface Walk {
  readonly signal: AbortSignal;
  readonly onFile: (path: string, name: string) => Promise<void> | undefined;
  readonly afterFolder?: (path: string) => Promise<void>;
}

/** Returns whether the freeing of a whole bucket has begun on a disk. */
export async function isSetAside(disk: string, bucket: string): Promise<boolean> {
  return (await unlessMissing(lstat(join(disk, freedFolder, bucket)))) !== undefined;
}

/** Returns the names of all that could be a bucket. */
export async function bucketFolders(disk: string): Promise<string[]> {
  return ((await unlessLost(disk, () => readdir(disk, { withFileTypes: true }))) ?? [])
    .filter((entry) => !entry.isFile() && !entry.name.startsWith('.') && entry.name !== 'lost+found')
    .map(({ name }) => name);
}

export async function isEmptyFolder(disk: string, name: string): Promise<boolean> {
  const isEmpty = await unlessLost(disk, async () => {
    await using folder = await opendir(join(disk, name));
    return (await folder.read()) === null;
  });
  return isEmpty === true;
}

/** @throws BackendError InvalidBucketState if the bucket's folder holds anything that MinIO doesn't write */
export async function checkBucketFolder(disk: string, bucket: string, signal: AbortSignal): Promise<void> {
  for (const folder of [systemFolder, freedFolder]) await isOwnFolder(disk, folder);
  await walk(disk, bucket, { signal, onFile: checkName });
}

/** Takes the folder out of MinIO's sight in one step, so that nobody finds half of a bucket. */
export async function setAside(disk: string, bucket: string): Promise<void> {
  if (!(await isOwnFolder(disk, bucket))) return;
  await succeeds(mkdir(join(disk, freedFolder)), 'EEXIST');
  await rename(join(disk, bucket), join(disk, freedFolder, bucket));
  for (const folder of [freedFolder, systemFolder, '']) await syncDirectory(join(disk, folder));
}

/** Deletes all below the folder that `setAside` has moved. */
export async function emptyBucketFolder(disk: string, bucket: string, signal: AbortSignal): Promise<void> {
  for (const folder of [systemFolder, freedFolder]) await isOwnFolder(disk, folder);
  await walk(disk, join(freedFolder, bucket), {
    signal,
    onFile: (path, name) => {
      checkName(path, name);
      return unlink(path);
    },
    afterFolder: rmdir,
  });
}

export function checkSystemFolder(disk: string, signal: AbortSignal): Promise<void> {
  return walk(disk, systemFolder, { signal, onFile: () => undefined });
}

/** Without this file, no reader takes what an interrupted removal leaves for a store. */
export async function removeFormat(disk: string): Promise<void> {
  await succeeds(unlink(join(disk, formatFile)), 'ENOENT');
  await syncDirectory(join(disk, systemFolder));
}

export async function removeSystemFolder(disk: string, signal: AbortSignal): Promise<void> {
  await walk(disk, systemFolder, { signal, onFile: (path) => unlink(path), afterFolder: rmdir });
  await rmdir(join(disk, systemFolder));
  await syncDirectory(disk);
}

/** Returns false if a disk has no such folder, and refuses a link, and a mount at or below it. */
export async function isPlainFolder(disk: string, folder: string): Promise<boolean> {
  if (!(await isOwnFolder(disk, folder))) return false;
  // A bind mount can have the device of the folder above it.
  const mount = (await mountPoints()).find((point) => `${point}/`.startsWith(`${join(disk, folder)}/`));
  if (mount !== undefined) refuseForeign(mount);
  return true;
}

function checkName(path: string, name: string): undefined {
  if (!fileOfMinio.test(name))
    refuseState(`${path} is no file of MinIO, so it was not migrated. Move it away.`);
  return undefined;
}

/** Visits all below a folder of a disk, and refuses links and mounts. */
async function walk(disk: string, folder: string, { signal, onFile, afterFolder }: Walk): Promise<void> {
  if (!(await isPlainFolder(disk, folder))) return;
  const visit = async (path: string): Promise<void> => {
    signal.throwIfAborted();
    for await (const entry of await opendir(path)) {
      const inner = join(path, entry.name);
      if (entry.isFile()) await onFile(inner, entry.name);
      else if (await isOwnFolder(path, entry.name)) await visit(inner).then(() => afterFolder?.(inner));
      else refuseForeign(inner);
    }
  };
  await visit(join(disk, folder));
}

/** Returns false if nothing is there, and refuses all but a folder on the file system of its parent. */
async function isOwnFolder(parent: string, name: string): Promise<boolean> {
  const path = join(parent, name);
  const found = await unlessMissing(lstat(path));
  if (found === undefined) return false;
  if (!found.isDirectory() || found.dev !== (await lstat(dirname(path))).dev) refuseForeign(path);
  return true;
}

async function mountPoints(): Promise<string[]> {
  const table = (await unlessMissing(readFile('/proc/self/mountinfo', 'utf8'))) ?? '';
  return table
    .split('\n')
    .flatMap((line) => line.split(' ')[4] ?? [])
    .map((point) =>
      point.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(parseInt(code, 8))),
    );
}

function refuseForeign(path: string): never {
  return refuseState(`${path} is a link, a mount or a special file, which s3d neither follows nor removes.`);
}
