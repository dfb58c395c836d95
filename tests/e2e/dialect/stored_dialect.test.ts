import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer } from '../../harness/folder_server.ts';

const Bucket = 'photos';

test('an existing store changes only by the command, which first lists the effects', async () => {
  await using server = await FolderServer.create();
  await server.start(['data']);
  expect(await server.start(['data'], { S3D_DIALECT: 'minio' })).toMatch(/dialect aws: .*dialect set minio/);
  await server.client().createBucket({ Bucket, ACL: 'public-read' });
  const set = (...flags: string[]) => server.run(['admin', 'dialect', 'set', 'minio', ...flags]);

  const anonymous = async () =>
    (await fetch(`http://127.0.0.1:${server.port}/${Bucket}`, { method: 'HEAD' })).status;
  const refused = await set();
  expect(refused.stdout).toMatch(/closes: buckets whose ACL for everybody.*\n +photos\n/);
  expect(refused.stderr).toContain('stays as it is; -yes');
  expect(await anonymous()).toBe(200);
  expect((await set('-yes')).stdout).toContain('every gateway uses the dialect minio');
  expect(await anonymous()).toBe(403);
  expect(JSON.parse((await server.run(['admin', 'health', '-json'])).stdout)).toMatchObject({
    dialect: 'minio',
  });
});

test('a store on several disks keeps its first dialect through a crash and a recovery', async () => {
  await using server = await FolderServer.create();
  const disks = ['disk1', 'disk2', 'disk3', 'disk4'];
  expect(await server.start(disks, { S3D_DIALECT: 'minio' })).toContain('dialect minio');
  await server.client().createBucket({ Bucket });
  await server.stop('SIGKILL');
  for (const disk of ['disk1', 'disk2']) await rm(server.path(disk, '.s3d.sys/db'), { recursive: true });
  expect(await server.run(['recover', '-yes', '-disks', disks.join()], server.env)).toMatchObject({
    code: 0,
  });
  await server.start(disks);
  expect((await server.run(['admin', 'dialect'])).stdout).toBe('minio\n');
});
