import { randomBytes } from 'node:crypto';
import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { FolderServer } from '../../harness/folder_server.ts';

const patience = { timeout: 40_000, interval: 300 };

test('scrubs one folder by command, and is not healthy without its files', { timeout: 180_000 }, async () => {
  await using server = await FolderServer.create();
  await mkdir(server.path('data'));
  await server.start(['data']);
  const admin = async (words: string) => {
    const [run = ''] = await readdir(server.path('run'));
    return runInProcess(['admin', ...words.split(' '), '-config', server.path('run', run, 'server.toml')]);
  };
  const s3 = server.client();
  await s3.createBucket({ Bucket: 'photos' });
  const putCat = () => s3.putObject({ Bucket: 'photos', Key: 'cat', Body: randomBytes(300_000) });
  await putCat();
  const fs = server.path('data/.s3d.sys/fs');
  const [file = ''] = (await readdir(fs, { recursive: true })).filter((name) => /\/\w{64}-/.test(name));
  await writeFile(join(fs, file), randomBytes(400_000));

  expect((await admin('scrub rate 20MiB/s')).stdout).toContain('20MiB/s');
  await admin('jobs pause scrub');
  expect((await admin('scrub status')).stdout).toContain('scrubbing is paused');
  expect((await admin('scrub start -wait')).stdout).toContain('names the damaged objects');
  const damaged = { code: 1, stdout: expect.stringContaining('"cat" of bucket photos is damaged') as string };
  expect(await admin('health')).toMatchObject(damaged);
  await putCat();
  await expect.poll(() => admin('health'), patience).toMatchObject({ code: 0 });

  await server.stop('SIGKILL');
  await rename(fs, server.path('unmounted'));
  await server.start(['data']);
  expect(await admin('health')).toMatchObject({ code: 1 });
  await expect.poll(() => admin('health'), patience).toMatchObject(damaged);
  expect((await admin('health')).stdout).toContain("if its disk isn't mounted");

  await server.stop();
  await rm(fs, { recursive: true });
  await rename(server.path('unmounted'), fs);
  await server.start(['data']);
  await expect.poll(() => admin('health'), patience).toMatchObject({ code: 0 });
});
