import { expect, onTestFinished, test } from 'vitest';
import { holder, openCluster, put } from './testing/cluster.ts';

async function open() {
  const cluster = await openCluster({ data: 2, parity: 2 }, { inlineBytes: 10 });
  onTestFinished(() => cluster.store.close());
  return cluster;
}

test('content is whole only with each shard on a node that is up', async () => {
  const cluster = await open();
  const { store } = cluster;
  const [large, inline] = [await put(store, Buffer.alloc(5000)), await put(store, Buffer.alloc(5))];
  const whole = (): Promise<boolean[]> =>
    Promise.all([large, inline].map(({ locator }) => store.isWhole(locator)));
  expect(await whole()).toEqual([true, true]);
  const parity = holder(cluster, large.locator, 3);
  parity.current = 'down';
  expect(await whole()).toEqual([false, false]);
  parity.current = 'up';
  parity.shards.clear();
  expect(await whole()).toEqual([false, true]);
});

test('a shard whose write was not acknowledged does not count', async () => {
  const { store, state, nodes } = await open();
  nodes[0]!.onStored = 'fail';
  const { locator, operations } = await put(store, Buffer.alloc(5000));
  await state.batch({ conditions: [], operations });
  expect(await store.isWhole(locator)).toBe(false);
});
