import { expect, test } from 'vitest';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { keepForBackupBytes } from './backup_space.ts';

const rs = { data: 3, parity: 2 };

/** A node with a disk of 1000 bytes of which so many are free. */
function nodeWith(id: number, freeBytes: number): MemoryNode {
  const node = new MemoryNode(id);
  node.usage = async () => ({ shards: 0, liveBytes: 0, usedBytes: 1000 - freeBytes, freeBytes });
  return node;
}

test('a share is of the space of all nodes, also of those that are silent', async () => {
  const nodes = [0, 1, 2, 3, 4].map((id) => nodeWith(id, 500));
  expect(await keepForBackupBytes({ nodes, rs, keep: { share: 0.1 } })).toBe(300);
  nodes[1]!.current = 'down';
  nodes[2]!.usage = () => Promise.reject(new Error('gone'));
  expect(await keepForBackupBytes({ nodes, rs, keep: { share: 0.1 } })).toBe(300);
  expect(await keepForBackupBytes({ nodes, rs, keep: { bytes: 100 } })).toBe(60);
});

test('nothing is kept where a disk is nearly full, and nothing is decided where nobody answers', async () => {
  const nodes = [nodeWith(0, 500), nodeWith(1, 99)];
  expect(await keepForBackupBytes({ nodes, rs, keep: { share: 0.1 } })).toBe(0);
  for (const node of nodes) node.current = 'down';
  await expect(keepForBackupBytes({ nodes, rs, keep: { share: 0.1 } })).rejects.toThrow('no shard node');
});
