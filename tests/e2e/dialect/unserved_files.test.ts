import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer } from '../../harness/folder_server.ts';

test('each start and health name plain files on the volume, until they are moved away', async () => {
  await using server = await FolderServer.create();
  await mkdir(server.path('data/photos'), { recursive: true });
  await writeFile(server.path('data/photos/cat'), 'meow');
  const note = /not served, such as \S+photos\/cat[^]*mc mirror/;
  expect(await server.start(['data'], { S3D_DIALECT: 'minio' })).toMatch(note);
  await server.client().createBucket({ Bucket: 'photos' });
  await server.client().deleteBucket({ Bucket: 'photos' });

  expect(await server.start(['data'])).toMatch(note);
  const health = await server.run(['admin', 'health']);
  expect(health.stdout).toMatch(note);
  expect(health.code).toBe(0);
  for (const check of ['live', 'ready', 'cluster'])
    expect((await fetch(`http://127.0.0.1:${server.port}/minio/health/${check}`)).status).toBe(200);

  await rename(server.path('data/photos'), server.path('photos'));
  expect((await server.run(['admin', 'health'])).stdout).not.toContain('not served');
  expect(await readFile(server.path('photos/cat'), 'utf8')).toBe('meow');
});
