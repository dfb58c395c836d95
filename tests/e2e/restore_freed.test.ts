/** Going back to metadata from before MinIO's files were freed. */
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { ageDisks, ServerOnDisks } from '../harness/migration/server_on_disks.ts';

const freed = "warning: this metadata is from before MinIO's files of bucket photos were freed";
const unchanged = 'the metadata is unchanged';

test.each([1, 4])('a restore from before the freeing warns first, on %i disks', async (disks) => {
  await using minio = await MinioOnDisks.start({ disks });
  const { paths } = minio;
  const bucket = 'photos';
  await minio.client.ok('PUT', { bucket });
  for (const key of ['linked', 'unread']) await minio.client.ok('PUT', { bucket, key, body: key });
  await minio.stop();
  await ageDisks(paths);
  await using s3d = await ServerOnDisks.on(paths);
  const admin = async (...args: string[]): Promise<void> =>
    expect(await s3d.admin(...args)).toMatchObject({ code: 0 });
  const stopped = async (outcome: ReturnType<typeof s3d.admin>, warning: string): Promise<string> => {
    const { code, text } = await outcome;
    expect(text).toMatch(new RegExp(`${warning}.*${unchanged}`, 's'));
    expect(code).not.toBe(0);
    return text;
  };

  // The store is made while it can't see MinIO, so that the copying can be paused before it begins.
  for (const path of paths) await rename(join(path, '.minio.sys'), join(path, '.hidden'));
  await s3d.start();
  await admin('jobs', 'pause', 'migration');
  await admin('db', 'backup', 'before');
  await s3d.kill();
  for (const path of paths) await rename(join(path, '.hidden'), join(path, '.minio.sys'));
  await s3d.start();
  await s3d.client.ok('HEAD', { bucket, key: 'linked' });
  await admin('db', 'backup', 'during');
  if (disks > 1) {
    await admin('db', 'archive', 'archive', '-once');
    // Without a warning, or with -yes, the command gets as far as the database, which is in use.
    const notEmpty = /not empty/;
    expect((await s3d.admin('db', 'restore', 'during')).text).toMatch(notEmpty);
    const marks = join(paths[2]!, '.minio.sys/s3d-freed-keys');
    await mkdir(marks);
    await writeFile(join(marks, bucket), '1\n');
    await stopped(s3d.admin('db', 'restore', 'during'), freed);
    await stopped(s3d.admin('db', 'restore', 'archive', '-to', 'latest'), freed);
    const { text } = await s3d.admin('db', 'restore', 'during', '-yes');
    expect(text).toContain(freed);
    expect(text).toMatch(notEmpty);
    await rm(marks, { recursive: true });
  }
  await admin('jobs', 'resume', 'migration');
  await s3d.migrate('status', '-wait');
  await s3d.migrate('finish');
  await admin('db', 'backup', 'after');
  await s3d.migrate('free', bucket, '-yes');
  await s3d.kill();

  await stopped(s3d.recover('-backup', 'before'), freed);
  expect(await stopped(s3d.recover('-backup', 'during'), freed)).toContain(
    'photos/linked: it was not copied',
  );
  for (const path of paths) await rm(join(path, '.minio.sys'), { recursive: true });
  expect(await stopped(s3d.recover('-backup', 'during'), "this host has none of MinIO's disks")).toContain(
    "photos/linked: it was not copied yet, and MinIO's disks are not here",
  );
  const { code, text } = await s3d.recover('-backup', 'after', '-yes');
  expect(text).not.toContain('MinIO');
  expect(code).toBe(0);
  await s3d.start();
  expect((await s3d.client.ok('GET', { bucket, key: 'unread' })).body.toString()).toBe('unread');
});
