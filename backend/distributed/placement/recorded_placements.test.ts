/**
 * Every version must place content alike. Otherwise processes of two versions disagree, and an upgrade moves stored
 * content. So the digests in this file never change.
 */
import { createHash } from 'node:crypto';

import { describe, expect, it } from 'vitest';

import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { ShardStorage } from '../../../shards/shard_storage.ts';
import type { ShardNode } from '../ports.ts';
import { goalOf } from '../rebalance/rebalance_goal.ts';
import { WriteTargets } from '../write/write_targets.ts';
import { domainsFor } from './failure_domains.ts';
import { unchanging } from './member_lists.ts';
import { Placer } from './placer.ts';

const codes = [
  { data: 2, parity: 1 },
  { data: 3, parity: 2 },
  { data: 8, parity: 4 },
] as const;

function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}

/** Returns a number below `count` that depends only on the text. */
function draw(text: string, count: number): number {
  return hashOf(text).readUInt32BE() % count;
}

/** Places and weights of the disks. */
const layouts = {
  'one host': () => ({ host: 'host' }),
  'equal hosts': (id) => ({ host: `host ${id >> 2}` }),
  'unequal hosts': (id) => ({
    host: `host ${Math.floor(Math.sqrt(draw(`host ${id}`, 50)))}`,
    weight: [0.05, 0.5, 1, 1, 2, 7.3][draw(`weight ${id}`, 6)] ?? 1,
  }),
  'zones and racks': (id) => ({
    host: `host ${id % 18}`,
    rack: `rack ${id % 6}`,
    zone: `zone ${id % 3}`,
    weight: 1 + (id % 5) / 4,
  }),
  'a small zone': (id) => ({ host: `host ${id >> 1}`, zone: `zone ${id < 2 ? 2 : (id >> 1) % 2}` }),
} satisfies Record<string, (id: number) => Pick<ShardNode, 'host' | 'rack' | 'zone' | 'weight'>>;

interface Shape {
  readonly layout: keyof typeof layouts;
  readonly disks: number;
  readonly isBalanced: boolean;
  readonly setSize: number | undefined;
}

/** Returns members of which about one in eight is down, one is full and one is emptying, in no order of IDs. */
function membersOf({ layout, disks, isBalanced, setSize }: Shape): readonly ShardNode[] {
  const nodes = Array.from({ length: disks }, (_, id): ShardNode => {
    const fault = draw(`fault ${id} of ${disks}`, 8);
    return {
      id,
      ...layouts[layout](id),
      isBalanced,
      setSize,
      set: setSize && Math.floor(id / (setSize + 2)),
      emptying: fault === 0,
      storage: { usage: async () => ({ freeBytes: fault === 1 ? 0 : 1e12 }) } as ShardStorage,
      state: () => (fault === 2 ? 'down' : 'up'),
    };
  });
  return unchanging(nodes.sort((a, b) => draw(`order ${a.id}`, 1e9) - draw(`order ${b.id}`, 1e9)));
}

/** Returns where writes, their substitutes, repair and rebalancing put the shards of some contents. */
async function placementsOf(shape: Shape): Promise<unknown[]> {
  const nodes = membersOf(shape);
  const ids = (some: Iterable<ShardNode | undefined>): (number | null)[] =>
    Array.from(some, (node) => node?.id ?? null);
  const isUp = (node: ShardNode): boolean => node.state() === 'up';
  const [placer, afterLoss] = [0, 1].map(() => new Placer({ clock: systemClock, logger: quietLogger }));
  const lost = nodes.filter((node) => !isUp(node)).map(({ id }) => id);
  const goals = [
    goalOf({ version: 1, members: [] }, { all: nodes, lost: [], placer: placer! }),
    goalOf({ version: 1, members: [] }, { all: nodes, lost, placer: afterLoss! }),
  ];
  // A first write asks the free ring for its space.
  placer!.forWrite(nodes, { ...codes[0], contentId: hashOf(''), sizeBytes: 1 });
  await Promise.all([placer!.refreshSpace(nodes), afterLoss!.refreshSpace(nodes)]);
  await new Promise(setImmediate);
  return Array.from({ length: 30 }, (_, n) => {
    const code = codes[n % codes.length]!;
    const content = { ...code, contentId: hashOf(`content ${n} of ${shape.disks}`), sizeBytes: 1 };
    const order = placer!.forWrite(nodes, content);
    const domains = domainsFor(nodes, { ...content, placement: ids(order) });
    const targets = new WriteTargets(
      { order, members: nodes, domains, isFull: (node) => placer!.isFull(node, content) },
      { shards: code.data + code.parity, isUsable: isUp },
    );
    const stored = { ...content, placement: ids(targets.first), blockSizeBytes: 1, layout: 0 };
    return [
      ids(order),
      stored.placement,
      ids([1, 2].map((failed) => targets.substitute(stored.placement.slice(failed)))),
      domainsFor(nodes, stored).toleranceOf(stored.placement),
      ids(placer!.forRepair(nodes, stored)),
      goals.map((goal) => ids(goal.choose(stored, ({ id }) => id % 7 !== n % 10))),
    ];
  });
}

describe('recorded placements', () => {
  it.for([
    ['classic', 'the free ring', '2a58c4f77c6ff54a'],
    ['classic', 'sets', '834758e435a7c4bb'],
    ['balanced', 'the free ring', '5a16f332e921bd4d'],
    ['balanced', 'sets', '13b8f4bfab36686c'],
  ])('stay the same with %s placement on %s', { timeout: 120_000 }, async ([kind, ring, digest]) => {
    const all: unknown[] = [];
    for (const layout of Object.keys(layouts) as Shape['layout'][]) {
      for (const disks of [4, 15, 70]) {
        const setSize = ring === 'sets' ? Math.min(disks - 1, 12) : undefined;
        all.push(await placementsOf({ layout, disks, isBalanced: kind === 'balanced', setSize }));
      }
    }
    expect(hashOf(JSON.stringify(all)).toString('hex').slice(0, 16)).toBe(digest);
  });
});
