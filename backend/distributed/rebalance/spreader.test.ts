import { afterEach, describe, expect, it, vi } from 'vitest';

import { setRebalanceStopped } from '../repair/operator_rows.ts';
import { hasRepairs } from '../transfer/repair_rows.ts';
import { sampleCrowded, sampleRepairs } from '../repair/repair_sample.ts';
import { fullNodesInTheWay } from '../transfer/full_nodes.ts';
import { arePlacementsChecked, cursorRow, notBegun, scanWanted } from '../repair/scan_cursor.ts';
import { Spreader } from './spreader.ts';
import { downMs, RepairCluster, run } from '../testing/repair_cluster.ts';

let cluster: RepairCluster;
let spreader: Spreader;

async function open(hosts = 'aaabbbccc'): Promise<void> {
  cluster = await RepairCluster.open({ data: 4, parity: 2 }, hosts);
  spreader = new Spreader({ ...cluster.ports, mover: cluster.tools.mover });
}

afterEach(() => cluster.store.close());

const crowded = async (): Promise<number> => (await sampleCrowded(cluster.state)).length;
const puts = (): number => cluster.nodes.reduce((sum, node) => sum + node.puts, 0);

/** Writes objects with three shards each on hosts a and b, and queues none of them, like an earlier version. */
async function writeCrowded(count: number): Promise<void> {
  cluster.setHost('c', 'down');
  await cluster.write(count, { isQueued: false });
  cluster.setHost('c', 'up');
}

async function expectSpread(): Promise<void> {
  expect([await cluster.mostOnOneHost(), await hasRepairs(cluster.state)]).toEqual([2, false]);
  cluster.setHost('a', 'down');
  expect(await cluster.isReadable()).toBe(true);
}

describe('crowded content', () => {
  it('waits quietly while its host is away, and moves with the fewest shards as soon as it is back', async () => {
    await open();
    await writeCrowded(30);
    cluster.setHost('c', 'down');
    await cluster.scanner().scanIfDue(run);
    const [find, scan] = [vi.spyOn(cluster.contents, 'find'), vi.spyOn(cluster.state, 'scan')];
    for (let i = 0; i < 3; i += 1) expect(await spreader.turn(run)).toBe(false);
    expect([find.mock.calls.length, scan.mock.calls.length, cluster.warnings]).toEqual([0, 1, []]);
    expect([await crowded(), await sampleRepairs(cluster.state)]).toEqual([30, []]);
    expect(await hasRepairs(cluster.state)).toBe(true);
    await setRebalanceStopped(cluster.state, true);
    cluster.setHost('c', 'up');
    const before = puts();
    await spreader.turn(run);
    expect(puts() - before).toBe(2 * 30);
    // Running reads still find the old copies.
    expect(cluster.nodes.reduce((sum, node) => sum + node.shards.size, 0)).toBe(8 * 30);
    await expectSpread();
  });

  it('is spread over zones too', async () => {
    await open('abcdefghi');
    const zone = (state: 'up' | 'down', hosts: string): void => {
      for (const host of hosts) cluster.setHost(host, state);
    };
    for (const node of cluster.nodes) Object.assign(node, { zone: `zone ${Math.floor(node.id / 3)}` });
    zone('down', 'ghi');
    await cluster.write(10, { isQueued: false });
    zone('up', 'ghi');
    await cluster.scanner().scanIfDue(run);
    expect(await crowded()).toBe(10);
    await spreader.turn(run);
    zone('down', 'abc');
    expect([await crowded(), await cluster.isReadable()]).toEqual([0, true]);
  });

  it('is not moved where that gains nothing', async () => {
    await open();
    await writeCrowded(5);
    await cluster.scanner().scanIfDue(run);
    cluster.node(6).current = 'down';
    cluster.node(7).current = 'down';
    const before = await cluster.placements();
    await spreader.turn(run);
    expect([await cluster.placements(), await crowded()]).toEqual([before, 5]);
  });

  it('waits for room, and says so', async () => {
    await open();
    await writeCrowded(20);
    await cluster.scanner().scanIfDue(run);
    for (const id of [6, 7]) cluster.node(id).freeBytes = 0;
    await spreader.turn(run);
    expect([await crowded(), await fullNodesInTheWay(cluster.state)]).toEqual([20, [6, 7]]);
    cluster.node(7).freeBytes = 1e12;
    await cluster.clock.advance(5000);
    await spreader.turn(run);
    expect([await fullNodesInTheWay(cluster.state), cluster.warnings.length]).toEqual([[], 1]);
    await expectSpread();
  });

  it('goes on where its turn ended, past content that cannot be moved', async () => {
    await open();
    await writeCrowded(30);
    await cluster.scanner().scanIfDue(run);
    const placeMany = vi
      .spyOn(cluster.tools.mover, 'placeMany')
      .mockImplementation(async (requests) =>
        requests.map(() => ({ status: 'rejected', reason: new Error('no answer') })),
      );
    await expect.poll(() => spreader.turn({ ...run, turnMs: 0 }), { interval: 1 }).toBe(false);
    const batches = placeMany.mock.calls.map(([requests]) => requests.length);
    expect([batches, cluster.warnings.length]).toEqual([[4, 16, 10], 10]);
  });

  it('is counted exactly in a short queue, and estimated in a long one', async () => {
    await open();
    await writeCrowded(120);
    await cluster.scanner().scanIfDue(run);
    const count = async (limit: number): Promise<number> =>
      (await sampleCrowded(cluster.state, { limit })).reduce((sum, { weight }) => sum + weight, 0);
    expect(await count(121)).toBe(120);
    expect(await count(60)).toSatisfy((objects: number) => objects > 90 && objects < 150);
  });
});

describe('a comparison', () => {
  it('runs by itself after an upgrade, once, and leaves well-placed content alone', async () => {
    await open();
    await cluster.write(10);
    const wellPlaced = await cluster.placements();
    await writeCrowded(10);
    await cursorRow.write(cluster.state, { ...notBegun, finishedMs: cluster.clock.nowMs() });
    expect(await arePlacementsChecked(cluster.state, cluster.nodes)).toBe(false);
    await cluster.scanner().scanIfDue(run);
    expect([await crowded(), await arePlacementsChecked(cluster.state, cluster.nodes)]).toEqual([10, true]);
    await spreader.turn(run);
    const list = vi.spyOn(cluster.contents, 'list');
    await cluster.scanner().scanIfDue(run);
    expect(list).not.toHaveBeenCalled();
    expect((await cluster.placements()).slice(0, 10)).toEqual(wellPlaced);
    await expectSpread();
  });

  it('judges the content again that an earlier version has passed', async () => {
    await open();
    await writeCrowded(10);
    await cursorRow.write(cluster.state, { ...notBegun, at: new Uint8Array(32).fill(200) });
    await cluster.scanner().scanIfDue(run);
    expect(await crowded()).toBe(10);
  });

  it('finds crowded content whenever it is requested, and runs again when the domains change', async () => {
    await open();
    await cluster.scanner().scanIfDue(run);
    await writeCrowded(10);
    const request = scanWanted({ node: 0, why: 'an administrator asked', nonce: Uint8Array.of(1) });
    await cluster.state.batch({ conditions: [], operations: [request] });
    await cluster.scanner().scanIfDue(run);
    expect(await crowded()).toBe(10);
    // Two hosts allow nothing better, so the rows go without a move.
    for (const id of [6, 7, 8]) await cluster.remove(id);
    expect(await arePlacementsChecked(cluster.state, cluster.nodes)).toBe(false);
    await cluster.scanner().scanIfDue(run);
    await spreader.turn(run);
    expect([await crowded(), await arePlacementsChecked(cluster.state, cluster.nodes)]).toEqual([0, true]);
  });

  it.each(['aaaaaaa', 'abcdefg'])(
    'is not needed on the hosts %s, where nothing can be crowded',
    async (hosts) => {
      await open(hosts);
      expect(await arePlacementsChecked(cluster.state, cluster.nodes)).toBe(true);
      await cluster.scanner().scanIfDue(run);
      expect((await cursorRow.read(cluster.state))!.domains).toBeUndefined();
    },
  );
});

describe('rebuilt and moved shards', () => {
  it('keep the limit of each host when a node is no member any more', async () => {
    await open('aaaabbbbcccc');
    await cluster.write(30);
    cluster.nodes.pop();
    // For some objects, the next node in order is then on another host.
    cluster.node(10).current = 'suspect';
    for (const id of cluster.ids) await cluster.tools.repairer.repair(id, { ...run, suspected: [] });
    expect((await cluster.placements()).flat()).not.toContain(11);
    await expectSpread();
  });

  it('are queued if a repair can only crowd a host', async () => {
    await open();
    await cluster.write(20);
    const affected = (await cluster.placements()).filter((ids) => ids.includes(8)).length;
    cluster.nodes.pop();
    cluster.setHost('c', 'suspect');
    for (const id of cluster.ids) await cluster.tools.repairer.repair(id, { ...run, suspected: [] });
    expect([await crowded(), await cluster.mostOnOneHost()]).toEqual([affected, 3]);
    cluster.setHost('c', 'up');
    await spreader.turn(run);
    await expectSpread();
  });

  it('of a lost host are queued, and return before their old copies are deleted', async () => {
    await open('aaabbbcc');
    await cluster.write(20);
    cluster.setHost('c', 'down');
    const rebalancer = cluster.rebalancer();
    await rebalancer.turn(run);
    await cluster.clock.advance(downMs);
    await rebalancer.turn(run);
    expect([await crowded(), await cluster.mostOnOneHost()]).toEqual([20, 3]);
    cluster.setHost('c', 'up');
    await rebalancer.turn(run);
    await spreader.turn(run);
    await expectSpread();
  });

  it.each([
    ['is lost', async () => cluster.setHost('c', 'down'), [6, 7, 8]],
    [
      'is removed, beside a full one',
      async () => {
        cluster.node(7).freeBytes = 0;
        await cluster.remove(6);
      },
      [6],
    ],
  ])('do not wait for the deletion of old copies when their new node %s', async (_, fault, gone) => {
    await open();
    await writeCrowded(30);
    await cluster.scanner().scanIfDue(run);
    await spreader.turn(run);
    await fault();
    const rebalancer = cluster.rebalancer({ downMs: 0 });
    await rebalancer.turn(run);
    expect((await cluster.placements()).flat().filter((id) => gone.includes(id!))).toEqual([]);
    const removed = gone.filter((id) => cluster.node(id).emptying);
    await expect
      .poll(() => rebalancer.turn(run).then(() => cluster.emptied), { interval: 20 })
      .toEqual(removed);
    expect(await cluster.isReadable()).toBe(true);
  });

  it('stay if only those of the moves are possible that would crowd a host', async () => {
    await open();
    await cluster.write(1);
    const [before = []] = await cluster.placements();
    const unused = cluster.nodes.filter(({ id }) => !before.includes(id));
    // The goal swaps the first two shards between their hosts, and one of the new nodes is down.
    const [first, second] = [
      cluster.node(before[0]!),
      cluster.node(before.find((id) => cluster.node(id!).host !== cluster.node(before[0]!).host)!),
    ];
    const joining = [second, first].map(({ host }) => unused.find((node) => node.host === host)!);
    const staying = cluster.nodes.filter(
      (node) => before.includes(node.id) && node !== first && node !== second,
    );
    joining[1]!.current = 'down';
    const goal = () => [...joining, ...staying];
    expect((await cluster.tools.mover.place(cluster.ids[0]!, { ...run, goal })).state).toBe('waiting');
    expect(await cluster.placements()).toEqual([before]);
  });
});
