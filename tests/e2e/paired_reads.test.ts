import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as aws from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { askAdmin } from '../harness/cluster_status.ts';
import { Site } from '../harness/replication/site.ts';
import { runS3d } from '../harness/run_s3d.ts';

const Bucket = 'photos';
const patiently = { timeout: 90_000, interval: 500 };

/** Returns the content, or the name of the error. */
async function read(site: Site, request: Omit<aws.GetObjectRequest, 'Bucket'>): Promise<Buffer | string> {
  try {
    const { Body } = await site.s3.send(new aws.GetObjectCommand({ Bucket, ...request }));
    return Buffer.from(await Body!.transformToByteArray());
  } catch (error) {
    return (error as Error).name;
  }
}

async function health(site: Site): Promise<string> {
  return JSON.stringify((await askAdmin(site.endpoint, { path: '/health' })).body);
}

test('paired sites read from each other, and their comparison finds damage but no deletion', async () => {
  await using east = await Site.open({ nodes: 0, databases: 0 });
  await using west = await Site.open({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 } });
  await east.pair('east west', { there: west, flags: ['-reads', 'on', '-sample', '100%'] });
  await west.s3.send(new aws.CreateBucketCommand({ Bucket }));
  await expect.poll(() => east.s3.send(new aws.HeadBucketCommand({ Bucket })), patiently).toBeDefined();
  const comparison = async (site: Site) => (await site.route(Bucket)).comparison;
  expect(await comparison(west)).toMatchObject({ verdict: 'unknown', last: null });

  await west.admin('jobs', 'pause', 'replication');
  await expect.poll(() => west.admin('jobs'), patiently).toMatch(/^replication .* paused /m);
  const Body = randomBytes(3 * 1024 ** 2);
  await west.s3.send(new aws.PutObjectCommand({ Bucket, Key: 'large', Body }));
  const { VersionId } = await west.s3.send(new aws.PutObjectCommand({ Bucket, Key: 'small', Body: 'text' }));
  // On a busy machine, the first question may miss its deadline.
  await expect
    .poll(async () => String(await read(east, { Key: 'small', VersionId })), patiently)
    .toBe('text');
  expect(Body.equals((await read(east, { Key: 'large' })) as Buffer)).toBe(true);
  expect(await read(east, { Key: 'large', Range: 'bytes=5-9' })).toEqual(Body.subarray(5, 10));
  expect((await east.s3.send(new aws.ListObjectsV2Command({ Bucket }))).KeyCount).toBe(0);

  await west.kill();
  expect(await read(east, { Key: 'large' })).toBe('NoSuchKey');
  await east.admin('jobs', 'run', 'comparison');
  await expect.poll(() => health(east), patiently).toContain("can't be compared with the other site");
  await west.start();
  await west.admin('jobs', 'resume', 'replication');
  await west.admin('replication', 'status', '-wait');

  await east.s3.send(new aws.DeleteObjectCommand({ Bucket, Key: 'small', VersionId }));
  expect(await read(east, { Key: 'small' })).toBe('NoSuchKey');
  // Until west has the notice of that deletion, it lists the version as incoming.
  await east.admin('replication', 'status', '-wait');
  expect(await west.admin('replication', 'compare', Bucket, '-sample', '100%')).toContain(
    '2 versions compared, 1 of them by their bytes: 0 differences, 0 queued, 1 deleted on one side',
  );
  expect(await comparison(west)).toMatchObject({ verdict: 'equal', last: { deleted: 1 } });

  const files = globSync('**', { cwd: east.config.basePath }).map((name) => join(east.config.basePath, name));
  const file = files.find(
    (name) => statSync(name).isFile() && readFileSync(name).includes(Body.subarray(0, 64)),
  )!;
  const intact = readFileSync(file);
  writeFileSync(file, Buffer.from(intact).fill(0, 2 * 1024 ** 2, 2 * 1024 ** 2 + 64));
  await east.kill();
  await east.start();
  await west.admin('jobs', 'run', 'comparison');
  await expect.poll(() => comparison(west), patiently).toMatchObject({ verdict: 'different' });
  await west.kill();
  await west.start();
  await expect.poll(() => health(west), patiently).toContain('has found 1 difference');
  expect(await west.admin('replication', 'status')).toContain('content: large');
  const compare = ['admin', 'replication', 'compare', Bucket, '-config', west.config.file];
  expect((await runS3d(compare)).code).toBe(1);

  writeFileSync(file, intact);
  expect((await runS3d(compare)).code).toBe(0);
  await expect.poll(() => health(west), patiently).not.toContain('difference');
}, 600_000);
