import { globSync } from 'node:fs';
import { cp, mkdir, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer } from '../harness/folder_server.ts';

test('a first disk from before the store grew is refused, also if the line names only that disk', async () => {
  await using server = await FolderServer.create();
  server.env = { ...server.env, XDG_STATE_HOME: server.path('state'), S3D_ALLOW_SYSTEM_DISK: 'on' };
  await server.start(['d1']);
  await server.client().createBucket({ Bucket: 'early' });
  await server.stop();
  await cp(server.path('d1'), server.path('snapshot'), { recursive: true });
  await mkdir(server.path('d2'));
  await server.start(['d1', 'd2']);
  await expect.poll(() => globSync(server.path('state/s3d/grown/*')).length).toBe(2);
  await server.stop();
  await rm(server.path('d1'), { recursive: true });
  await cp(server.path('snapshot'), server.path('d1'), { recursive: true });

  const { stderr } = await server.refused(['d1']);
  expect(stderr).toContain(`name them on the line: ${server.path('d1')} ${server.path('d2')}.`);
  for (const file of /run: rm (.*)/.exec(stderr)![1]!.split(' ')) await rm(file);
  await server.start(['d1']);
  expect((await server.client().listBuckets()).Buckets).toMatchObject([{ Name: 'early' }]);
});
