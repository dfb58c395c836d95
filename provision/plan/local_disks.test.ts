import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseLocalDisks } from './local_disks.ts';

test('init refuses a disk that holds a store of s3d server, but not one with other files', async () => {
  const disk = await mkdtemp(join(tmpdir(), 's3d-disks-'));
  onTestFinished(() => rm(disk, { recursive: true }));
  await mkdir(join(disk, 'photos'));
  expect(await parseLocalDisks(disk, '-disks')).toMatchObject([{ path: disk }]);
  await mkdir(join(disk, '.s3d.sys'));
  await expect(parseLocalDisks(disk, '-disks')).rejects.toThrow(
    `holds a store already (${join(disk, '.s3d.sys')}) and is left as it is; start it with 's3d server'`,
  );
});
