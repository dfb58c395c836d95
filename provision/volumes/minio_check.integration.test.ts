import { mkdir, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { formatDisks } from '../../backend/minio_disks/testing/written_disks.ts';
import { checkMinioDisks } from './minio_check.ts';
import { readSettings } from '../../cmd/commands/server/settings.ts';

test('no store is made in two mount points whose disks may come back', async () => {
  const paths = formatDisks(4);
  const check = (env = {}) =>
    checkMinioDisks(
      readSettings({ args: paths, env, text: () => undefined }),
      {
        paths,
        code: { data: 2, parity: 2 },
      },
      () => undefined,
    );
  const unmount = (path = ''): Promise<void> => rm(path, { recursive: true }).then(() => mkdir(path));
  await unmount(paths[0]);
  await check();
  await unmount(paths[1]);
  await expect(check()).rejects.toThrow(/2 of MinIO's disks are missing.*S3D_ACCEPT_MISSING_DISKS/s);
  await check({ S3D_ACCEPT_MISSING_DISKS: 'on' });
});

test('no store is made on a line that leaves out a disk', async () => {
  const paths = formatDisks(4).slice(0, 3);
  const check = (env = {}) =>
    checkMinioDisks(
      readSettings({ args: paths, env, text: () => undefined }),
      {
        paths,
        code: { data: 1, parity: 2 },
      },
      () => undefined,
    );
  await expect(check()).rejects.toThrow('MinIO has 4 disks, but the line names only 3');
  await check({ S3D_ACCEPT_MISSING_DISKS: 'on' });
});
