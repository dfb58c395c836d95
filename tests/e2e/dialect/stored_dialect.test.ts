import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer } from '../../harness/folder_server.ts';

const Bucket = 'photos';

test('an existing store changes only by the command, which first lists the effects', async () => {
  await using server = await FolderServer.create();
  await server.start(['data']);
  expect(await server.start(['data'], { S3D_DIALECT: 'minio' })).toMatch(/dialect aws: .*dialect set minio/);
  await server.client().createBucket({ Bucket, ACL: 'public-read' });
  await server.client().putObject({ Bucket, Key: '/a', Body: 'a' });
  const set = (...flags: string[]) => server.run(['admin', 'dialect', 'set', 'minio', ...flags]);

  const refused = await set('-yes');
  expect(refused.stdout).toMatch(/unreachable: .*\n +photos\/\/a\n +closes: buckets whose ACL for everybody/);
  expect(refused.stderr).toContain('-force');
  expect((await set('-force')).stderr).toContain('stays as it is; -yes');
  expect((await set('-yes', '-force')).stdout).toContain('every gateway uses the dialect minio');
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
