import { expect, test } from 'vitest';
import { capacityOf } from './capacity.ts';
import type { DirectoryView, NodeView } from './cluster_view.ts';

const code = { data: 3, parity: 2 };

function node(id: number, more: Partial<NodeView> = {}): NodeView {
  return { id, host: 'a', port: 1, weight: 1, state: 'up', membership: 'active', ...more };
}

test('a file system that nodes share counts once, and a node that takes no shards adds no room', () => {
  const space = { usedBytes: 100, freeBytes: 500 };
  const nodes = [
    node(0, space),
    node(1, space),
    node(2, { ...space, host: 'b', membership: 'draining' }),
    node(3, { ...space, host: 'of an earlier version' }),
    node(4, { state: 'down' }),
    node(5, { ...space, membership: 'drained' }),
  ];
  const directories = [0, 1, 2].map((id): DirectoryView => ({
    role: 'node',
    id,
    host: '',
    path: '',
    device: 7,
    sizeBytes: 1000,
  }));
  expect(capacityOf({ nodes, directories, code })).toEqual({
    raw_bytes: 2600,
    raw_free_bytes: 1000,
    usable_bytes: 1560,
    usable_free_bytes: 600,
    uncounted: 1,
  });
});
