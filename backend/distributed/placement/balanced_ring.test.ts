import { createHash } from 'node:crypto';

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { systemClock } from '../../../base/time/clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { CodeShape } from '../erasure/codec.ts';
import { nodesOnHosts } from '../testing/cluster.ts';
import type { MemoryNode } from '../testing/memory_node.ts';
import { FailureDomains } from './failure_domains.ts';
import { Placer } from './placer.ts';

const contentIds = Array.from({ length: 3000 }, (_, i) => createHash('sha256').update(String(i)).digest());
const rs42 = { data: 4, parity: 2 };

function balanced(disks: readonly number[], change: (node: MemoryNode) => object = () => ({})): MemoryNode[] {
  return nodesOnHosts(disks).map((node) => Object.assign(node, { isBalanced: true }, change(node)));
}

function place(nodes: readonly MemoryNode[], code: CodeShape, { count = 3000, lost = [] as number[] } = {}) {
  const placer = new Placer({ clock: systemClock, logger: quietLogger });
  return contentIds.slice(0, count).map((contentId) => {
    const content = { ...code, contentId, sizeBytes: 1, blockSizeBytes: 1, layout: 0, placement: [] };
    const order = placer.forRebalance({ nodes, lost }, content);
    return order.first(code.data + code.parity).map(({ id }) => id);
  });
}

/** Returns how full each node is, relative to the mean. */
function fills(nodes: readonly MemoryNode[], code: CodeShape): number[] {
  const shards = place(nodes, code).flat();
  const held = Map.groupBy(shards, (id) => id);
  const perWeight = shards.length / nodes.reduce((sum, { weight }) => sum + weight, 0);
  return nodes.map(({ id, weight }) => (held.get(id)?.length ?? 0) / weight / perWeight);
}

function movedShare(before: readonly number[][], after: readonly number[][]): number {
  return (
    after.flatMap((ids, at) => ids.filter((id) => !before[at]!.includes(id))).length / after.flat().length
  );
}

describe('balanced placement', () => {
  it('fills a host with one disk like four hosts with twelve, which classic placement does not', () => {
    const disks = [1, 12, 12, 12, 12];
    expect(fills(nodesOnHosts(disks), rs42)[0]).toBeCloseTo(8.2, 1);
    const even = fills(balanced(disks), rs42);
    expect(Math.max(...even)).toBeLessThan(1.2);
    expect(Math.min(...even)).toBeGreaterThan(0.8);
  });

  it.each([
    { disks: [3, 3, 3, 3], weights: [1.5, 1, 1, 1], code: rs42 },
    { disks: [1, 1, 1, 1, 1, 1, 1], weights: [3, 3, 3, 2, 2, 1, 1], code: { data: 3, parity: 2 } },
    { disks: [2, 4, 4, 6], weights: [4, 1.5, 2, 1], code: { data: 2, parity: 1 } },
  ])('follows the weights $weights of hosts with $disks disks', ({ disks, weights, code }) => {
    const nodes = balanced(disks, ({ host }) => ({ weight: weights[Number(host.slice(-1))] }));
    for (const fill of fills(nodes, code)) expect(Math.abs(fill - 1)).toBeLessThan(0.15);
  });

  it('keeps the limits of all levels, whatever the weights and the code', async () => {
    const host = fc.record({ disks: fc.integer({ min: 1, max: 4 }), zone: fc.nat(3), rack: fc.nat(1) });
    const code = fc.record({ data: fc.integer({ min: 1, max: 6 }), parity: fc.nat(4) });
    const weights = fc.array(fc.constantFrom(0.05, 1, 1, 3, 100), { minLength: 28, maxLength: 28 });
    const keepsLimits = fc.property(
      fc.array(host, { minLength: 1, maxLength: 7 }),
      code,
      weights,
      (hosts, rs, of) => {
        const nodes = balanced(
          hosts.map(({ disks }) => disks),
          ({ id, host: name }) => {
            const { zone, rack } = hosts[Number(name.slice(-1))]!;
            return { weight: of[id], zone: `z${zone}`, rack: `r${rack}` };
          },
        );
        const domains = new FailureDomains(nodes, rs);
        for (const ids of place(nodes, rs, { count: 20 })) {
          expect(new Set(ids).size).toBe(Math.min(nodes.length, rs.data + rs.parity));
          expect(domains.isLessProtected(ids)).toBe(false);
        }
      },
    );
    await fc.assert(keepsLimits, { numRuns: 40, seed: 1 });
  });

  it('lets a zone fail, however uneven the zones are', () => {
    const nodes = balanced([4, 4, 4, 2, 2], ({ id }) => ({ zone: id < 12 ? 'a' : id < 14 ? 'b' : 'c' }));
    for (const ids of place(nodes, rs42, { count: 100 })) expect(ids.filter((id) => id < 12)).toHaveLength(2);
  });

  it('keeps one shard on each of five hosts, so that two may fail', () => {
    const nodes = balanced([1, 4, 4, 4, 4]);
    for (const ids of place(nodes, { data: 3, parity: 2 }, { count: 100 })) {
      expect(new Set(ids.map((id) => nodes[id]!.host)).size).toBe(5);
    }
  });

  it.each([[[4]], [[1, 1, 1, 1, 1, 1, 1]], [[4, 4, 4]], [[3, 3, 3, 3, 3]]])(
    'is the same as classic placement on equal hosts with %j disks',
    (disks) => {
      expect(place(balanced(disks), rs42, { count: 200 })).toEqual(
        place(nodesOnHosts(disks), rs42, { count: 200 }),
      );
    },
  );

  it('moves little more than the share of a new disk, and only the shards of a lost one', () => {
    const count = 500;
    const nodes = balanced([3, 3, 3, 3, 4]);
    const all = place(nodes, rs42, { count });
    expect(movedShare(place(nodes.slice(0, -1), rs42, { count }), all)).toBeLessThan(1.5 / 16);
    const without = place(nodes, rs42, { count, lost: [0] });
    expect(movedShare(all, without)).toBe(all.flat().filter((id) => id === 0).length / all.flat().length);
  });

  it('stays as it is: a changed rule would move stored content', () => {
    const nodes = balanced([1, 3, 4, 5], ({ id }) => ({ weight: 1 + (id % 3) / 2 }));
    const digest = createHash('sha256').update(place(nodes.reverse(), rs42, { count: 300 }).join());
    expect(digest.digest('hex').slice(0, 16)).toMatchInlineSnapshot(`"029f1743afda4d6d"`);
  });
});
