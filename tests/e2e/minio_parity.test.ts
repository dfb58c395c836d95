/** The erasure code of a store on the disks of the real MinIO. */
import { mkdir, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { noise } from '../harness/migration/minio_contents.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { ageDisks, ServerOnDisks } from '../harness/migration/server_on_disks.ts';

const object = { bucket: 'old', key: 'large' };
const body = noise(300_000);

async function fill(minio: MinioOnDisks): Promise<void> {
  await minio.client.ok('PUT', { bucket: object.bucket });
  await minio.client.ok('PUT', { ...object, body });
}

async function codeOf(s3d: ServerOnDisks): Promise<unknown> {
  return (JSON.parse((await s3d.admin('code', 'status', '-json')).text) as { code: unknown }).code;
}

test('eight disks keep EC:4 when the files of MinIO are gone, and when a disk is added', async () => {
  await using minio = await MinioOnDisks.start({ disks: 8 });
  await fill(minio);
  await minio.stop();
  await ageDisks(minio.paths);
  await using s3d = await ServerOnDisks.on(minio.paths);
  await s3d.start();
  expect(s3d.process.stdout.join('\n')).toContain('MinIO served reads with 4 disks down and writes with 3');
  await s3d.migrate('status', '-wait');
  await s3d.migrate('finish');
  await s3d.migrate('free', '-all', '-yes');
  await s3d.kill();

  const added = `${minio.directory}/added`;
  await mkdir(added);
  await using grown = await ServerOnDisks.on([...minio.paths, added]);
  await grown.start();
  await expect.poll(async () => (await grown.admin('health')).text).toMatch(/9 of 9/);
  expect(await codeOf(grown)).toEqual({ data: 4, parity: 4 });
  expect((await grown.client.ok('GET', object)).body.equals(body)).toBe(true);
});

test("a variable goes before MinIO's stored parity, and that before the objects'", async () => {
  await using minio = await MinioOnDisks.start({ disks: 8 });
  await fill(minio);
  await minio.mc('admin', 'config', 'set', 'old', 'storage_class', 'standard=EC:3');
  await minio.stop();
  await using s3d = await ServerOnDisks.on(minio.paths);
  await s3d.start();
  expect(await codeOf(s3d)).toEqual({ data: 5, parity: 3 });

  await s3d.kill();
  for (const path of minio.paths) await rm(`${path}/.s3d.sys`, { recursive: true });
  await s3d.start({ MINIO_STORAGE_CLASS_STANDARD: 'EC:2' });
  expect(await codeOf(s3d)).toEqual({ data: 6, parity: 2 });
  expect(s3d.process.stdout.join('\n')).toContain(
    "most of MinIO's objects have 4 parity shards, but their copies get only 2",
  );
});
