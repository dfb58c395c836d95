import { expect, onTestFinished, test, vi } from 'vitest';
import { checkMovedPolicy } from '../../admin/access/moved_policies.ts';
import { editedByMc, movedByEarlierRelease } from '../../auth/policy/testing/moved_policies.ts';
import { bucket, inBucket, openStores, write } from '../../backend/migration/testing/stores.ts';
import type { MigrationWorker } from '../../backend/migration/worker.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { region } from '../../s3/testing/harness.ts';
import type { FeatureGateway } from './feature.ts';
import { migration } from './migration.ts';

const hourMs = 3_600_000;
const warned = [expect.stringContaining("'s3d admin access check -mend'")];

/** Starts a migration with a policy. `health` returns the notes after some time. */
async function moved(policy: string) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const stores = await openStores({}, { monotonicClock: () => nowMs });
  await stores.start({ settings: new Map([['policy', policy]]) });
  const context = { config: { backend: 'filesystem' } };
  const gateway = { context, worker: stores.worker, engine: stores.context, remotes: {}, identities: {} };
  const warnings = migration.warnings!(gateway as FeatureGateway<MigrationWorker, undefined>);
  const notes = migration.suggestions!(gateway as FeatureGateway<MigrationWorker, undefined>);
  const health = async (afterMs = 1000): Promise<string[]> => {
    nowMs += afterMs;
    // A bucket's settings never fail the store's health.
    expect(JSON.stringify(await warnings())).not.toMatch(/polic|lifecycle/);
    return (await notes()).map(({ problem, remedy }) => `${problem}; ${remedy}`);
  };
  return { ...stores, health };
}

test.each(['finish', 'cancel'] as const)(
  'health notes an edited policy until it is mended, after %s',
  async (end) => {
    const { here, worker, run, verify, health } = await moved(editedByMc);
    await run();
    await verify();
    await worker.control[end](bucket);
    await run();
    await expect.poll(() => health()).toEqual(warned);
    expect(String(await health())).not.toContain(bucket);
    await checkMovedPolicy(here, { bucket, mend: true });
    expect(await health()).toEqual([]);
  },
);

test('health reads only migrated buckets, and searches again after an hour', async () => {
  const { here, fixture, health } = await moved(movedByEarlierRelease);
  await here.createBucket({
    ...write,
    bucket: 'other',
    region,
    settings: new Map([['policy', movedByEarlierRelease]]),
  });
  const get = vi.spyOn(fixture.state, 'get');
  await expect.poll(() => health()).toEqual([]);
  expect(get.mock.calls.map(([, key]) => Buffer.from(key).toString())).not.toContain('other');
  await here.updateBucketSettings({ ...inBucket, change: () => ({ policy: editedByMc }) });
  expect(await health(hourMs / 2)).toEqual([]);
  expect(await health(hourMs / 2)).toEqual(warned);
});

test('policies are unknown only until the first search has ended', async () => {
  const { fixture, health } = await moved(editedByMc);
  const scan = vi.spyOn(fixture.state, 'scan').mockRejectedValue(new Error('away'));
  expect(String(await health())).toMatch(/policies .* not checked yet/);
  scan.mockRestore();
  await expect.poll(() => health()).toEqual(warned);
  vi.spyOn(fixture.state, 'scan').mockReturnValue(new Promise(() => undefined));
  expect(await health(hourMs)).toEqual(expect.arrayContaining(warned));
});

test('health notes lifecycle rules that clients see, and that wait for the finish', async () => {
  const { here, context, health } = await moved(movedByEarlierRelease);
  vi.spyOn(context, 'dialect').mockReturnValue(dialects.minio);
  await here.updateBucketSettings({ ...inBucket, change: () => ({ lifecycle: '[]' }) });
  await expect.poll(() => health()).toEqual([expect.stringContaining('rules of 1 bucket delete nothing')]);
});
