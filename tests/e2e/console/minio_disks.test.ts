/** A move from the disks of the real MinIO, as the console and `finish -wait` show it. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import { ageDisks, foundPaused, ServerOnDisks } from '../../harness/migration/server_on_disks.ts';
import { openBrowser, signIn } from './browser.ts';
import { inspect } from './visit.ts';

test("the console shows a move from MinIO's disks, and one command finishes it", async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  for (const bucket of ['fenced', 'letters', 'photos']) {
    await minio.client.ok('PUT', { bucket });
    for (const key of ['a', 'b']) await minio.client.ok('PUT', { bucket, key, body: key });
  }
  await minio.stop();
  await writeFile(join(minio.paths[0]!, '.minio.sys/buckets/fenced/.metadata.bin/xl.meta'), 'damaged');
  await ageDisks(minio.paths);
  await using s3d = await ServerOnDisks.on(minio.paths, { S3D_ACCEPT_UNREADABLE: 'on' });
  await foundPaused(s3d, minio.paths);
  await s3d.start();
  const { page, problems } = await openBrowser(s3d.directory);
  try {
    const visit = { page, backend: 'filesystem' } as const;
    const card = (name: string) => page.getByRole('region', { name, exact: true });
    await page.goto(`http://127.0.0.1:${Number(new URL(s3d.url).port) + 1000}/console/#/remotes/move`);
    await signIn(page, minio.keys);
    await card('Progress')
      .getByText(/^Copying.*: 0 B of/)
      .waitFor();
    expect(await page.getByRole('progressbar').count()).toBe(1);
    await card("MinIO's disks").getByText('could not move in, so clients get 503').waitFor();
    await card("MinIO's disks").getByText('migrate start minio:disks -bucket fenced').waitFor();
    expect(await page.getByText('The source must keep running').count()).toBe(0);
    await inspect(visit, 'move-disks');

    await s3d.admin('jobs', 'resume', 'migration');
    await s3d.migrate('status', '-wait');
    await card('photos').getByText('Ready to finish').waitFor();
    await minio.restart();
    expect(await s3d.admin('migrate', 'finish', '-wait', '-bucket', 'photos')).toMatchObject({
      code: 1,
      text: expect.stringContaining('photos is not finished: MinIO is running') as unknown,
    });
    await minio.stop();
    const { code, text } = await s3d.admin('migrate', 'finish', '-wait');
    expect(text).toContain('photos is verified again: MinIO has run');
    expect(text.match(/minio:disks +finished/g)).toHaveLength(2);
    expect(text).toContain('fenced is not finished');
    expect(code).toBe(1);

    await card("MinIO's disks").getByText('2 buckets of MinIO: moved in').waitFor();
    expect(await page.getByText('The move is finished').count()).toBe(0);
    await inspect(visit, 'move-disks-finished');
    expect(problems).toEqual([]);
  } finally {
    await page.context().close();
  }
});
