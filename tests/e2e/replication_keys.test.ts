import { expect, test } from 'vitest';
import type { RemoteBucket } from '../../backend/remotes/remote.ts';
import { inBucket, Site } from '../../backend/replication/testing/site.ts';
import { connectRemote } from '../../s3/client/remote_connection.ts';
import { sourceKinds, startSource, type Source } from '../harness/migration/sources.ts';
import { testRegion } from '../harness/test_config.ts';

const first = ['a', 'b/b', 'deleted', 'x', 'e/b', 'folder/a'];
const second = ['a/b', 'b', 'deleted/b', '/x', '/alone', 'e//b', 'e/./b', 'e\\b', 'full/', 'x.versions/a'];
const kept = { minio: ['e\\b', 'x.versions/a'], seaweedfs: ['a/b', 'b', 'deleted/b'] };

/** Points the site's remote at a new bucket of the store. */
async function connect(site: Site, { url, keys }: Source): Promise<RemoteBucket> {
  const access = {
    name: 'far',
    endpoint: url,
    region: testRegion,
    ca: undefined,
    bytesPerSecond: undefined,
    ...keys,
  };
  const connection = connectRemote(access, { take: () => Promise.resolve() });
  const far = connection.bucket(inBucket.bucket, { isUrgent: false });
  const body = Buffer.from('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
  await far.send({ method: 'PUT' });
  await far.send({ method: 'PUT', query: { versioning: '' }, body });
  site.remotes.bucket = ({ bucket }) => Promise.resolve(connection.bucket(bucket, { isUrgent: false }));
  return far;
}

/** SeaweedFS answers 500 while it makes room for a new bucket. */
async function sendAll(site: Site): Promise<void> {
  const isDone = async (): Promise<boolean> => {
    await site.send();
    return (await site.replicator.status()).every(({ backlog, failed }) => backlog === failed);
  };
  await expect.poll(isDone, { timeout: 60_000 }).toBe(true);
}

test.each(sourceKinds)('%s lists and serves exactly the keys that are COMPLETED', async (kind) => {
  await using store = await startSource(kind);
  await using site = await Site.open();
  const far = await connect(site, store);
  await site.setRules({});
  for (const key of first) await site.put(key, key);
  await site.delete('deleted');
  await sendAll(site);
  for (const key of [...second, 'race', 'race/b']) await site.put(key, key);
  await site.put('folder/', '');
  for (let i = 0; i < 2; i++) await sendAll(site);

  const completed: string[] = [];
  for (const key of [...first, ...second, 'race', 'race/b', 'folder/'].filter((one) => one !== 'deleted')) {
    const { replicationStatus, sizeBytes } = await site.engine.headObject({ ...inBucket, key });
    if (replicationStatus === 'FAILED') continue;
    completed.push(key);
    expect([key, replicationStatus, (await far.head({ key })).sizeBytes]).toEqual([
      key,
      'COMPLETED',
      sizeBytes,
    ]);
  }
  const { versions } = await far.listObjects({ maxKeys: 1000 });
  expect(versions.map(({ key }) => key).sort()).toEqual(completed.toSorted());
  expect(completed.filter((key) => !key.startsWith('race'))).toEqual([
    ...first.filter((key) => key !== 'deleted'),
    ...kept[kind],
    'folder/',
  ]);
  expect((await site.compare()).filter((line) => !line.endsWith('failed'))).toEqual([]);
  for (const { error } of (await site.replicator.status())[0]!.failures)
    expect(error).toMatch(/MinIO|SeaweedFS/);
});

test.each(sourceKinds)(
  '%s keeps its newer versions after a restore, and a new bucket is filled',
  async (kind) => {
    await using store = await startSource(kind);
    await using site = await Site.open();
    const far = await connect(site, store);
    await site.setRules({});
    for (const key of ['a', 'b']) await site.put(key, 'sent');
    await site.delete('never-written');
    await sendAll(site);
    for (const key of ['c', 'd']) await site.put(key, 'queued');
    const restore = await site.backUp();
    for (const key of ['a', 'c']) await site.put(key, 'new');
    for (const key of ['b', 'd']) await site.delete(key);
    await sendAll(site);
    const before = await far.listVersions({ maxKeys: 100 });
    await restore();
    await sendAll(site);
    expect(await site.compare({ mend: true })).toEqual(['a: newer', 'b: newer', 'c: newer', 'd: newer']);
    await sendAll(site);
    expect(await far.listVersions({ maxKeys: 100 })).toEqual(before);

    // This site doesn't know its remote's address, so only the creation date shows that the bucket is new.
    await using second = await startSource(kind);
    await connect(site, second);
    await sendAll(site);
    expect(await site.compare()).toEqual([]);
  },
);
