import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';

import { expect, it, onTestFinished } from 'vitest';

import { unchanging } from './placement/member_lists.ts';
import type { ShardNode } from './ports.ts';
import { openCluster } from './testing/cluster.ts';
import { MemoryNode } from './testing/memory_node.ts';

it.for([
  ['classic placement', () => ({})],
  ['balanced placement', () => ({ isBalanced: true })],
  ['erasure sets', (id: number) => ({ isBalanced: true, set: Math.floor(id / 20), setSize: 5 })],
] as const)('looks at few of 200 members to write, read and remove content with %s', async ([, change]) => {
  const seen = new Set<number>();
  const nodes = unchanging(
    Array.from({ length: 200 }, (_, id): ShardNode => {
      const node = Object.assign(new MemoryNode(id), change(id));
      return new Proxy(node, { get: (_, name) => (seen.add(id), Reflect.get(node, name) as unknown) });
    }),
  );
  const { store } = await openCluster({ data: 3, parity: 2 }, { nodes: () => nodes });
  onTestFinished(() => store.close());
  const bytes = randomBytes(1000);
  const counts: number[] = [];
  for (let n = 0; n < 20; n += 1) {
    seen.clear();
    const { locator } = await store.write(randomBytes(32), Readable.from([bytes]), {
      sizeBytes: bytes.length,
    });
    expect(await buffer(await store.read(locator))).toEqual(bytes);
    await store.remove(locator);
    counts.push(seen.size);
  }
  // The first write builds the rings, and a write now and then looks for nodes to ask for their free space.
  expect(Math.min(...counts)).toBeLessThan(50);
});
