import { createHash, randomBytes } from 'node:crypto';

import { describe, expect, it, vi } from 'vitest';

import { get, openCluster, put } from '../testing/cluster.ts';

describe('memory that is used again', () => {
  it('never shows one write the bytes of another, while some fail and some are replaced', async () => {
    const cluster = await openCluster({ data: 3, parity: 2 }, { count: 7 });
    const written: { readonly locator: Uint8Array; readonly hash: string }[] = [];
    const hashOf = (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex');
    for (let round = 0; round < 12; round += 1) {
      const node = cluster.nodes[round % 7]!;
      if (round % 3 === 1) node.onPut = { kind: 'stall', afterBytes: 262_144 };
      if (round % 3 === 2) node.onPut = { kind: 'fail', afterBytes: 300_000 };
      await Promise.all(
        Array.from({ length: 6 }, async (_, i) => {
          const bytes = randomBytes(((round * 6 + i) % 9) * 786_432 + i * 1000 + 1);
          const { locator } = await put(cluster.store, bytes);
          written.push({ locator, hash: hashOf(bytes) });
        }),
      );
      for (const each of cluster.nodes) each.resume();
    }
    for (const { locator, hash } of written) expect(hashOf(await get(cluster.store, locator))).toBe(hash);
    await cluster.store.close();
  });
});

it('sends a shard again to a node whose connection was replaced, but only once', async () => {
  const cluster = await openCluster({ data: 3, parity: 2 }, { count: 5 });
  const lost = Object.assign(new Error('the connection was lost'), { code: 'unreachable' });
  const puts = cluster.nodes.map((node) => vi.spyOn(node, 'put').mockRejectedValueOnce(lost));
  puts[0]!.mockRejectedValue(lost);
  const bytes = randomBytes(2_000_000);
  const { locator } = await put(cluster.store, bytes);
  expect(puts.map(({ mock }) => mock.calls.length)).toEqual([2, 2, 2, 2, 2]);
  expect(cluster.nodes.map(({ shards }) => shards.size)).toEqual([0, 1, 1, 1, 1]);
  expect(bytes.equals(await get(cluster.store, locator))).toBe(true);
  await cluster.store.close();
});
