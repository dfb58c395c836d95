/** Two real stores as a pair of sites. */
import { hash, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as aws from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { awsSdk } from '../harness/aws_sdk.ts';
import { Link } from '../harness/replication/link.ts';
import { Site } from '../harness/replication/site.ts';
import { runS3d } from '../harness/run_s3d.ts';
import type { testKeys } from '../harness/test_config.ts';

type Keys = typeof testKeys;

const Bucket = 'photos';
const filesystem = { nodes: 0, databases: 0 };
const cluster = { nodes: 3, databases: 1, rs: { data: 2, parity: 1 } };

async function addUser(site: Site, name: string): Promise<Keys> {
  const grants = JSON.stringify([{ bucket: '*', actions: ['s3:*'] }]);
  return keysOf(
    await site.admin('user', 'add', name, '-account', '111111111111', '-policy', grants, '-json'),
  );
}

function keysOf(json: string): Keys {
  const key = JSON.parse(json) as { access_key_id: string; secret_access_key: string };
  return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
}

/** Runs a program's step with nothing but an address and a key, and returns its result or the name of its error. */
async function as<T>(keys: Keys, site: Site, step: (s3: aws.S3Client) => Promise<T>): Promise<T | string> {
  const s3 = awsSdk({ ...site.endpoint, keys });
  try {
    return await step(s3);
  } catch (error) {
    if (error instanceof aws.S3ServiceException) return error.name;
    throw error;
  } finally {
    s3.destroy();
  }
}

const put = (Key: string) => async (s3: aws.S3Client) => {
  await s3.send(new aws.PutObjectCommand({ Bucket, Key, Body: randomBytes(2000) }));
  return 'stored';
};

/** Returns each version with the hash of its content. */
async function versions(s3: aws.S3Client): Promise<string[]> {
  const { Versions = [] } = await s3.send(new aws.ListObjectVersionsCommand({ Bucket }));
  return Promise.all(
    Versions.map(async ({ Key, VersionId }) => {
      const { Body } = await s3.send(new aws.GetObjectCommand({ Bucket, Key, VersionId }));
      return `${Key} ${VersionId} ${hash('sha256', await Body!.transformToByteArray())}`;
    }),
  );
}

const attempt = (site: Site, ...args: string[]) => runS3d(['admin', ...args, '-config', site.config.file]);

test('an application goes on at the second site after the first is destroyed, and the first is refilled', async () => {
  await using east = await Site.open({ ...filesystem, top: 'initial_dialect = "minio"' });
  await using west = await Site.open({ ...cluster, top: 'gateways = 2' });
  const app = await addUser(east, 'app');
  await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
  const Statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::photos/closed/*',
  };
  await as(app, east, put('closed/from before the policy'));
  await east.s3.send(
    new aws.PutBucketPolicyCommand({
      Bucket,
      Policy: JSON.stringify({ Version: '2012-10-17', Statement: [Statement] }),
    }),
  );

  await east.pair('east west', { there: west });
  expect(await west.admin('dialect')).toMatch(/^minio\b/);
  // Only in this dialect does the bucket's Deny bind the user.
  await west.admin('dialect', 'set', 'aws', '-yes');
  expect(await as(app, east, put('closed/a'))).toBe('AccessDenied');
  expect(await as(app, east, put('after the pairing'))).toBe('stored');
  await west.s3.send(new aws.CreateBucketCommand({ Bucket: 'later' }));
  await west.s3.send(new aws.PutObjectCommand({ Bucket: 'later', Key: 'a', Body: 'of west' }));
  expect(await east.admin('site', 'status', '-wait')).toContain('users and policies: equal');
  await east.s3.send(new aws.HeadObjectCommand({ Bucket: 'later', Key: 'a' }));
  const written = await as(app, east, versions);
  expect(written).toHaveLength(2);

  await east.kill();
  expect((await attempt(west, 'site', 'failover')).code).not.toBe(0);
  expect(await west.admin('site', 'failover', '-force')).toContain('this site has taken over');
  expect(await as(app, west, versions)).toEqual(written);
  expect(await as(app, west, put('closed/a'))).toBe('AccessDenied');
  expect(await as(app, west, put('during the outage'))).toBe('stored');

  await using rebuilt = await Site.open({ ...cluster, databases: 'postgres' });
  await west.pair('west east', { there: rebuilt });
  await expect.poll(() => as(app, rebuilt, put('too early'))).toBe('ServiceUnavailable');
  expect(await west.admin('site', 'failback')).toContain('both sites take writes');
  expect(await as(app, rebuilt, versions)).toEqual(await as(app, west, versions));
  expect(await as(app, rebuilt, versions)).toHaveLength(3);
  expect(await as(app, rebuilt, put('after the failback'))).toBe('stored');
  await rebuilt.admin('site', 'status', '-wait');
  expect(await as(app, west, versions)).toHaveLength(4);
  for (const site of [west, rebuilt])
    expect(await readFile(join(site.config.directory, 'server.log'), 'utf8')).not.toContain(
      app.secretAccessKey,
    );
});

test('a key that is revoked during a partition stays revoked at both sites, and the old site is fenced', async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(filesystem);
  await using toEast = await Link.open(east.endpoint.url);
  await using toWest = await Link.open(west.endpoint.url);
  const link = (state: 'up' | 'down') => [toEast, toWest].forEach((one) => one.set(state));
  const [app, leaver] = [await addUser(east, 'app'), await addUser(west, 'leaver')];
  await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
  await east.pair('east west', { there: west, url: toWest.url, ownUrl: toEast.url });
  await east.admin('site', 'status', '-wait');
  expect(await as(leaver, east, put('a'))).toBe('stored');

  link('down');
  await east.admin('key', 'disable', app.accessKeyId);
  await east.admin('user', 'remove', 'leaver');
  const [second, ofLeaver] = [
    keysOf(await west.admin('key', 'add', 'app', '-json')),
    keysOf(await west.admin('key', 'add', 'leaver', '-json')),
  ];
  await west.admin('site', 'failover', '-force');
  expect(await attempt(west, 'site', 'status')).toMatchObject({ code: 1 });
  expect(await east.s3.send(new aws.PutObjectCommand({ Bucket, Key: 'b', Body: 'isolated' }))).toBeDefined();
  await Promise.all([east.kill(), west.kill()]);
  await west.start();
  link('up');
  await east.start();
  await expect(put('after the return')(east.s3)).rejects.toThrow('takes no writes');

  await west.admin('site', 'status', '-wait');
  for (const site of [east, west]) {
    for (const keys of [app, leaver, ofLeaver])
      await expect.poll(() => as(keys, site, versions)).toBe('InvalidAccessKeyId');
    await expect.poll(() => as(second, site, versions)).toHaveLength(2);
  }

  expect(await east.admin('site', 'failover')).toContain('west is fenced');
  expect(await as(second, east, put('c'))).toBe('stored');
  expect(await as(second, west, put('d'))).toBe('ServiceUnavailable');
  await east.admin('site', 'status', '-wait');
  await east.admin('site', 'unpair');
  await expect.poll(() => as(second, west, put('d'))).toBe('stored');
  expect(await east.admin('remote', 'list')).not.toContain('west');
});
