import { expect, test } from 'vitest';
import type { DatabaseView } from '../../admin/cluster/cluster_view.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { isDatabaseFull, isShardSpaceScarce } from './garbage_options.ts';

const mib = 1024 ** 2;

function nodesWith(freeMibs: readonly number[], { usedMib = 100_000, setSize = Infinity } = {}): ShardNode[] {
  return freeMibs.map((freeMib, id) => {
    const storage = new MemoryNode(id);
    storage.usage = async () => ({
      shards: 0,
      liveBytes: 0,
      usedBytes: usedMib * mib,
      freeBytes: freeMib * mib,
    });
    return { id, host: `host-${id}`, set: Math.floor(id / setSize), storage, state: () => 'up' };
  });
}

test('the space of shards is scarce when too few nodes have room for a whole object', async () => {
  expect(await isShardSpaceScarce(nodesWith([3000, 3000, 3000]), 3)).toBe(false);
  expect(await isShardSpaceScarce(nodesWith([3000, 3000, 2000]), 3)).toBe(true);
  expect(await isShardSpaceScarce(nodesWith([3000, 3000, 3000, 0]), 3)).toBe(false);
  expect(await isShardSpaceScarce(nodesWith([3000, 3000, 0, 3000, 3000, 0], { setSize: 3 }), 3)).toBe(true);
  expect(await isShardSpaceScarce(nodesWith([3000, 3000]), 3)).toBe(false);
});

test('the space of a small disk is not scarce from the start', async () => {
  expect(await isShardSpaceScarce(nodesWith([950], { usedMib: 0 }), 1)).toBe(false);
  expect(await isShardSpaceScarce(nodesWith([600], { usedMib: 350 }), 1)).toBe(true);
});

test('the database is full when its replicas with room are no majority', () => {
  const replicas = (...full: boolean[]): DatabaseView[] =>
    full.map((isFull, id) => ({ id, role: 'follower', up: true, disk: { freeBytes: undefined, isFull } }));
  expect(isDatabaseFull(replicas(true, false, false))).toBe(false);
  expect(isDatabaseFull(replicas(true, true, false))).toBe(true);
  // The standby of PostgreSQL reports no disk.
  expect(isDatabaseFull([...replicas(true), { id: 2, role: 'follower', up: true }])).toBe(true);
  expect(isDatabaseFull([])).toBe(false);
});
