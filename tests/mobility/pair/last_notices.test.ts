/** East empties and deletes a bucket before west has heard of the deletions. */
import { expect, it } from 'vitest';
import { has, key, settle, statusAt, twoSites, type TwoSites } from './two_sites.ts';

async function put({ world, east }: TwoSites): Promise<string> {
  world.nowMs += 2000;
  const { headers } = await east.send('PUT /fixed/k', { key, body: 'x' });
  return `/fixed/k?versionId=${headers['x-amz-version-id']}`;
}

async function deleteAll({ east }: TwoSites, version: string): Promise<void> {
  await east.send(`DELETE ${version}`, { key });
  expect((await east.send('DELETE /fixed', { key })).status).toBe(204);
}

it("withdraws the objects after an outage, but not for a disk's clone", async () => {
  const sites = await twoSites();
  const { east, west, sync, exchange } = sites;
  const version = await put(sites);
  await sync();
  west.isReachable = false;
  await deleteAll(sites, version);
  await east.replicator.runNow();
  west.isReachable = true;
  await using clone = await east.copy({ isClone: true });
  await clone.replicator.runNow();
  await exchange();
  expect(await has(west, '/fixed/k')).toBe(true);
  await sync();
  expect([await has(west, '/fixed/k'), await has(west, version)]).toEqual([false, true]);
});

it('uncovers no version that a rule has removed at east only', async () => {
  const sites = await twoSites();
  const { world, east, west, sync } = sites;
  await put(sites);
  const version = await put(sites);
  const action =
    '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>';
  const body = `<LifecycleConfiguration><Rule><ID>a</ID><Filter/><Status>Enabled</Status>${action}</Rule></LifecycleConfiguration>`;
  await east.send('PUT /fixed?lifecycle=', { key, body });
  await sync();
  world.nowMs += 3 * 86_400_000;
  await sync();
  await east.engine.runLifecycle();
  await deleteAll(sites, version);
  await settle(sites);
  expect(await has(west, '/fixed/k')).toBe(false);
});

it.each(['east', 'west'] as const)(
  'brings no object back if the bucket is made again, and %s sends first',
  async (first) => {
    const sites = await twoSites();
    const { east, west, sync, exchange } = sites;
    const version = await put(sites);
    await sync();
    await deleteAll(sites, version);
    await east.send('PUT /fixed', { key });
    await exchange();
    await sites[first].replicator.runNow();
    await settle(sites);
    expect([await has(east, '/fixed/k'), await has(west, '/fixed/k')]).toEqual([false, false]);
    expect((await statusAt(east)).there).toMatchObject({ has_caught_up: true, problems: [] });
  },
);
