/** Compares what s3d reads from MinIO's disks with what the real MinIO serves from them. */
import { cp, mkdir, mkdtemp, readdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { MinioDisks } from '../../backend/minio_disks/minio_disks.ts';
import { answerOf, listAll, snapshot } from '../../backend/minio_disks/testing/snapshot.ts';
import { compareKeys } from '../../backend/migration/source.ts';
import type { RemoteBucket, RemoteError } from '../../backend/remotes/remote.ts';
import { BucketClient } from '../../s3/client/bucket_client.ts';
import { readHead } from '../../s3/client/object_headers.ts';
import { S3RemoteBucket } from '../../s3/client/remote_bucket.ts';
import { compressingEnv, fillMinio, minioKmsKey, noise } from '../harness/migration/minio_contents.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { testRegion } from '../harness/test_config.ts';

const buckets = ['locked', 'plain', 'secret', 'versioned'];
const subresources = [
  'versioning',
  'object-lock',
  'tagging',
  'lifecycle',
  'policy',
  'encryption',
  'notification',
  'replication',
];
const hiddenKey = 'large/hidden';

function running({ url, keys }: MinioOnDisks, bucket: string): RemoteBucket {
  const client = new BucketClient({ ...keys, urls: [url], ca: undefined, region: testRegion }, bucket);
  return new S3RemoteBucket(client, { remote: 'minio' });
}

function open(paths: readonly string[], threadAfter = Infinity): Promise<MinioDisks> {
  return MinioDisks.open(paths, { kmsKey: minioKmsKey, threadAfter });
}

async function bucketOn(paths: readonly string[], name = 'plain'): Promise<RemoteBucket> {
  return (await open(paths)).bucket(name, readHead);
}

async function everything(bucketOf: (name: string) => RemoteBucket): Promise<Record<string, unknown>> {
  const all: Record<string, unknown> = {};
  for (const name of buckets) {
    const bucket = bucketOf(name);
    const versions = (await listAll(bucket)).versions.filter(({ key }) => key !== hiddenKey);
    const settings = subresources.map((subresource) =>
      bucket.send({ method: 'GET', query: { [subresource]: '' } }).then(
        ({ text }) => text.replace(/^<\?xml[^>]*>\s*/, ''),
        (error: unknown) => (error as RemoteError).code,
      ),
    );
    all[name] = {
      settings: await Promise.all(settings),
      // MinIO's order differs from S3's around slashes, and its listing has markers after objects.
      versions: versions.toSorted(
        (a, b) => compareKeys(a.key, b.key) || compareKeys(a.versionId, b.versionId),
      ),
      contents: await snapshot(bucket, versions),
      hidden: await answerOf(bucket, { key: hiddenKey }),
    };
  }
  return all;
}

async function everythingOn(
  paths: readonly string[],
  threadAfter?: number,
): Promise<Record<string, unknown>> {
  const disks = await open(paths, threadAfter);
  return everything((name) => disks.bucket(name, readHead));
}

/** Lets a test change a file or folder, and puts it back afterwards. */
async function borrow(path: string, minio: MinioOnDisks): Promise<string> {
  const kept = join(await mkdtemp(join(minio.directory, 'kept-')), 'original');
  await rename(path, kept);
  await cp(kept, path, { recursive: true });
  onTestFinished(async () => {
    await rm(path, { recursive: true, force: true });
    await rename(kept, path);
  });
  return path;
}

async function flipBit(path: string, at: number): Promise<void> {
  const bytes = await readFile(path);
  const offset = at < 0 ? bytes.length + at : at;
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 4, offset);
  await writeFile(path, bytes);
}

async function partIn(folder: string): Promise<string> {
  return join(
    folder,
    (await readdir(folder, { recursive: true })).find((name) => name.endsWith('part.1'))!,
  );
}

describe.each([
  { name: 'one disk', disks: 1, parity: 0 },
  { name: '4 disks', disks: 4, parity: 2 },
  { name: '12 disks', disks: 12, parity: 4 },
  { name: 'two pools, one with three sets', disks: [12, 4], parity: 2 },
])('$name', ({ disks, parity }) => {
  const hasPools = Array.isArray(disks);
  let minio: MinioOnDisks;
  let served: Record<string, unknown>;

  beforeAll(async () => {
    const sets = hasPools ? { MINIO_ERASURE_SET_DRIVE_COUNT: '4' } : {};
    minio = await MinioOnDisks.start({
      disks,
      env: {
        ...compressingEnv,
        ...sets,
        MINIO_STORAGE_CLASS_RRS: `EC:${parity}`,
        MINIO_KMS_SECRET_KEY: minioKmsKey,
      },
    });
    await fillMinio(minio, { isEncrypted: true });
    await minio.mc('admin', 'user', 'add', 'old', 'alice', 'password-of-alice');
    await minio.mc('quota', 'set', 'old/plain', '--size', '1GiB');
    served = await everything((name) => running(minio, name));
    await minio.stop();
  });
  afterAll(() => minio[Symbol.asyncDispose]());

  it('reads what MinIO serves, and changes no file', async () => {
    const before = await minio.fingerprint();
    expect(await everythingOn(minio.paths.toReversed(), 0)).toEqual(served);
    const opened = await open(minio.paths);
    expect(await opened.listBuckets()).toEqual(buckets);
    const survey = await opened.survey();
    expect(survey.unreadable).toEqual([]);
    expect(survey.buckets).toContainEqual({
      name: 'versioned',
      objects: 2,
      versions: 11,
      bytes: 325_061,
      unreadable: 0,
    });
    expect(await minio.fingerprint()).toBe(before);
  });

  it("reads users, the quota and a bucket's time", async () => {
    const opened = await open(minio.paths);
    const key = 'config/iam/users/alice/identity.json';
    expect(await Array.fromAsync(opened.listSystemObjects('config/iam/users/'))).toEqual([key]);
    expect(String(await opened.readSystemObject(key))).toContain('password-of-alice');
    expect(await opened.readSystemObject('config/absent')).toBeUndefined();
    expect((await opened.settings('plain')).createdMs).toBeGreaterThan(Date.now() - 3_600_000);
    const call = { method: 'GET', key: 'admin/v3/get-bucket-quota', query: { bucket: 'plain' } } as const;
    expect((await opened.bucket('minio', readHead).send(call)).text).toContain(':1073741824');
  });

  it("lists in S3's order from any marker, also the key that MinIO hides", async () => {
    const bucket = await bucketOn(minio.paths);
    const keys = (await listAll(bucket)).versions.map(({ key }) => key);
    expect(keys).toEqual(keys.toSorted(compareKeys));
    expect(keys).toContain(hiddenKey);
    expect((await listAll(bucket, { maxKeys: 1 })).versions.map(({ key }) => key)).toEqual(keys);
    const versioned = await bucketOn(minio.paths, 'versioned');
    expect(await listAll(versioned, { maxKeys: 2 })).toEqual(await listAll(versioned));
    expect(await listAll(versioned, { isCurrent: true, delimiter: '/' })).toMatchObject({
      versions: [{ key: 'history' }, { key: 'suspended' }],
      prefixes: [],
    });
  });

  if (parity > 0)
    it('reads the same with as many disks missing as MinIO tolerates', async () => {
      const blank = await mkdtemp(join(minio.directory, 'blank-'));
      const paths = [blank, ...minio.paths.slice(parity)];
      expect((await open(paths)).missingDisks).toBe(parity);
      expect(await everythingOn(paths)).toEqual(served);
    });

  if (!hasPools)
    it.each([
      { what: 'a shard', key: 'large', at: 100, file: partIn },
      { what: 'inline data', key: 'size/9000', at: -10, file: (folder: string) => join(folder, 'xl.meta') },
      { what: 'xl.meta', key: 'size/50', at: 150, file: (folder: string) => join(folder, 'xl.meta') },
    ])('corrects flipped bits in $what, and fails beyond the parity', async ({ key, at, file }) => {
      const right = await answerOf(await bucketOn(minio.paths), { key });
      for (const [flipped, path] of minio.paths.slice(0, parity + 1).entries()) {
        if (flipped === parity) expect(await answerOf(await bucketOn(minio.paths), { key })).toEqual(right);
        await flipBit(await borrow(await file(join(path, 'plain', key)), minio), at);
      }
      const bucket = await bucketOn(minio.paths);
      expect(await answerOf(bucket, { key })).toBe(500);
      expect((await listAll(bucket, { prefix: key })).versions[0]).toMatchObject({
        key,
        deleteMarker: false,
      });
    });

  if (hasPools)
    it('refuses a part of the disks', async () => {
      await expect(open(minio.paths.slice(0, 12))).rejects.toThrow('only 1 of its 2 pools are here');
      await expect(open(minio.paths.slice(12))).rejects.toThrow('only 1 of its 2 pools are here');
      await expect(open(minio.paths.slice(3))).rejects.toThrow(
        "only 1 of the 4 disks of one of MinIO's erasure sets",
      );
      await expect(open([...minio.paths, minio.paths[0]!])).rejects.toMatchObject({ code: 'MixedDisks' });
    });

  if (disks === 12)
    it('names every object if a disk too many is missing', async () => {
      const {
        buckets: [locked],
        unreadable,
      } = await (await open(minio.paths.slice(5))).survey({ buckets: ['locked'] });
      expect(locked).toMatchObject({ versions: 2, unreadable: 2 });
      expect(unreadable[0]?.examples[0]?.message).toContain('it is on 7 of 12 disks, but 8 are needed');
    });

  if (disks === 1)
    describe('refusals', () => {
      it.each([undefined, `old-key:${'A'.repeat(43)}=`])(
        'names what the key %s does not decrypt',
        async (kmsKey) => {
          const opened = await MinioDisks.open(minio.paths, { kmsKey });
          expect((await opened.survey()).unreadable).toMatchObject([{ reason: 'kms-key', count: 9 }]);
          await expect(opened.readSystemObject('config/iam/users/alice/identity.json')).rejects.toMatchObject(
            { reason: 'kms-key' },
          );
        },
      );

      it.each([0, Infinity])(
        'follows no link, and reports what it hides (thread after %d)',
        async (threadAfter) => {
          const folder = await borrow(join(minio.paths[0]!, 'plain/size'), minio);
          const outside = join(minio.directory, `outside-${threadAfter}`);
          await rename(folder, outside);
          await symlink(outside, folder);
          const bucket = (await open(minio.paths, threadAfter)).bucket('plain', readHead);
          const key = 'size/(unreadable folder)';
          expect((await listAll(bucket, { prefix: 's' })).versions.map((one) => one.key)).toEqual([
            key,
            'small.txt',
          ]);
          await expect(bucket.get({ key })).rejects.toThrow('symbolic link');
          await expect(bucket.get({ key: 'size/50' })).rejects.toThrow('symbolic link');
          expect(await answerOf(bucket, { key: '../versioned/history' })).toBe(404);
        },
      );

      it('takes an unmounted disk for an outage, and not for an empty one', async () => {
        const bucket = await bucketOn(minio.paths);
        const [path = ''] = minio.paths;
        await rename(path, `${path}-away`);
        await mkdir(join(path, 'plain'), { recursive: true });
        await expect(bucket.head({ key: 'large' })).rejects.toMatchObject({ isTransient: true });
        await expect(listAll(bucket)).rejects.toMatchObject({ isTransient: true });
        await rm(path, { recursive: true });
        await rename(`${path}-away`, path);
        // This call finds the disk again.
        await expect(bucket.head({ key: 'absent' })).rejects.toMatchObject({ isTransient: true });
        expect(await bucket.head({ key: 'size/50' })).toMatchObject({ sizeBytes: 50 });
      });
    });

  if (disks === 4)
    it('is not misled by a disk that has missed writes and deletions', async () => {
      const [stale = '', , ...rest] = minio.paths;
      const before = join(minio.directory, 'before');
      await cp(stale, before, { recursive: true });
      await minio.restart();
      const { client } = minio;
      await client.ok('PUT', { bucket: 'plain', key: 'size/50', body: 'overwritten' });
      await client.ok('DELETE', { bucket: 'plain', key: 'parts' });
      await client.ok('PUT', { bucket: 'plain', key: 'new/key', body: noise(400_000) });
      await client.ok('DELETE', { bucket: 'versioned', key: 'history' });
      const hold = '<LegalHold><Status>ON</Status></LegalHold>';
      await client.ok('PUT', { bucket: 'locked', key: 'retained', query: { 'legal-hold': '' }, body: hold });
      const now = await everything((name) => running(minio, name));
      await minio.stop();
      await rm(stale, { recursive: true });
      await rename(before, stale);
      expect(await everythingOn(minio.paths)).toEqual(now);
      expect(await everythingOn([stale, ...rest], 0)).toEqual(now);

      // One disk against another: nobody can tell.
      const tied = await open([stale, rest[0]!]);
      const { unreadable } = await tied.survey();
      expect(unreadable[0]?.examples.map(({ key }) => key)).toEqual([
        'retained',
        'new/key',
        'parts',
        'size/50',
        'history',
      ]);
      expect(await answerOf(tied.bucket('versioned', readHead), { key: 'history' })).toBe(500);
    });
});
