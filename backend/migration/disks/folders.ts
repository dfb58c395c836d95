/** Removes MinIO's folders. This is the only code that changes them, and `free.ts` decides when. */
import { lstat, mkdir, opendir, readdir, readFile, realpath, rename, rmdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { syncDirectory } from '../../../base/files/durable_files.ts';
import { succeeds, unlessMissing } from '../../../base/system_errors.ts';
import { bucketKey } from '../../engine/rows/row_keys.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { refuseState } from '../start_plan.ts';
import { systemFolder, unlessLost } from './activity.ts';

/** A bucket's folder moves here before it is emptied. It stays as a mark, which outlasts any restore of our metadata. */
const freedFolder = join(systemFolder, 's3d-freed');
export const fileOfMinio = /^(?:xl\.meta(?:\.bkp)?|part\.\d+(?:\.meta)?)$/;

interface Walk {
  readonly signal: AbortSignal;
  readonly onFile: (path: string, name: string) => Promise<void> | undefined;
  readonly afterFolder?: (path: string) => Promise<void>;
}

/** Returns the buckets whose freeing has begun on any disk. */
export async function freedBuckets(disks: readonly string[]): Promise<ReadonlySet<string>> {
  const names = await Promise.all(
    disks.map(async (disk) => (await unlessLost(disk, () => readdir(join(disk, freedFolder)))) ?? []),
  );
  return new Set(names.flat());
}

/** Returns the disks that MinIO has formatted. A folder that is not mounted, or a new or dead disk, has nothing to free. */
export async function formattedDisks(disks: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const disk of disks)
    if ((await unlessLost(disk, () => lstat(join(disk, systemFolder)))) !== undefined)
      found.push(await realpath(disk));
  return found;
}

/** Returns the paths of all that could be a bucket. */
export async function bucketFolders(disks: readonly string[]): Promise<string[]> {
  const entries = await Promise.all(disks.map((disk) => readdir(disk, { withFileTypes: true })));
  return entries
    .flat()
    .filter((entry) => !entry.isFile() && !entry.name.startsWith('.') && entry.name !== 'lost+found')
    .map(({ parentPath, name }) => join(parentPath, name));
}

/** Returns a line for each of these freed buckets whose folder a disk has again. */
export async function returnedFolders(
  disks: readonly string[],
  buckets: readonly string[],
): Promise<string[]> {
  if (buckets.length === 0) return [];
  const names = await Promise.all(
    disks.map(async (disk) => new Set(await unlessLost(disk, () => readdir(disk)))),
  );
  return buckets.flatMap((bucket) => {
    const disk = disks.find((_, at) => names[at]?.has(bucket));
    return disk === undefined
      ? []
      : `${join(disk, bucket)} is there although the bucket was freed, because its disk was away or MinIO has made it again`;
  });
}

/** Returns whether a folder is empty on all disks, and names a bucket of this store. A script's `mkdir` leaves such folders. */
export async function isSpareFolder(
  state: GlobalState,
  { disks, name }: { readonly disks: readonly string[]; readonly name: string },
): Promise<boolean> {
  if (!(await state.exists('buckets', bucketKey(name)))) return false;
  for (const disk of disks) {
    const isEmpty = await unlessLost(disk, async () => {
      await using folder = await opendir(join(disk, name));
      return (await folder.read()) === null;
    });
    if (isEmpty !== true) return false;
  }
  return true;
}

export async function isInPlace(disks: readonly string[], bucket: string): Promise<boolean> {
  return (await Promise.all(disks.map((disk) => exists(join(disk, bucket))))).includes(true);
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

export async function removeSystemFolders(disks: readonly string[], signal: AbortSignal): Promise<void> {
  for (const disk of disks) await walk(disk, systemFolder, { signal, onFile: () => undefined });
  // Without these files, no reader takes what an interruption leaves for a store.
  for (const disk of disks) {
    await succeeds(unlink(join(disk, systemFolder, 'format.json')), 'ENOENT');
    await syncDirectory(join(disk, systemFolder));
  }
  for (const disk of disks) {
    await walk(disk, systemFolder, { signal, onFile: (path) => unlink(path), afterFolder: rmdir });
    await rmdir(join(disk, systemFolder));
    await syncDirectory(disk);
  }
}

function checkName(path: string, name: string): undefined {
  if (!fileOfMinio.test(name))
    refuseState(`${path} is no file of MinIO, so it was not migrated. Move it away.`);
  return undefined;
}

/** Visits all below a folder of a disk, and refuses links and mounts. */
async function walk(disk: string, folder: string, { signal, onFile, afterFolder }: Walk): Promise<void> {
  if (!(await isOwnFolder(disk, folder))) return;
  const top = join(disk, folder);
  // A bind mount can have the device of the folder above it.
  const mount = (await mountPoints()).find((point) => `${point}/`.startsWith(`${top}/`));
  if (mount !== undefined) refuseForeign(mount);
  const visit = async (path: string): Promise<void> => {
    signal.throwIfAborted();
    for await (const entry of await opendir(path)) {
      const inner = join(path, entry.name);
      if (entry.isFile()) await onFile(inner, entry.name);
      else if (await isOwnFolder(path, entry.name)) await visit(inner).then(() => afterFolder?.(inner));
      else refuseForeign(inner);
    }
  };
  await visit(top);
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

function exists(path: string): Promise<boolean> {
  return succeeds(lstat(path), 'ENOENT');
}

function refuseForeign(path: string): never {
  return refuseState(`${path} is a link, a mount or a special file, which s3d neither follows nor removes.`);
}
