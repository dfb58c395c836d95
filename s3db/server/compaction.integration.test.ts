import { expect, onTestFinished, test, vi } from 'vitest';
import { LevelStore } from '../../base/level/level_store.ts';
import { TestCluster } from '../testing/test_cluster.ts';

test('each replica compacts a deleted range by itself', async () => {
  const compact = vi.spyOn(LevelStore.prototype, 'compact');
  const cluster = await TestCluster.start({ size: 2 });
  onTestFinished(() => cluster.close());
  const keys = Array.from({ length: 3000 }, (_, row) => Buffer.from(`queue/${row}`));
  const operations = keys.map((key) => ({ type: 'delete' as const, table: 'state', key }));
  await cluster.servers.get(1)!.database().batch({ conditions: [], operations }, { deadlineMs: 60_000 });
  await expect
    .poll(() => compact.mock.settledResults.map(({ type }) => type))
    .toEqual(['fulfilled', 'fulfilled']);
  expect(new Set(compact.mock.contexts).size).toBe(2);
});
