import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  checkBucketFolder,
  emptyBucketFolder,
  checkSystemFolder,
  isSetAside,
  removeSystemFolder,
  setAside,
} from './folders.ts';

const { signal } = new AbortController();
const others = ['.s3d.sys/data', 'other/a/xl.meta'];

async function makeDisk(...more: string[]): Promise<string> {
  const disk = await mkdtemp(join(tmpdir(), 's3d-free-'));
  onTestFinished(() => rm(disk, { recursive: true }));
  for (const file of [
    '.minio.sys/format.json',
    'photos/a/xl.meta',
    'photos/a/id/part.1',
    ...others,
    ...more,
  ]) {
    await mkdir(dirname(join(disk, file)), { recursive: true });
    await writeFile(join(disk, file), '');
  }
  return disk;
}

async function filesOf(disk: string): Promise<string[]> {
  const entries = await readdir(disk, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name).slice(disk.length + 1))
    .sort();
}

test('an interrupted removal leaves a mark, and can be repeated', async () => {
  const disk = await makeDisk();
  await setAside(disk, 'photos');
  await expect(emptyBucketFolder(disk, 'photos', AbortSignal.abort())).rejects.toThrow('aborted');
  expect(await readdir(disk)).not.toContain('photos');

  await setAside(disk, 'photos');
  await emptyBucketFolder(disk, 'photos', signal);
  expect(await filesOf(disk)).toEqual(['.minio.sys/format.json', ...others]);
  expect(await isSetAside(disk, 'photos')).toBe(true);

  await removeSystemFolder(disk, signal);
  expect(await filesOf(disk)).toEqual(others);
});

test("refuses a file that isn't MinIO's", async () => {
  const disk = await makeDisk('photos/a/notes.txt');
  await expect(checkBucketFolder(disk, 'photos', signal)).rejects.toThrow('notes.txt is no file of MinIO');
});

test.each(['photos/a/link', 'linked', '.minio.sys/s3d-freed'])('follows no link at %s', async (place) => {
  const disk = await makeDisk();
  await symlink(join(disk, 'other'), join(disk, place));
  const bucket = place === 'linked' ? place : 'photos';
  await expect(checkBucketFolder(disk, bucket, signal)).rejects.toThrow('is a link');
});

test('follows no link that appears after the check', async () => {
  const disk = await makeDisk();
  await setAside(disk, 'photos');
  await symlink(join(disk, 'other'), join(disk, '.minio.sys/s3d-freed/photos/link'));
  await expect(emptyBucketFolder(disk, 'photos', signal)).rejects.toThrow('is a link');
  await expect(checkSystemFolder(disk, signal)).rejects.toThrow('is a link');
  expect(await filesOf(disk)).toEqual(expect.arrayContaining(['.minio.sys/format.json', ...others]));
});
