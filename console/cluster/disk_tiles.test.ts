import { expect, test } from 'vitest';
import type { DataDirectory, ShardNode } from '../../admin/cluster/api.ts';
import { fillOf, tilesOf } from './disk_tiles.ts';

function node(id: number, fields: Partial<ShardNode> = {}): ShardNode {
  const space = { used_bytes: 1, free_bytes: 25, shards: 1 };
  return { id, host: 'a', port: 1, weight: 1, membership: 'active', state: 'up', ...space, ...fields };
}

function directory(
  role: DataDirectory['role'],
  path: string,
  fields: Partial<DataDirectory> = {},
): DataDirectory {
  return { role, path, host: 'a', size_bytes: 100, free_bytes: 25, ...fields };
}

function shown(store: Partial<Parameters<typeof tilesOf>[0]>, directories: DataDirectory[]): string[] {
  const groups = tilesOf({ backend: 'distributed', nodes: [], db: [], disks: [], ...store }, directories);
  return groups.flatMap(({ tiles }) =>
    tiles.map(
      (one) => `${[one.name, ...one.sharers].join('+')} ${one.state} ${one.condition} ${fillOf(one)}`,
    ),
  );
}

test.each<[Partial<ShardNode>, string]>([
  [{}, 'up good 75'],
  [{ free_bytes: null }, 'up unknown undefined'],
  [{ state: 'suspect' }, 'suspect warn undefined'],
  [{ state: 'down' }, 'down bad undefined'],
  [{ membership: 'draining' }, 'draining idle 75'],
  [{ membership: 'draining', state: 'down' }, 'down bad undefined'],
  [{ membership: 'drained', state: 'down', free_bytes: null }, 'drained idle undefined'],
])('a node with %j is %s', (fields, expected) => {
  expect(shown({ nodes: [node(1, fields)] }, [directory('node', '/d', { id: 1 })])).toEqual([
    `Node 1 ${expected}`,
  ]);
});

test('hosts with a fault come first, then those with a full or unknown disk, and disks keep their order', () => {
  const nodes = [
    node(1),
    node(2, { host: 'b' }),
    node(3, { host: 'c' }),
    node(10, { host: 'c', state: 'down' }),
  ];
  const directories = [1, 2].map((id) => directory('node', '/d', { id }));
  expect(shown({ nodes, disks: [{ name: 'node 2', free_bytes: 25, full: true }] }, directories)).toEqual([
    'Node 3 up unknown undefined',
    'Node 10 down bad undefined',
    'Node 2 full warn 75',
    'Node 1 up good 75',
  ]);
});

test.each([
  ['beside it', '/d1/db', {}, true, ['Node 1+Database 1 up good 75']],
  ['within it', '/d1/shards/db', {}, true, ['Node 1+Database 1 up good 75']],
  ['elsewhere', '/ssd/db', {}, true, ['Node 1 up good 75', 'Database 1 up good 75']],
  ['of another size', '/d1/db', { size_bytes: 50 }, true, ['Node 1 up good 75', 'Database 1 up good 50']],
  ['that is down', '/d1/db', {}, false, ['Node 1 up good 75', 'Database 1 down bad undefined']],
])('a node and a replica %s', (_, path, fields, up, expected) => {
  const directories = [
    directory('node', '/d1/shards', { id: 1 }),
    directory('db', path, { id: 1, ...fields }),
  ];
  expect(shown({ nodes: [node(1)], db: [{ id: 1, role: 'leader', up }] }, directories)).toEqual(expected);
});

test('the filesystem backend has one disk, and one for each directory that a bucket serves', () => {
  const disks = [
    ...['content', 'metadata'].map((name) => ({ name, free_bytes: 25, full: false })),
    { name: 'bucket films', free_bytes: null, full: false },
  ];
  const directories = [
    directory('content', '/data'),
    directory('metadata', '/data'),
    directory('bucket', '/nfs/films', { bucket: 'films', size_bytes: null }),
  ];
  expect(shown({ backend: 'filesystem', disks }, directories)).toEqual([
    'Content+Metadata up good 75',
    'Bucket films no answer bad undefined',
  ]);
});
