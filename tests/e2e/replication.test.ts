import { hash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as aws from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { testSeed } from '../fuzz/seed.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { rawRequest } from '../harness/raw_request.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { testKeys } from '../harness/test_config.ts';
import { startSource } from '../harness/migration/sources.ts';
import { Link } from '../harness/replication/link.ts';
import { createVersioned, Site } from '../harness/replication/site.ts';
import { Random } from '../sim/random.ts';

const Bucket = 'photos';
const filesystem = { nodes: 0, databases: 0 };
const keys = ['a', 'b/c d+e', 'ü?&%25'];

/** Returns the ID of the new version, and the hash of its content. */
async function put(s3: aws.S3Client, Key: string, sizeBytes = 100) {
  const Body = randomBytes(sizeBytes);
  const { VersionId } = await s3.send(
    new aws.PutObjectCommand({
      Bucket,
      Key,
      Body,
      Metadata: { size: String(sizeBytes) },
      Tagging: 'a=b%20c',
    }),
  );
  return { VersionId, content: hash('sha256', Body) };
}

async function remove(s3: aws.S3Client, Key: string) {
  const { VersionId } = await s3.send(new aws.DeleteObjectCommand({ Bucket, Key }));
  return { VersionId };
}

async function putInParts(s3: aws.S3Client, Key: string): Promise<void> {
  const { UploadId } = await s3.send(
    new aws.CreateMultipartUploadCommand({ Bucket, Key, ContentType: 'video/mp4' }),
  );
  const upload = { Bucket, Key, UploadId };
  const Parts = await Promise.all(
    [5 * 1024 ** 2, 1000].map(async (size, at) => {
      const { ETag } = await s3.send(
        new aws.UploadPartCommand({ ...upload, PartNumber: at + 1, Body: randomBytes(size) }),
      );
      return { ETag, PartNumber: at + 1 };
    }),
  );
  await s3.send(new aws.CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
}

async function tag(s3: aws.S3Client, Key: string, Value: string): Promise<void> {
  await s3.send(
    new aws.PutObjectTaggingCommand({ Bucket, Key, Tagging: { TagSet: [{ Key: 'by', Value }] } }),
  );
}

async function statusOf(s3: aws.S3Client, Key: string): Promise<string | undefined> {
  return (await s3.send(new aws.HeadObjectCommand({ Bucket, Key }))).ReplicationStatus;
}

/** Returns all versions in their order with what a client can read of them, and then all markers. */
async function historyOf(s3: aws.S3Client) {
  const {
    Versions = [],
    DeleteMarkers = [],
    IsTruncated,
  } = await s3.send(new aws.ListObjectVersionsCommand({ Bucket }));
  expect(IsTruncated).toBe(false);
  const identity = ({ Key, VersionId, LastModified, IsLatest }: aws.DeleteMarkerEntry) => ({
    Key,
    VersionId,
    LastModified,
    IsLatest,
  });
  const versions = [];
  for (const version of Versions) {
    const name = { Bucket, Key: version.Key, VersionId: version.VersionId };
    const { Body, ETag, Metadata, ContentType } = await s3.send(new aws.GetObjectCommand(name));
    const content = hash('sha256', await Body!.transformToByteArray());
    const { TagSet } = await s3.send(new aws.GetObjectTaggingCommand(name));
    versions.push({ ...identity(version), content, ETag, Metadata, ContentType, TagSet });
  }
  return [...versions, ...DeleteMarkers.map(identity)];
}

async function allSent(...sites: Site[]): Promise<void> {
  for (const site of sites) {
    await expect
      .poll(() => site.route(Bucket), { timeout: 150_000, interval: 200 })
      .toMatchObject({ backlog: 0, is_backfilling: false, last_error: null });
  }
}

async function oldestAgeSeconds({ config, endpoint }: Site): Promise<number> {
  const auth = `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`;
  const listener = { host: '127.0.0.1', port: config.port + 1000, auth, ca: readFileSync(endpoint.caFile) };
  const { text } = await rawRequest(listener, { target: '/metrics', isAnonymous: true });
  return Number(/^s3d_replication_oldest_age_seconds\{bucket="photos".* (\S+)$/m.exec(text)?.[1]);
}

async function connect(from: Site, to: Site, url = to.endpoint.url): Promise<void> {
  await from.remote('add', { ...to.endpoint, name: 'far', url, keys: await to.replicationKey() });
  await from.replicate(Bucket, 'far');
}

test('two clusters with writes on both, partitions and kills end with equal histories', async () => {
  await using east = await Site.open({ nodes: 5, databases: 3, top: 'gateways = 2' });
  await using west = await Site.open({ nodes: 5, databases: 'postgres' });
  await using toEast = await Link.open(east.endpoint.url);
  await using toWest = await Link.open(west.endpoint.url);
  const sites = [east, west];
  for (const { s3 } of sites) await createVersioned(s3, Bucket);
  await putInParts(east.s3, 'existing');
  await Promise.all([connect(east, west, toWest.url), connect(west, east, toEast.url)]);
  await allSent(east, west);
  expect([await statusOf(east.s3, 'existing'), await statusOf(west.s3, 'existing')]).toEqual([
    'COMPLETED',
    'REPLICA',
  ]);

  const seeded = new Random(testSeed);
  const acknowledged: object[] = [];
  const write = async ({ s3 }: Site): Promise<void> => {
    const random = seeded.fork();
    for (let count = 0; count < 10; count++) {
      const key = random.pick(keys);
      acknowledged.push(
        await (random.chance(0.25) ? remove(s3, key) : put(s3, key, random.pick([0, 100, 200_000]))),
      );
    }
  };
  for (const state of ['up', 'one-way', 'down', 'stalled', 'up'] as const) {
    for (const link of [toEast, toWest]) link.set(state);
    await Promise.all(sites.map(write));
    for (const [at, { s3 }] of sites.entries()) await tag(s3, 'existing', `${at} ${state}`);
  }
  for (const [victim, survivor] of [
    [east, west],
    [west, east],
  ] as const) {
    // The kill cuts off the last of these writes, which may then exist on both sites or on none.
    const doomed = Promise.allSettled([
      write(victim)
        .then(() => write(victim))
        .then(() => write(victim)),
    ]);
    await write(victim);
    await Promise.all([victim.kill(), write(survivor), doomed]);
    await victim.start();
  }

  await allSent(east, west);
  const history = await historyOf(east.s3);
  expect(await historyOf(west.s3)).toEqual(history);
  for (const version of acknowledged) expect(history).toContainEqual(expect.objectContaining(version));
  expect(history.length).toBeLessThanOrEqual(acknowledged.length + 3);
  for (const site of sites)
    expect(await site.admin('replication', 'compare', Bucket)).toContain(' 0 differences');
});

test('deletions of versions outlast a partition and a kill, and stop at a lock', async () => {
  await using east = await Site.open({ ...filesystem, top: 'gateways = 2' });
  await using west = await Site.open({ nodes: 5, databases: 'postgres' });
  await using toWest = await Link.open(west.endpoint.url);
  for (const [from, to, url] of [
    [east, west, toWest.url],
    [west, east, east.endpoint.url],
  ] as const) {
    await from.s3.send(new aws.CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
    const rights = ['s3:DeleteObjectVersion', 's3:ReplicateDeleteVersion', 's3:BypassGovernanceRetention'];
    await from.remote('add', { ...to.endpoint, name: 'far', url, keys: await to.replicationKey(rights) });
    const file = join(from.config.directory, 'store.toml');
    await writeFile(
      file,
      `[buckets.${Bucket}.replication]
      Role = "arn:s3d:remote:::far"
      [[buckets.${Bucket}.replication.Rules]]
      Status = "Enabled"
      Prefix = ""
      DeleteReplication = { Status = "Enabled" }
      Destination.Bucket = "arn:aws:s3:::${Bucket}"`,
    );
    await from.admin('apply', file);
  }
  const locked = { Bucket, Key: 'a', VersionId: (await put(east.s3, 'a')).VersionId };
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: new Date(Date.now() + 86_400_000) } as const;
  await east.s3.send(new aws.PutObjectRetentionCommand({ ...locked, Retention }));
  for (const key of keys) await put(east.s3, key);
  await put(west.s3, 'from west');
  await remove(east.s3, 'a');
  await allSent(east, west);

  toWest.set('down');
  await put(east.s3, 'never sent');
  const Objects = (await historyOf(east.s3)).map(({ Key, VersionId }) => ({ Key, VersionId }));
  await east.s3.send(
    new aws.DeleteObjectsCommand({ Bucket, Delete: { Objects }, BypassGovernanceRetention: true }),
  );
  await east.kill();
  await east.start();
  toWest.set('up');
  await expect
    .poll(() => east.route(Bucket), { timeout: 150_000, interval: 200 })
    .toMatchObject({ backlog: 1, failed: 1 });
  expect(await east.admin('replication', 'status')).toMatch(/its deletion was refused.*A retention protects/);
  expect(await historyOf(west.s3)).toMatchObject([{ VersionId: locked.VersionId }]);
  await expect(east.s3.send(new aws.DeleteBucketCommand({ Bucket }))).rejects.toThrow('wait for replication');

  await west.s3.send(new aws.DeleteObjectCommand({ ...locked, BypassGovernanceRetention: true }));
  await east.admin('replication', 'retry', Bucket);
  await allSent(east, west);
  for (const { s3 } of [east, west]) await s3.send(new aws.DeleteBucketCommand({ Bucket }));
});

test("the manual's drill brings a lost site back with all its versions", async () => {
  await using lost = await Site.open(filesystem);
  await using west = await Site.open(filesystem);
  for (const { s3 } of [lost, west]) await createVersioned(s3, Bucket);
  await Promise.all([connect(lost, west), connect(west, lost)]);
  const first = await put(lost.s3, 'a');
  await remove(lost.s3, 'a');
  await put(west.s3, 'b');
  await allSent(lost, west);

  await lost.kill();
  await put(west.s3, 'a');
  expect(await statusOf(west.s3, 'a')).toBe('PENDING');
  await expect(west.admin('remote', 'remove', 'far')).rejects.toThrow(Bucket);

  await using east = await Site.open(filesystem);
  await createVersioned(east.s3, Bucket);
  await west.remote('set', { ...east.endpoint, name: 'far', keys: await east.replicationKey() });
  const compared = await runS3d(['admin', 'replication', 'compare', Bucket, '-config', west.config.file]);
  expect(compared.stdout).toContain(`missing: photos/a (${first.VersionId})`);
  expect(compared.code).toBe(1);
  await west.admin('replication', 'retry', Bucket);
  await west.admin('replication', 'compare', Bucket, '-mend');
  await west.admin('replication', 'status', Bucket, '-wait');
  expect(await west.admin('replication', 'compare', Bucket)).toContain('4 versions compared: 0 differences');

  await east.remote('add', { ...west.endpoint, name: 'far' });
  await east.replicate(Bucket, 'far');
  await put(east.s3, 'b');
  await allSent(east);
  expect(await historyOf(east.s3)).toHaveLength(5);
  expect(await historyOf(east.s3)).toEqual(await historyOf(west.s3));
});

test('MinIO gets each version once and in order, after a refusal and lost answers', async () => {
  await using site = await Site.open(filesystem);
  await using minio = await startSource('minio');
  await using link = await Link.open(minio.url);
  const far = awsSdk({ ...site.endpoint, url: minio.url, keys: minio.keys });
  await createVersioned(site.s3, Bucket);
  await site.remote('add', { name: 'far', url: link.url, keys: minio.keys });
  await site.replicate(Bucket, 'far');

  await putInParts(site.s3, 'parts');
  await expect.poll(() => statusOf(site.s3, 'parts')).toBe('FAILED');
  expect(await site.admin('replication', 'status')).toMatch(/parts .* failed: .*NoSuchBucket/);
  await createVersioned(far, Bucket);
  await site.admin('replication', 'retry', Bucket);
  await allSent(site);

  link.set('one-way');
  for (const key of keys) for (const step of [put, put, remove, put]) await step(site.s3, key);
  await remove(site.s3, 'a');
  await tag(site.s3, 'parts', 'later');
  // The age must grow although the sender hangs.
  await expect.poll(() => oldestAgeSeconds(site), { interval: 500 }).toBeGreaterThan(2);
  link.set('up');
  await allSent(site);
  expect(await oldestAgeSeconds(site)).toBe(0);

  const withoutIds = async (s3: aws.S3Client) =>
    (await historyOf(s3)).map(({ VersionId: _id, LastModified: _time, ...rest }) => rest);
  expect(await withoutIds(far)).toMatchObject(await withoutIds(site.s3));
  expect(await site.admin('replication', 'compare', Bucket)).toContain('14 versions compared: 0 differences');
});

test('waiting for the status fills another store behind the same remote, and fails if its bucket is gone', async () => {
  await using site = await Site.open(filesystem);
  await using first = await startSource('minio');
  await using second = await startSource('minio');
  await createVersioned(site.s3, Bucket);
  for (const key of keys) await put(site.s3, key);
  await createVersioned(awsSdk({ ...site.endpoint, ...first }), Bucket);
  await site.remote('add', { name: 'far', ...first });
  await site.replicate(Bucket, 'far');
  await allSent(site);

  await site.remote('set', { name: 'far', ...second });
  const waited = await runS3d(['admin', 'replication', 'status', '-wait', '-config', site.config.file]);
  expect([waited.code, waited.stdout]).toEqual([1, expect.stringContaining('NoSuchBucket')]);
  const far = awsSdk({ ...site.endpoint, ...second });
  await createVersioned(far, Bucket);
  await allSent(site);
  expect(await historyOf(far)).toHaveLength(keys.length);
});
