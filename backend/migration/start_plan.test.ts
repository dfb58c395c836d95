import { describe, expect, test } from 'vitest';
import { region } from '../../s3/testing/harness.ts';
import { pairRow } from '../engine/paired_buckets.ts';
import { encodeLifecycle } from '../lifecycle/rules.ts';
import { pairWith } from '../replication/testing/site.ts';
import {
  bucket,
  inBucket,
  listVersions,
  openStores,
  put,
  read,
  write,
  type Stores,
} from './testing/stores.ts';

async function end({ run, verify, worker }: Stores, how: 'finish' | 'cancel' = 'finish'): Promise<void> {
  await run();
  await verify();
  await worker.control[how](bucket);
  await run();
}

test('a fenced site starts no migration', async () => {
  const { context, start } = await openStores();
  await context.state.batch({ conditions: [], operations: [pairRow.put(pairWith('fenced'))] });
  await expect(start()).rejects.toThrow('takes no writes');
});

test.each([{}, { versioning: 'Suspended' }])(
  'a migration makes a paired bucket at a paired site (%o)',
  async (settings) => {
    const { context, here, source, start, run } = await openStores(settings);
    await put(source, 'k');
    await context.state.batch({ conditions: [], operations: [pairRow.put(pairWith('open'))] });
    await start();
    expect(Object.fromEntries((await here.headBucket(inBucket)).settings)).toMatchObject({
      site: 'open',
      versioning: 'Enabled',
    });
    await run();
    expect(await here.headObject({ ...inBucket, key: 'k' })).toMatchObject({ replicationStatus: 'PENDING' });
  },
);

describe.each([{}, { versioning: 'Enabled' }])('a continued migration (%o)', (settings) => {
  test.each([
    ['finish', 'worker'],
    ['cancel', 'read'],
    ['finish', 'listing'],
  ] as const)('keeps what clients wrote after the %s, if a %s comes first', async (how, first) => {
    const stores = await openStores(settings);
    const { source, here, worker } = stores;
    const { versionId = 'null' } = await put(source, 'deleted');
    for (const key of ['both', 'ours', 'theirs']) await put(source, key);
    await stores.start();
    await end(stores, how);
    await here.deleteObject({ ...inBucket, key: 'deleted', versionId });
    for (const key of ['both', 'ours']) await put(here, key, { content: 'x' });
    for (const key of ['added', 'both', 'theirs']) {
      if (versionId === 'null') await source.deleteObject({ ...inBucket, key });
      const foreign = {
        kind: 'import',
        versionId: versionId === 'null' ? 'null' : 'v',
        mtimeMs: Date.now() + 5000,
      } as const;
      await put(source, key, { content: 'new', foreign });
    }
    await expect(stores.start()).rejects.toThrow('-continue');
    await stores.start({ continues: true });

    const expected = { added: 'new', both: 'x', deleted: 'deleted', ours: 'x', theirs: 'new' };
    const checkReads = async (): Promise<void> => {
      for (const [key, content] of Object.entries(expected)) expect(await read(here, key)).toBe(content);
    };
    if (first === 'read') await checkReads();
    if (first === 'listing') {
      const { versions } = await listVersions(here, { maxKeys: 2 });
      expect(versions.filter(({ isLatest }) => isLatest).map(({ sizeBytes }) => sizeBytes)).toEqual([
        3, 1, 7, 1, 3,
      ]);
    }
    await stores.run();
    await stores.verify();
    expect((await worker.control.report(bucket)).problems).toMatchObject([{ key: 'both' }]);
    await worker.control.finish(bucket, { acceptsProblems: true });
    stores.remotes.stores.clear();
    await stores.run();
    await checkReads();
  });
});

test('continuing brings back neither a deleted policy nor dropped rules', async () => {
  const stores = await openStores();
  await stores.start({ lifecycle: '[]' });
  await end(stores);
  const status = await stores.start({
    continues: true,
    lifecycle: '[]',
    settings: new Map([['policy', '{}']]),
  });
  expect(status.lifecycle).toBeUndefined();
  expect([...(await stores.here.headBucket(inBucket)).settings.keys()]).toEqual(['migration']);
});

test('a bucket that was deleted and made again has no migration to continue', async () => {
  const stores = await openStores();
  await stores.start();
  await end(stores);
  await stores.here.deleteBucket(inBucket);
  await stores.here.createBucket({ ...write, region });
  await put(stores.here, 'k');
  expect(await stores.worker.control.list()).toEqual([]);
  await expect(stores.start({ continues: true })).rejects.toThrow('not empty');
  await stores.here.deleteObject({ ...inBucket, key: 'k' });
  expect(await stores.start()).toMatchObject({ state: 'copying' });
});

test('an earlier release refuses a bucket only while a continued migration runs', async () => {
  const stores = await openStores();
  const recordVersion = async () => (await stores.fixture.state.get('buckets', Buffer.from(bucket)))?.[0];
  await stores.start();
  expect(await recordVersion()).toBe(2);
  await end(stores);
  await stores.start({ continues: true });
  expect(await recordVersion()).toBe(3);
  await end(stores);
  expect(await recordVersion()).toBe(2);
});

test("the finish keeps rules that clients have set, if they include the source's", async () => {
  const rules = (id: string, ages: readonly number[]): string =>
    encodeLifecycle(
      ages.map((days) => ({
        id: `${id}${days}`,
        enabled: true,
        filter: { form: 'filter' },
        expiration: { days },
      })),
    );
  const { here, worker, start, run, verify } = await openStores();
  const finishWith = async (lifecycle: string): Promise<void> => {
    await here.updateBucketSettings({ ...inBucket, change: () => ({ lifecycle }) });
    await worker.control.finish(bucket, { startsLifecycle: true });
  };
  await start({ lifecycle: rules('theirs', [7]) });
  await run();
  await verify();
  await expect(finishWith(rules('ours', [9]))).rejects.toThrow(`-bucket ${bucket} -lifecycle drop`);
  await finishWith(rules('ours', [9, 7]));
  expect((await here.headBucket(inBucket)).settings.get('lifecycle')).toBe(rules('ours', [9, 7]));
});
