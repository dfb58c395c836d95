import { describe, expect, it, onTestFinished } from 'vitest';

import type { WrittenContent } from '../../data_store.ts';
import { decodeLocator } from '../locator.ts';
import { crowdedOperation } from '../transfer/repair_rows.ts';
import { nodesOnHosts, openCluster, put, quickTiming } from '../testing/cluster.ts';
import type { MemoryNode } from '../testing/memory_node.ts';

/** Opens a store with RS(4,2), and RS(2,1) for one storage class. Returns a function that writes 30 objects. */
async function writerOn(nodes: readonly MemoryNode[]) {
  const { store } = await openCluster(
    { data: 4, parity: 2 },
    {
      nodes: () => nodes,
      storageClasses: new Map([['NARROW', { data: 2, parity: 1 }]]),
      timing: { ...quickTiming, stallMs: 60_000, lateMs: 60_000 },
    },
  );
  onTestFinished(() => store.close());
  return async (storageClass = 'STANDARD'): Promise<WrittenContent[]> => {
    const written = [];
    for (let i = 0; i < 30; i += 1) written.push(await put(store, new Uint8Array(100), { storageClass }));
    return written;
  };
}

/** Returns the largest number of shards that any of the objects has in one host or zone. */
function mostIn(
  level: 'host' | 'zone',
  nodes: readonly MemoryNode[],
  written: readonly WrittenContent[],
): number {
  const groups = written.flatMap(({ locator }) => [
    ...Map.groupBy(decodeLocator(locator).placement, (id) => nodes[id!]![level]).values(),
  ]);
  return Math.max(...groups.map((shards) => shards.length));
}

describe('the nodes of a write', () => {
  it.each<[string, Partial<MemoryNode>]>([
    ['is down', { current: 'down' }],
    ['fails during the write', { onStored: 'fail' }],
    ['is down in an erasure set with spares', { current: 'down', set: 0 }],
  ])('are at most M on a host when one of 3 x 4 disks %s', async (_, fault) => {
    const nodes = nodesOnHosts([4, 4, 4]);
    if (fault.set !== undefined) for (const node of nodes) Object.assign(node, { set: 0, setSize: 6 });
    Object.assign(nodes[0]!, fault);
    const write = await writerOn(nodes);
    const written = await write();
    expect(mostIn('host', nodes, written)).toBe(2);
    expect(written.flatMap(({ operations }) => operations)).toEqual([]);
    expect(mostIn('host', nodes, await write('NARROW'))).toBe(1);
  });

  it('are at most M in a zone when a host is down', async () => {
    const nodes = nodesOnHosts([2, 2, 3, 3, 2, 4]);
    for (const node of nodes) {
      Object.assign(node, { isBalanced: true, zone: node.id < 4 ? 'a' : node.id < 10 ? 'b' : 'c' });
      if (node.host === 'host-0') node.current = 'down';
    }
    const write = await writerOn(nodes);
    expect(mostIn('zone', nodes, await write())).toBe(2);
  });

  it('are queued by the write itself when a host of three is down', async () => {
    const nodes = nodesOnHosts([3, 3, 3]);
    for (const node of nodes.slice(6)) node.current = 'down';
    const write = await writerOn(nodes);
    for (const { locator, operations } of await write()) {
      expect(operations).toEqual([crowdedOperation(decodeLocator(locator), locator)]);
    }
  });

  it('are not queued when the members allow nothing better', async () => {
    const nodes = nodesOnHosts([6, 6]);
    for (const node of nodes.slice(7)) node.current = 'down';
    const write = await writerOn(nodes);
    expect((await write()).flatMap(({ operations }) => operations)).toEqual([]);
  });

  it('do not include a node that is known to be full', async () => {
    const nodes = nodesOnHosts([3, 3, 3]);
    nodes[0]!.freeBytes = 1;
    const write = await writerOn(nodes);
    await write();
    nodes[0]!.puts = 0;
    expect(mostIn('host', nodes, await write())).toBe(2);
    expect(nodes[0]!.puts).toBe(0);
  });
});
