import { expect, test } from 'vitest';
import { createRegistry } from '../metrics/registry.ts';
import { clusterMetrics } from './metrics.ts';

test('metrics that need the database are missing while it is away, and all others are there', async () => {
  const registry = createRegistry();
  const node = {
    id: 3,
    host: 'h',
    port: 1,
    weight: 1,
    membership: 'active',
    state: 'up',
    shards: 7,
  } as const;
  clusterMetrics(registry, {
    view: { nodes: async () => [node], repair: () => Promise.reject(new Error('no leader')) },
    skewsMs: () => new Map([['db-1', 1500]]),
  });
  const text = await registry.metrics();
  expect(text).toContain('s3d_node_up{node="3"} 1');
  expect(text).toContain('s3d_clock_skew_seconds{peer="db-1"} 1.5');
  expect(text).not.toMatch(/^s3d_repair_bytes /m);
});
