/** Removes MinIO's files of single keys from one disk. `free_keys.ts` decides which. */
import { constants } from 'node:fs';
import { mkdir, open, readdir, readFile, realpath, rmdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { replaceFile, syncDirectory } from '../../../base/files/durable_files.ts';
import { succeeds, unlessMissing } from '../../../base/system_errors.ts';
import { freedKeysFolder } from '../../minio_disks/disk.ts';
import { stampOf } from '../../minio_disks/key_file.ts';
import { folderOf } from '../../minio_disks/key_space.ts';
import { isPath } from '../../minio_disks/paths.ts';
import { firstReadBytes } from '../../minio_disks/xl_meta.ts';
import { refuseState } from '../start_plan.ts';
import { systemFolder } from './activity.ts';
import { fileOfMinio, isPlainFolder } from './folders.ts';
import type { CheckedKey } from './rows.ts';

const keysAtOnce = 4;
const partsFolder = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** Returns the number of a bucket's last batch that a disk has begun to free: 0 for none, and NaN if the mark is damaged. */
export async function readMark(disk: string, bucket: string): Promise<number> {
  const text = await unlessMissing(readFile(join(disk, freedKeysFolder, bucket), 'latin1'));
  if (text === undefined) return 0;
  return /^\d{1,15}\n$/.test(text) ? Number(text) : NaN;
}

/** Records a batch before any of its files goes. The mark outlasts a restore of our metadata, which it then gives away. */
export async function writeMark(
  disk: string,
  { bucket, batches }: { readonly bucket: string; readonly batches: number },
): Promise<void> {
  const folder = join(disk, freedKeysFolder);
  if (!(await isPlainFolder(disk, freedKeysFolder))) await mkdir(folder);
  await replaceFile(join(folder, bucket), { temporary: join(folder, `.${bucket}`), content: `${batches}\n` });
  await syncDirectory(join(disk, systemFolder));
}

/** Deletes the files of those keys that are still as they were checked, and syncs that. It can be interrupted and repeated. */
export async function removeKeys(
  disk: string,
  { bucket, keys }: { readonly bucket: string; readonly keys: readonly CheckedKey[] },
  {
    signal,
    inTime,
  }: { readonly signal: AbortSignal; readonly inTime: <T>(change: Promise<T>) => Promise<T> },
): Promise<void> {
  if (!(await inTime(isPlainFolder(disk, bucket)))) return;
  const top = join(disk, bucket);
  const changed = await mapConcurrently(keys, keysAtOnce, async ({ key, stamps }) => {
    signal.throwIfAborted();
    if (!isPath(folderOf(key))) refuseState(`${JSON.stringify(key)} is no key of MinIO.`);
    const folder = join(top, folderOf(key));
    return inTime(removeFiles(folder, stamps).then(() => removeEmptyFolders(folder, top)));
  });
  // The key that has removed one of these since has named the folder above it.
  for (const folder of new Set(changed)) await inTime(unlessMissing(syncDirectory(folder)));
}

async function removeFiles(folder: string, stamps: readonly number[]): Promise<void> {
  if (!(await isRealFolder(folder))) return;
  const stamp = await unlessMissing(readStamp(join(folder, 'xl.meta')), 'EISDIR');
  if (stamp !== undefined && !stamps.includes(stamp)) return;
  const entries = await readdir(folder, { withFileTypes: true });
  for (const entry of entries)
    if (entry.isDirectory() && partsFolder.test(entry.name)) await removeParts(join(folder, entry.name));
  for (const entry of entries)
    if (entry.isFile() && entry.name.startsWith('xl.meta') && fileOfMinio.test(entry.name))
      await unlink(join(folder, entry.name));
}

async function removeParts(folder: string): Promise<void> {
  const entries = (await unlessMissing(readdir(folder, { withFileTypes: true }))) ?? [];
  const files = entries.filter((entry) => entry.isFile()).map(({ name }) => name);
  // A key can have a UUID as its name too.
  if (files.includes('xl.meta') || !files.every((name) => fileOfMinio.test(name))) return;
  for (const name of files) await unlessMissing(unlink(join(folder, name)));
  await removeIfEmpty(folder);
}

/** Returns the innermost folder that is left. */
async function removeEmptyFolders(folder: string, top: string): Promise<string> {
  let left = folder;
  while (left !== top && (await removeIfEmpty(left))) left = dirname(left);
  return left;
}

/** Returns whether the folder is gone. */
async function removeIfEmpty(folder: string): Promise<boolean> {
  return !(await isRealFolder(folder)) || succeeds(unlessMissing(rmdir(folder)), 'ENOTEMPTY', 'EEXIST');
}

/** Returns false if no folder is there, as on the disks of other erasure sets. It refuses a path that leads through a link. */
async function isRealFolder(folder: string): Promise<boolean> {
  const real = await unlessMissing(realpath(`${folder}/.`), 'ENOTDIR');
  if (real !== undefined && real !== folder)
    refuseState(`${folder} leads through a link, so it is not deleted.`);
  return real !== undefined;
}

async function readStamp(path: string): Promise<number> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(firstReadBytes), 0, firstReadBytes, 0);
  return stampOf(buffer.subarray(0, bytesRead));
}
