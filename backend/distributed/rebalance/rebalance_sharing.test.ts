import { hash, randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';

import { systemClock } from '../../../base/time/clock.ts';
import { Pace } from '../../../base/async/pace.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { defaultLeaseMs, partitionOf } from '../../jobs/partitions.ts';
import { decodeLocator, encodeLocator, type ContentLayout } from '../locator.ts';
import { NodeRings } from '../placement/node_rings.ts';
import { passedShare } from './rebalance_lap.ts';
import { rebalanceLeft, rebalanceRow } from './rebalance_row.ts';
import { sharedFromContents } from './rebalance_walk.ts';
import type { Rebalancer, RebalancerOptions } from './rebalancer.ts';
import { RepairWorker } from '../repair_worker.ts';
import { wantedPlacement, type ShardMover } from '../transfer/shard_mover.ts';
import { oneByOne } from '../testing/one_by_one.ts';
import { RepairCluster, run } from '../testing/repair_cluster.ts';

const rs = { data: 3, parity: 3 };
const oneStep = { ...run, turnMs: 0 };
let cluster: RepairCluster;
/** Content as it was before each move, in the order of the moves. */
let moved: ContentLayout[];

beforeEach(async () => {
  cluster = await RepairCluster.open(rs, 'abcdefghij');
  moved = [];
});

afterEach(() => cluster.store.close());

/** Writes only the rows of objects. By default they are so large that a few are worth sharing. */
async function writeRows(count: number, sizeBytes = 1024 ** 3): Promise<void> {
  const rings = new NodeRings();
  for (let i = 0; i < count; i += 1) {
    const contentId = hash('sha256', `object ${i}`, 'buffer');
    const placement = rings
      .order(cluster.nodes, { ...rs, contentId })
      .first(6)
      .map(({ id }) => id);
    const locator = encodeLocator({
      ...rs,
      contentId,
      sizeBytes,
      blockSizeBytes: 1024,
      layout: 0,
      placement,
    });
    await cluster.state.set('objects', contentId, encodeContent({ sizeBytes, locator }));
  }
}

/** Moves content in the metadata alone. */
const place: ShardMover['place'] = async (contentId, { goal }) => {
  const from = (await cluster.contents.find(contentId))!;
  const content = decodeLocator(from);
  const placement = wantedPlacement(content, goal(contentId));
  if (placement.join() === content.placement.join()) return { state: 'placed', movedBytes: 0 };
  await cluster.contents.replace({
    contentId,
    from,
    to: encodeLocator({ ...content, placement }),
    conditions: [],
  });
  moved.push(content);
  return { state: 'placed', movedBytes: 1 };
};

function gateway(options: Partial<RebalancerOptions> = {}): Rebalancer {
  return cluster.rebalancer({ mover: oneByOne(place), downMs: 0, ...options });
}

/** Returns a process whose clock stands still, and whose first move waits until it is let go on. */
function stalling(): { rebalancer: Rebalancer; stalled: Promise<Uint8Array>; goOn: () => void } {
  const stalled = Promise.withResolvers<Uint8Array>();
  const released = Promise.withResolvers<undefined>();
  const mover = oneByOne(async (contentId) => {
    stalled.resolve(contentId);
    await released.promise;
    return { state: 'placed', movedBytes: 0 };
  });
  const rebalancer = gateway({ mover, clock: new ManualClock() });
  return { rebalancer, stalled: stalled.promise, goOn: () => released.resolve(undefined) };
}

const row = async () => (await rebalanceRow.read(cluster.state))!;

async function holding(node: number): Promise<ContentLayout[]> {
  const { contents } = await cluster.contents.list({ startAfter: undefined, limit: 10_000 });
  return contents
    .map(({ locator }) => decodeLocator(locator))
    .filter(({ placement }) => placement.includes(node));
}

/** Lets the leader work until it shares the last lap. */
async function reachLastLap(leader: Rebalancer): Promise<void> {
  do expect(await leader.turn(oneStep)).toBe('more');
  while ((await row()).lap?.number !== 0 || !leader.wantsHelp);
}

/** Returns a mover that leaves all content where it is in the laps before the last. */
function onlyInLastLap(mover: RebalancerOptions['mover']): RebalancerOptions['mover'] {
  return {
    placeMany: async (requests, options) =>
      (await row()).lap?.number === 0
        ? mover.placeMany(requests, options)
        : requests.map(() => ({ status: 'fulfilled', value: { state: 'waiting', movedBytes: 0 } })),
  };
}

it('leaves a small store to the leader, at full speed and without leases', async () => {
  await writeRows(sharedFromContents / 2, 100);
  cluster.setHost('a', 'down');
  const batch = vi.spyOn(cluster.state, 'batch');
  const pace = new Pace({ perSecond: Infinity });
  const take = vi.spyOn(pace, 'take');
  const leader = gateway({ pace });
  expect(await leader.turn(run)).toBe('settled');
  const keys = batch.mock.calls
    .flatMap(([{ operations }]) => operations)
    .filter(({ table }) => table === 'state');
  expect(new Set(keys.map(({ key }) => Buffer.from(key).toString()))).toEqual(new Set(['rebalance']));
  expect([await holding(0), take.mock.calls]).toEqual([[], []]);
});

it('shares a store with many objects, and estimates what is left', async () => {
  await writeRows(sharedFromContents * 1.25, 100);
  cluster.setHost('a', 'down');
  // The estimate depends on the partitions that come first, so they are the same in every run.
  const leader = gateway({ randomBytes: (count) => new Uint8Array(count) });
  for (let turn = 0; turn < 25; turn += 1) await leader.turn(oneStep);
  expect(leader.wantsHelp).toBe(true);
  const { objects } = rebalanceLeft({ ...(await row()), lap: undefined }, 0);
  expect(Math.abs(objects / (await holding(0)).length - 1)).toBeLessThan(0.3);
});

it('rebuilds the content that lacks the most shards first', async () => {
  await writeRows(100, 100);
  await cluster.remove(9);
  for (const host of 'abc') cluster.setHost(host, 'down');
  expect(await gateway().turn(run)).toBe('settled');
  const missing = moved.map(({ placement }) => placement.filter((id) => id! < 3).length);
  expect(missing).toEqual(missing.toSorted((a, b) => b - a));
  expect(new Set(missing)).toEqual(new Set([3, 2, 1, 0]));
});

it('begins to rebuild at once, and for half of the time, while it finds none of the least protected content', async () => {
  await writeRows(sharedFromContents * 2, 100);
  // No object has a shard on both nodes.
  for (const host of 'ab') cluster.setHost(host, 'down');
  for (const { contentId, placement } of await holding(0))
    if (placement.includes(1)) await cluster.state.delete('objects', contentId);
  const leader = gateway({
    // One byte chooses the partition. It is fixed, because a step in some of them finds less than a whole batch.
    randomBytes: (count) => (count === 1 ? Buffer.of(20) : randomBytes(count)),
    mover: oneByOne(async (...args) => {
      await cluster.clock.advance(1000);
      return place(...args);
    }),
  });
  const movesOfTurns = async (): Promise<number> => {
    moved = [];
    for (let turn = 0; turn < 3; turn += 1) await leader.turn(oneStep);
    expect(moved.filter(({ placement }) => !placement.some((id) => id! < 2))).toEqual([]);
    return moved.length;
  };
  expect([await movesOfTurns(), await movesOfTurns()]).toEqual([4, 0]);
  await cluster.clock.advance(4000);
  expect([await movesOfTurns(), (await row()).lap?.number, (await row()).movedObjects]).toEqual([4, 3, 8]);
});

it('takes over the partition of a process that is gone, and declares no member empty before', async () => {
  await writeRows(100);
  await cluster.remove(0);
  const leader = gateway({ mover: onlyInLastLap(oneByOne(place)) });
  await reachLastLap(leader);
  const killed = stalling();
  const helping = killed.rebalancer.help(run);
  const partition = partitionOf(await killed.stalled);
  expect([await leader.turn(run), cluster.emptied]).toEqual(['helped', []]);
  expect(new Set((await holding(0)).map(({ contentId }) => partitionOf(contentId)))).toEqual(
    new Set([partition]),
  );
  await cluster.clock.advance(defaultLeaseMs);
  expect([await leader.turn(run), cluster.emptied, await holding(0)]).toEqual(['settled', [0], []]);
  const finished = await row();
  killed.goOn();
  await helping;
  expect(await row()).toEqual(finished);
});

it('does not let a slow process report its partition to a later pass with the same goal', async () => {
  await writeRows(100);
  await cluster.remove(0);
  const leader = gateway({ mover: onlyInLastLap(oneByOne(place)) });
  await reachLastLap(leader);
  const slow = stalling();
  const helping = slow.rebalancer.help(run);
  await slow.stalled;
  const before = await row();
  const later = rebalanceRow.encode({ ...before, lap: { ...before.lap!, id: 'later' } });
  await cluster.state.set('state', rebalanceRow.key, later);
  slow.goOn();
  await helping;
  expect(await cluster.state.get('state', rebalanceRow.key)).toEqual(later);
});

it('declares no member empty while content in the partition of a helper holds it', async () => {
  await writeRows(100);
  await cluster.remove(0);
  const leader = gateway({ mover: onlyInLastLap(oneByOne(place)) });
  await reachLastLap(leader);
  const failing = vi.fn(place).mockRejectedValueOnce(new Error('no answer'));
  expect(await gateway({ mover: oneByOne(failing) }).help(run)).toBe(true);
  expect([await leader.turn(run), cluster.emptied, (await holding(0)).length]).toEqual(['waiting', [], 1]);
  expect([await leader.turn(run), cluster.emptied, await holding(0)]).toEqual(['settled', [0], []]);
});

it.each([0, 1])(
  'lets a version that knows no laps continue in lap %i without skipping content',
  async (lap) => {
    await writeRows(100);
    await cluster.remove(0);
    const leader = gateway(lap === 0 ? { mover: onlyInLastLap(oneByOne(place)) } : {});
    if (lap === 0) await reachLastLap(leader);
    do {
      await leader.turn(oneStep);
      const { at, lap: now } = await row();
      expect(now?.number).toBe(lap);
      expect((await holding(0)).filter(({ contentId }) => Buffer.compare(contentId, at!) <= 0)).toEqual([]);
    } while (passedShare((await row()).lap!.cursors) < 0.7);
    await rebalanceRow.write(cluster.state, { ...(await row()), lap: undefined });
    expect(await gateway().help(run)).toBe(false);
    expect([await gateway().turn(run), cluster.emptied, await holding(0)]).toEqual(['settled', [0], []]);
  },
);

it('is helped by a process that has not counted a node as lost yet, but not by one with another view', async () => {
  await writeRows(100);
  cluster.setHost('a', 'down');
  await gateway().turn(oneStep);
  const fewer = gateway({ nodes: () => cluster.nodes.slice(0, -1) });
  expect(await fewer.help(run)).toBe(false);
  cluster.setHost('b', 'down');
  expect([await gateway().help(run), moved]).toEqual([false, []]);
  cluster.setHost('b', 'up');
  expect([await gateway({ downMs: 60_000 }).help(run), await holding(0)]).toEqual([true, []]);
});

it('rests after a pass that could move nothing, until its time is over or a node comes or goes', async () => {
  await writeRows(1, 100);
  const { contents } = await cluster.contents.list({ startAfter: undefined, limit: 1 });
  await cluster.remove(decodeLocator(contents[0]!.locator).placement[0]!);
  const failing = vi.fn<ShardMover['place']>(async () => {
    await cluster.clock.advance(1000);
    return { state: 'waiting', movedBytes: 0 };
  });
  const leader = gateway({ mover: oneByOne(failing), downMs: 3_600_000 });
  const triesOfTurn = async (): Promise<number> => {
    failing.mockClear();
    await leader.turn(run);
    return failing.mock.calls.length;
  };
  expect([await triesOfTurn(), await triesOfTurn()]).toEqual([2, 0]);
  await cluster.clock.advance(8000);
  expect([await triesOfTurn(), await triesOfTurn()]).toEqual([2, 0]);
  cluster.setHost('j', 'down');
  expect(await triesOfTurn()).toBe(2);
});

it('rests when a repeated pass leaves as much content waiting, although it has moved new content', async () => {
  cluster.setHost('a', 'down');
  await writeRows(10, 100);
  const [stuck] = await holding(0);
  const mover = oneByOne(async (contentId, options) => {
    if (Buffer.compare(contentId, stuck!.contentId) !== 0) return place(contentId, options);
    await cluster.clock.advance(1000);
    return { state: 'waiting', movedBytes: 0 };
  });
  const leader = gateway({ mover });
  const hasMoved = [];
  for (let pass = 0; pass < 3; pass += 1) {
    moved = [];
    await writeRows(10, 100);
    await leader.turn(run);
    hasMoved.push(moved.length > 0);
  }
  expect(hasMoved).toEqual([true, true, false]);
});

it('has the workers of other processes help', async () => {
  await writeRows(100);
  cluster.setHost('a', 'down');
  const movers = new Set<string>();
  const bothMove = Promise.withResolvers<undefined>();
  const workers = ['first', 'second'].map((holder) => {
    const mover = oneByOne(async (...args) => {
      if (movers.add(holder).size === 2) bothMove.resolve(undefined);
      await bothMove.promise;
      return place(...args);
    });
    const { repairer } = cluster.tools;
    const rebalancer = gateway({ mover });
    return RepairWorker.open({
      ...cluster.ports,
      clock: systemClock,
      randomBytes,
      holder,
      repairer,
      rebalancer,
      idleMs: 5,
    });
  });
  await expect.poll(() => holding(0), { timeout: 10_000 }).toEqual([]);
  for (const worker of workers) await worker.close();
  expect(new Set(moved.map(({ contentId }) => contentId.join())).size).toBe(moved.length);
});
