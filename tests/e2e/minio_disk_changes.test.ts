/** Disks are replaced or added while some objects are only in MinIO's files. */
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Repair } from '../../admin/cluster/api.ts';
import { isHealed } from '../../cmd/commands/maintenance/heal.ts';
import { noise } from '../harness/migration/minio_contents.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { foundPaused, ServerOnDisks } from '../harness/migration/server_on_disks.ts';

const bucket = 'old';
const objects = Array.from({ length: 12 }, (_, at) => ({ key: `key-${at}`, body: noise(50_000 * at + 1) }));
const soon = { timeout: 90_000, interval: 500 };

/** Fills MinIO, and starts s3d on its disks. Nothing is copied, but the shards are counted. */
async function moveInPaused(minio: MinioOnDisks, s3d: ServerOnDisks): Promise<void> {
  await minio.client.ok('PUT', { bucket });
  for (const object of objects) await minio.client.ok('PUT', { bucket, ...object });
  await minio.stop();
  await foundPaused(s3d, minio.paths);
  await s3d.start();
  await s3d.migrate('pause');
  expect(await s3d.admin('jobs', 'resume', 'migration')).toMatchObject({ code: 0 });
}

test('loses nothing if three of four disks are replaced in turn, each after health has passed', async () => {
  await using minio = await MinioOnDisks.start({ disks: 4 });
  await using s3d = await ServerOnDisks.on(minio.paths);
  await moveInPaused(minio, s3d);
  const healthPasses = (): Promise<void> =>
    expect.poll(async () => (await s3d.admin('health')).text, soon).toContain('ok: nothing is wrong');
  const replace = async (path: string): Promise<void> => {
    await healthPasses();
    await s3d.process.kill('SIGTERM');
    for (const name of await readdir(path)) await rm(join(path, name), { recursive: true });
    await s3d.start();
    expect(await s3d.replaceDisk(path)).toMatchObject({ code: 0 });
  };
  const repair = async (): Promise<Repair> =>
    (JSON.parse((await s3d.admin('heal', 'status', '-json')).text) as { repair: Repair }).repair;
  const [first = '', ...others] = minio.paths;

  await replace(first);
  // Once the store's own shards are whole, the verdicts are about MinIO's alone.
  await expect.poll(async () => (await s3d.admin('health')).text, soon).not.toMatch(/counting|node \d/);
  const health = await s3d.admin('health');
  expect(health.code).toBe(1);
  expect(health.text).toContain("12 versions that only MinIO's files have lack shards");
  expect(health.text).not.toContain('2 without a loss');
  expect((await s3d.admin('scrub', 'status')).text).toContain("still in MinIO's files");
  expect(await repair()).toSatisfy((state: Repair) => state.objects === 12 && !isHealed(state));
  expect(await s3d.admin('node', 'ok-to-stop', '2')).toMatchObject({ code: 1 });
  expect(await s3d.admin('object', 'inspect', bucket, 'key-5')).toMatchObject({
    code: 1,
    text: expect.stringContaining('short of shards; it may lose 1 more') as string,
  });

  await s3d.migrate('resume');
  for (const path of others.slice(0, 2)) await replace(path);
  await healthPasses();
  expect(isHealed(await repair())).toBe(true);
  for (const { key, body } of objects)
    expect((await s3d.client.ok('GET', { bucket, key })).body.equals(body), key).toBe(true);
  await s3d.client.ok('PUT', { bucket, key: 'new' });
  expect(await s3d.client.list(bucket)).toHaveLength(objects.length + 1);
  await s3d.migrate('finish', '-wait');
});

test('says that a store which has grown from one folder gets its parity only after the finish', async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  await using small = await ServerOnDisks.on(minio.paths);
  await moveInPaused(minio, small);
  await small.process.kill('SIGTERM');
  const added = [2, 3, 4].map((number) => join(minio.directory, `disk${number}`));
  for (const path of added) await mkdir(path);
  await using s3d = await ServerOnDisks.on([...minio.paths, ...added]);
  await s3d.start();
  await expect
    .poll(async () => (await s3d.admin('health')).text, { ...soon, timeout: 20_000 })
    .toMatch(/get parity only after .* admin migrate resume', and then .* admin migrate finish -wait'/);
});
