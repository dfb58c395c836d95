import { expect, test } from 'vitest';
import type { NodeView } from '../../admin/cluster/cluster_view.ts';
import { readCapacity } from './figures.ts';

const node = { id: 0, state: 'up', host: 'h', port: 1, weight: 1, membership: 'active' } as const;
const capacity = (nodes: NodeView[]) => readCapacity({ nodes: async () => nodes, disks: async () => [] }, 5);

test('the free space of a draining node does not count, and a silent node makes the sums unknown', async () => {
  const active = { ...node, usedBytes: 10, freeBytes: 100 };
  const draining = { ...active, id: 1, membership: 'draining' } as const;
  const removed = { ...node, id: 2, membership: 'removed' } as const;
  expect(await capacity([active, draining, removed])).toEqual({
    storedBytes: 5,
    usedBytes: 20,
    freeBytes: 100,
  });
  expect(await capacity([active, { ...node, id: 1 }])).toEqual({
    storedBytes: 5,
    usedBytes: null,
    freeBytes: null,
  });
});
