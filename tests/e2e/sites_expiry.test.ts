/** Buckets without versioning in a pair of real stores. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as aws from '@aws-sdk/client-s3';
import { createClient } from '@redis/client';
import { stringify } from 'smol-toml';
import { expect, test } from 'vitest';
import { remoteFlags } from '../harness/remote_flags.ts';
import { Link } from '../harness/replication/link.ts';
import { createVersioned, Site } from '../harness/replication/site.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { prepareRedis } from './redis_server.ts';

const filesystem = { nodes: 0, databases: 0 };
const cluster = { nodes: 3, rs: { data: 2, parity: 1 } };
const lifecycle = { debug_day: '1s' };
const patience = { timeout: 60_000, interval: 250 };

async function put(site: Site, path: string, Body: string): Promise<void> {
  const [Bucket, Key] = path.split('/');
  await site.s3.send(new aws.PutObjectCommand({ Bucket, Key, Body }));
}

/** Lets the keys that begin with `tmp` expire. */
async function addExpiry({ s3 }: Site, Bucket: string): Promise<void> {
  const Rules = [{ Status: 'Enabled', Filter: { Prefix: 'tmp' }, Expiration: { Days: 1 } } as const];
  await s3.send(
    new aws.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }),
  );
}

/** Returns each version as its key and size, and then the markers. */
async function history({ s3 }: Site, Bucket: string): Promise<string[]> {
  const { Versions = [], DeleteMarkers = [] } = await s3.send(new aws.ListObjectVersionsCommand({ Bucket }));
  return [
    ...Versions.map(({ Key, Size }) => `${Key} ${Size}`),
    ...DeleteMarkers.map(({ Key }) => `${Key} marker`),
  ];
}

const attempt = (site: Site, ...args: string[]) => runS3d(['admin', ...args, '-config', site.config.file]);

test("pairing names buckets whose expiry frees nothing, and a flag frees them, but not conflicts or owners' versions", async () => {
  const extra = stringify({ lifecycle });
  await using east = await Site.open({ ...cluster, databases: 'postgres', extra });
  await using west = await Site.open({ ...cluster, databases: 1, top: 'gateways = 2', extra });
  await using toEast = await Link.open(east.endpoint.url);
  await using toWest = await Link.open(west.endpoint.url);
  const link = (state: 'up' | 'down') => [toEast, toWest].forEach((one) => one.set(state));
  const place = await remoteFlags(east.config, { ...west.endpoint, url: toWest.url });
  const pair = (...flags: string[]) =>
    attempt(east, 'site', 'pair', 'east', 'west', ...place, '-own-endpoint', toEast.url, ...flags);
  const expectBoth = async (bucket: string, versions: string[]) => {
    for (const site of [west, east])
      await expect.poll(() => history(site, bucket), patience).toEqual(versions);
  };
  for (const [site, Bucket] of [
    [east, 'logs'],
    [west, 'cache'],
  ] as const) {
    await site.s3.send(new aws.CreateBucketCommand({ Bucket }));
    await addExpiry(site, Bucket);
  }
  await createVersioned(west.s3, 'documents');
  await put(east, 'logs/a', '1');

  expect((await pair()).stderr).toMatch(/frees nothing in buckets cache, logs.*-expire-versions/);
  await west.s3.send(new aws.CreateBucketCommand({ Bucket: 'declared' }));
  const declaration = join(west.config.directory, 'store.toml');
  await writeFile(declaration, stringify({ buckets: { declared: { versioning: 'Enabled' } } }));
  await west.admin('apply', declaration);
  for (const bucket of ['documents', 'declared'])
    for (const body of ['1', '22']) await put(west, `${bucket}/a`, body);
  await expect.poll(() => history(west, 'logs'), patience).toEqual(['a 1']);
  await expect.poll(() => history(east, 'documents'), patience).toHaveLength(2);
  await put(east, 'logs/tmp', '1');
  await expectBoth('logs', ['a 1', 'tmp 1', 'tmp marker']);
  // Until the site is filled, `health` fails.
  await expect
    .poll(() => west.admin('health'), patience)
    .toContain('note: expiry frees nothing in buckets cache, logs');

  expect(await pair('-expire-versions', '1d')).toMatchObject({ code: 0 });
  await expectBoth('logs', ['a 1']);

  link('down');
  await put(east, 'logs/a', '22');
  await put(west, 'logs/a', '333');
  for (const body of ['1', '22']) await put(east, 'logs/b', body);
  await east.kill();
  await east.start();
  link('up');
  expect(await west.admin('site', 'status', '-wait')).toContain('old versions: go after 1 day');
  // Once this has gone, a pass has seen all older versions.
  await put(west, 'logs/tmp', '1');
  await expectBoth('logs', ['a 3', 'a 2', 'b 2']);
  for (const bucket of ['documents', 'declared']) await expectBoth(bucket, ['a 2', 'a 1']);
});

test('an index loses deleted and expired keys, and no event takes an overwritten key for deleted', async () => {
  const server = await prepareRedis();
  const { host, password } = new URL(server.url);
  const formats = ['namespace', 'access'];
  const notifications = formats.map((format) => ({
    name: format,
    type: 'redis',
    url: `redis://${host}`,
    password,
    key: format,
    format,
  }));
  const extra = stringify({ lifecycle, notifications });
  await server.start();
  await using east = await Site.open({ ...filesystem, extra });
  await using west = await Site.open({ ...filesystem, extra });
  const redis = await createClient({ url: server.url, RESP: 2 }).connect();
  using cleanUp = new DisposableStack();
  cleanUp.defer(() => redis.destroy());
  await east.pair('east west', { there: west, flags: ['-expire-versions', '1d'] });
  const Events: aws.Event[] = [
    's3:ObjectCreated:*',
    's3:ObjectRemoved:Delete',
    's3:LifecycleExpiration:Delete',
  ];
  for (const Bucket of formats) {
    await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
    await addExpiry(east, Bucket);
    const QueueConfigurations = [{ QueueArn: `arn:s3d:sqs::${Bucket}:redis`, Events }];
    await east.s3.send(
      new aws.PutBucketNotificationConfigurationCommand({
        Bucket,
        NotificationConfiguration: { QueueConfigurations },
      }),
    );
  }
  await east.admin('site', 'status', '-wait');

  for (const Bucket of formats) {
    for (const key of ['deleted', 'tmp', 'kept', 'kept']) await put(east, `${Bucket}/${key}`, '1');
    await east.s3.send(new aws.DeleteObjectCommand({ Bucket, Key: 'deleted' }));
  }
  for (const bucket of formats) {
    for (const site of [east, west])
      await expect.poll(() => history(site, bucket), patience).toEqual(['kept 1']);
    // The events of these come after any of the removals.
    await put(east, `${bucket}/east`, '1');
    await put(west, `${bucket}/west`, '1');
  }
  await expect
    .poll(async () => (await redis.hKeys('namespace')).sort(), patience)
    .toEqual(['namespace/east', 'namespace/kept', 'namespace/west']);
  const logged = async () => (await redis.lRange('access', 0, -1)).join();
  for (const key of ['east', 'west']) await expect.poll(logged, patience).toContain(`"key":"${key}"`);
  expect((await logged()).match(/"key":"kept"/g), 'only the two uploads').toHaveLength(2);
});
