import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import { ContentDamagedError } from '../../data_store.ts';
import { findRetiredOfMany, isRetired, retireOperation } from './retired_rows.ts';
import type { MoveRequest } from './shard_mover.ts';
import { RepairCluster, run } from '../testing/repair_cluster.ts';

const count = 150;
let cluster: RepairCluster;

beforeEach(async () => {
  cluster = await RepairCluster.open({ data: 3, parity: 2 }, 'abcdef');
  // Node 5 gets no shards, so that it can take one of each content.
  cluster.node(5).emptying = true;
  await cluster.write(count);
  cluster.node(5).emptying = false;
});

afterEach(() => cluster.store.close());

/** Returns requests that move each content away from this node. */
function awayFrom(node: number): Promise<MoveRequest[]> {
  const goal = () => cluster.nodes.filter(({ id }) => id !== node);
  return Promise.all(cluster.ids.map(async (id) => ({ locator: (await cluster.contents.find(id))!, goal })));
}

async function place(requests: readonly MoveRequest[]): Promise<unknown[]> {
  const results = await cluster.tools.mover.placeMany(requests, run);
  return results.map((result): unknown =>
    result.status === 'fulfilled' ? result.value.state : result.reason,
  );
}

async function shardOf(at: number, node: number): Promise<{ contentId: Uint8Array; index: number }> {
  return { contentId: cluster.ids[at]!, index: (await cluster.placements())[at]!.indexOf(node) };
}

const all = (outcome: string): unknown[] => Array.from({ length: count }, () => outcome);

describe('many small contents', () => {
  it('are rebuilt from K shards each, local ones first, with one call a node and few of the metadata', async () => {
    cluster.setHost('a', 'down');
    cluster.node(4).isLocal = true;
    const requests = await awayFrom(0);
    const reads = cluster.nodes.map(({ background }) => vi.spyOn(background, 'getMany'));
    const stats = cluster.nodes.map((node) => vi.spyOn(node, 'stat'));
    const writes = vi.spyOn(cluster.node(5).background, 'putMany');
    const [batch, scan] = [vi.spyOn(cluster.state, 'batch'), vi.spyOn(cluster.state, 'scan')];
    expect(await place(requests)).toEqual(all('placed'));
    expect(reads.map(({ mock }) => mock.calls.length)).toEqual([0, 1, 1, 1, 1, 0]);
    expect(cluster.nodes.reduce((sum, { gets }) => sum + gets, 0)).toBe(3 * count);
    expect(cluster.node(4).gets).toBe(count);
    expect(stats.flatMap(({ mock }) => mock.calls)).toEqual([]);
    expect([writes.mock.calls.length, scan.mock.calls.length]).toEqual([1, 1]);
    expect(batch.mock.calls.length).toBeLessThan(8);
    for (const host of 'bc') cluster.setHost(host, 'down');
    expect(await cluster.isReadable()).toBe(true);
  });

  it('are copied from a node that is up, and rebuilt only where its shard is damaged', async () => {
    cluster.node(0).damage(await shardOf(7, 0), 0);
    expect(await place(await awayFrom(0))).toEqual(all('placed'));
    expect(cluster.nodes.slice(1).reduce((sum, { gets }) => sum + gets, 0)).toBe(3);
    for (const host of 'abc') cluster.setHost(host, 'down');
    expect(await cluster.isReadable()).toBe(true);
  });

  it('fail one by one', async () => {
    const requests = await awayFrom(0);
    for (const node of [0, 1, 2]) cluster.node(node).damage(await shardOf(1, node), 0);
    const retired = { ...(await shardOf(2, 0)), node: 5 };
    const batch = cluster.state.batch.bind(cluster.state);
    cluster.state.batch = async (request) => {
      if (request.operations.length > 10) {
        cluster.state.batch = batch;
        await cluster.state.delete('objects', cluster.ids[3]!);
        const operations = [retireOperation(retired, { retiredMs: 1, epoch: undefined })];
        await batch({ conditions: [], operations });
      }
      return batch(request);
    };
    const expected = all('placed')
      .with(1, expect.any(ContentDamagedError))
      .with(2, 'waiting')
      .with(3, 'gone');
    expect(await place(requests)).toEqual(expected);
    expect(cluster.node(5).shards.size).toBe(count - 2);
    expect(await isRetired(cluster.state, { ...retired, node: 0 })).toBe(false);
  });

  it('never name a retired shard if one call has two goals for a content', async () => {
    const staying = { ...(await shardOf(0, 1)), node: 1 };
    const requests = [(await awayFrom(0))[0]!, (await awayFrom(1))[0]!];
    expect(await place(requests)).toEqual(['placed', 'waiting']);
    expect((await cluster.placements())[0]!.toSorted()).toEqual([1, 2, 3, 4, 5]);
    expect(await isRetired(cluster.state, staying)).toBe(false);
  });

  it('are repaired together, also a suspected shard that its node takes for good', async () => {
    cluster.node(0).shards.clear();
    const damaged = await shardOf(4, 1);
    cluster.node(1).damage(damaged, 0);
    const writes = cluster.nodes.map(({ background }) => vi.spyOn(background, 'putMany'));
    const requests = cluster.ids.map((contentId, at) => ({
      contentId,
      suspected: at === 4 ? [damaged.index] : [],
    }));
    const results = await cluster.tools.repairer.repairMany(requests, run);
    expect(results).toEqual(all('whole').map((value) => ({ status: 'fulfilled', value })));
    expect(writes.map(({ mock }) => mock.calls.map(([shards]) => shards.length))).toEqual([
      [count],
      [1],
      [],
      [],
      [],
      [],
    ]);
    for (const host of 'cd') cluster.setHost(host, 'down');
    expect(await cluster.isReadable()).toBe(true);
  });

  it('have their retired shards found among many of others', async () => {
    const shards = cluster.ids.flatMap((contentId, at) =>
      Array.from({ length: at === 0 ? 200 : at % 4 }, (_, node) => ({ contentId, index: 1, node })),
    );
    const operations = shards.map((shard) => retireOperation(shard, { retiredMs: 1, epoch: undefined }));
    await cluster.state.batch({ conditions: [], operations });
    const ids = cluster.ids.filter((_, at) => at % 25 === 0);
    const retiredOf = await findRetiredOfMany(cluster.state, ids);
    const nodes = Array.from({ length: 300 }, (_, node) => node);
    expect(ids.map((id) => nodes.filter((node) => retiredOf(id)(1, node)).length)).toEqual([
      200, 1, 2, 3, 0, 1,
    ]);
  });
});
