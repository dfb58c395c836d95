/**
 * Measures the CPU time that choosing the disks of one object takes, with 10, 100 and 1,000 disks. The target for a PUT
 * is 100 µs: `node tests/bench/micro/placement.ts [milliseconds per measurement]`
 */
import { hash } from 'node:crypto';

import type { ContentLayout } from '../../../backend/distributed/locator.ts';
import { domainsAmong, domainsFor } from '../../../backend/distributed/placement/failure_domains.ts';
import { unchanging } from '../../../backend/distributed/placement/member_lists.ts';
import { Placer } from '../../../backend/distributed/placement/placer.ts';
import type { ShardNode } from '../../../backend/distributed/ports.ts';
import { goalOf } from '../../../backend/distributed/rebalance/rebalance_goal.ts';
import { WriteTargets } from '../../../backend/distributed/write/write_targets.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { ShardStorage } from '../../../shards/shard_storage.ts';
import { print } from '../print.ts';

const budgetMs = Number(process.argv[2] ?? 300);
const sizes = [10, 100, 1000];
const code = { data: 6, parity: 3 };
const shards = code.data + code.parity;
const storage = { usage: async () => ({ freeBytes: Infinity }) } as ShardStorage;
const contents = Array.from({ length: 1000 }, (_, n): ContentLayout => ({
  ...code,
  contentId: hash('sha256', `content ${n}`, 'buffer'),
  sizeBytes: 1,
  blockSizeBytes: 1,
  layout: 0,
  placement: Array.from({ length: shards }, () => null),
}));

/** What each kind of cluster changes in a disk. By default, equal disks are spread over hosts in three zones. */
const clusters: Record<string, (id: number) => Partial<ShardNode>> = {
  balanced: () => ({}),
  classic: () => ({ isBalanced: false }),
  'weights 1 to 4': (id) => ({ weight: 1 + (id % 4) }),
  'erasure sets': (id) => ({ set: Math.floor(id / 10), setSize: shards }),
  'a tenth down': (id) => (id % 10 === 0 ? { state: () => 'down' } : {}),
  'a zone down': (id) => (id % 3 === 0 ? { state: () => 'down' } : {}),
};

function isUp(node: ShardNode): boolean {
  return node.state() === 'up';
}

/** Returns the microseconds for a PUT, and for finding out where rebalancing wants an object. */
function measure(disks: number, change: (id: number) => Partial<ShardNode>): number[] {
  const hosts = 3 * Math.ceil(disks / 30);
  const nodes = unchanging(
    Array.from({ length: disks }, (_, id): ShardNode => {
      const place = { host: `host ${id % hosts}`, zone: `zone ${id % 3}` };
      return { id, ...place, isBalanced: true, storage, state: () => 'up', ...change(id) };
    }),
  );
  const placer = new Placer({ clock: systemClock, logger: quietLogger });
  const goal = goalOf({ version: 1, members: [] }, { all: nodes, lost: [], placer });
  const put = (content: ContentLayout): unknown => {
    const order = placer.forWrite(nodes, content);
    const domains = domainsAmong(nodes, { ...code, nodes: order });
    const isFull = (node: ShardNode): boolean => placer.isFull(node, content);
    const { first } = new WriteTargets(
      { order, members: nodes, domains, isFull },
      { shards, isUsable: isUp },
    );
    const placement = first.map((node) => node?.id ?? null);
    return domainsFor(nodes, { ...code, placement }).isLessProtected(placement);
  };
  return [put, (content: ContentLayout) => goal.choose(content, () => true)].map((place) => {
    // This builds the rings, and lets V8 compile the code.
    contents.forEach(place);
    const before = process.threadCpuUsage();
    let placed = 0;
    for (const endMs = performance.now() + budgetMs; performance.now() < endMs; placed += contents.length)
      contents.forEach(place);
    const { user, system } = process.threadCpuUsage(before);
    return (user + system) / placed;
  });
}

function row(name: string, cells: readonly string[]): string {
  return name.padEnd(26) + cells.map((cell) => cell.padStart(14)).join('');
}

print(
  row(
    'µs for PUT / rebalancing',
    sizes.map((disks) => `${disks} disks`),
  ),
);
for (const [name, change] of Object.entries(clusters)) {
  print(
    row(
      name,
      sizes.map((disks) => measure(disks, change).map(Math.round).join(' / ')),
    ),
  );
}
