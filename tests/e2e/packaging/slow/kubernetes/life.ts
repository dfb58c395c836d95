/** One store goes through all that its operator does to it. Each test begins where the one before it has ended. */
import { beforeAll, expect, test } from 'vitest';
import type { Cluster } from './cluster.ts';
import { Installation } from './installation.ts';

const values = ['nodes.replicas=4', 'rs.data=2', 'rs.parity=2'];

export function lifeOfAStore(cluster: () => Cluster): void {
  let store: Installation;

  beforeAll(async () => {
    store = await Installation.create(cluster(), 'life');
    return () => store.remove();
  });

  test('the previous release is installed, and stores objects through its Service', async () => {
    await store.helm('install', { values, isPrevious: true });
    await store.settle();
    await store.connect();
    await store.fill();
    await store.verify();
  });

  test('no request fails while it is upgraded', async () => {
    await store.helm('template', { values });
    await store.underLoad(async () => {
      await store.helm('upgrade', { values });
      await store.settle();
    });
    await store.verify();
    expect(await store.pods()).toHaveLength(7);
  });
}
