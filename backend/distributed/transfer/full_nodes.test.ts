import { randomBytes } from 'node:crypto';
import { afterEach, describe, expect, it, vi } from 'vitest';

import { RESERVE_BYTES } from '../../../shards/store/shard_store.ts';
import type { Rebalancer } from '../rebalance/rebalancer.ts';
import { RepairQueue } from '../repair/repair_queue.ts';
import { hasRepairs } from './repair_rows.ts';
import { isRetired } from './retired_rows.ts';
import { fullNodesInTheWay } from './full_nodes.ts';
import { downMs, RepairCluster, run } from '../testing/repair_cluster.ts';

let cluster: RepairCluster;

async function open(hosts: string, rs = { data: 3, parity: 2 }): Promise<void> {
  cluster = await RepairCluster.open(rs, hosts);
  await cluster.write(40);
}

afterEach(() => cluster.store.close());

const settle = (rebalancer: Rebalancer) =>
  expect.poll(() => rebalancer.turn(run), { interval: 20 }).toBe('settled');
const holding = async (id: number) => (await cluster.placements()).filter((ids) => ids.includes(id)).length;

describe('rebalancing', () => {
  it('passes over a full node, which keeps its shards, and fills it when it has ample room again', async () => {
    await open('abcdefg');
    const before = await holding(3);
    cluster.node(3).freeBytes = 0;
    await cluster.remove(0);
    const rebalancer = cluster.rebalancer();
    await settle(rebalancer);
    expect([cluster.emptied, await holding(0), await holding(3), cluster.warnings]).toEqual([
      [0],
      0,
      before,
      [],
    ]);
    expect(cluster.node(3).refusals).toBeLessThanOrEqual(4);
    expect(await fullNodesInTheWay(cluster.state)).toEqual([]);
    cluster.node(3).freeBytes = RESERVE_BYTES + 1e6;
    await settle(rebalancer);
    expect(await holding(3)).toBe(before);
    cluster.node(3).freeBytes = 1e12;
    // Another process has the lease now.
    await settle(cluster.rebalancer());
    expect(await holding(3)).toBeGreaterThan(before);
    expect(await cluster.isReadable()).toBe(true);
  });

  it('keeps the limit of each host when it passes over a full node', async () => {
    await open('aaaabbbbcccc', { data: 4, parity: 2 });
    cluster.node(1).freeBytes = 0;
    await cluster.remove(0);
    await settle(cluster.rebalancer());
    expect([cluster.emptied, await cluster.mostOnOneHost()]).toEqual([[0], 2]);
  });

  it.each([
    ['is removed', () => cluster.remove(0)],
    ['is lost', async () => cluster.setHost('a', 'down')],
  ])('says rarely that there is no room for the shards of a node that %s', async (_, fault) => {
    await open('abcdef');
    const rebalancer = cluster.rebalancer();
    cluster.node(3).freeBytes = 0;
    await fault();
    await rebalancer.turn(run);
    for (let i = 0; i < 5; i += 1) {
      await cluster.clock.advance(downMs);
      expect(await rebalancer.turn(run)).toBe('waiting');
    }
    expect([cluster.emptied, await fullNodesInTheWay(cluster.state)]).toEqual([[], [3]]);
    expect(cluster.warnings).toEqual([expect.stringContaining('shards wait for room')]);
    cluster.node(3).freeBytes = RESERVE_BYTES + 1e6;
    await settle(rebalancer);
    expect([await holding(0), await fullNodesInTheWay(cluster.state)]).toEqual([0, []]);
  });

  it('reports an empty node again if the first report failed', async () => {
    await open('abcdef');
    await cluster.remove(0);
    const onEmptied = vi.fn().mockRejectedValueOnce(new Error('no leader')).mockResolvedValue(undefined);
    const rebalancer = cluster.rebalancer({ onEmptied });
    await expect.poll(() => rebalancer.turn(run).catch(() => 'failed'), { interval: 20 }).toBe('settled');
    await settle(rebalancer);
    expect(onEmptied).toHaveBeenCalledTimes(2);
  });
});

describe('repair', () => {
  /** Queues the shards of node 3 as lost and makes it full. Returns a function that makes a pass over the queue. */
  async function loseAndFill(): Promise<() => Promise<boolean>> {
    cluster.node(3).shards.clear();
    cluster.node(3).freeBytes = 0;
    await cluster.scanner().scanIfDue(run);
    cluster.warnings.length = 0;
    const queue = new RepairQueue({
      ...cluster.ports,
      repairer: cluster.tools.repairer,
      randomBytes,
      holder: 'test',
    });
    return () => queue.pass({ ...run, outdated: run.signal });
  }

  it('rebuilds the shards of a full node on others, and frees their old places later', async () => {
    await open('abcdef');
    const before = await cluster.placements();
    const pass = await loseAndFill();
    await pass();
    expect([await hasRepairs(cluster.state), await holding(3), cluster.warnings]).toEqual([false, 0, []]);
    const at = before.findIndex((ids) => ids.includes(3));
    const place = { contentId: cluster.ids[at]!, index: before[at]!.indexOf(3), node: 3 };
    expect(await isRetired(cluster.state, place)).toBe(true);
    for (const host of 'ab') cluster.setHost(host, 'down');
    expect(await cluster.isReadable()).toBe(true);
  });

  it('without a spare node waits for room, at no cost, and goes on when there is some', async () => {
    await open('aaaa', { data: 2, parity: 2 });
    const pass = await loseAndFill();
    await pass();
    const repair = vi.spyOn(cluster.tools.repairer, 'repair');
    await pass();
    expect(repair).not.toHaveBeenCalled();
    expect([await fullNodesInTheWay(cluster.state), cluster.warnings]).toEqual([[3], []]);
    cluster.node(3).freeBytes = RESERVE_BYTES + 1e6;
    await pass();
    expect([cluster.node(3).shards.size, await fullNodesInTheWay(cluster.state)]).toEqual([40, []]);
  });
});
