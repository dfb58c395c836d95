import { hash, randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../../base/time/clock.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { partitionOf } from '../../jobs/partitions.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { decodeLocator, encodeLocator } from '../locator.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { walkRow } from './log_walk.ts';
import { RepairQueue, sharedBacklog, type RepairQueueOptions } from './repair_queue.ts';
import { hasRepairs, repairOperation } from '../transfer/repair_rows.ts';
import { sampleRepairs } from './repair_sample.ts';
import { RepairWorker } from '../repair_worker.ts';

const { signal } = new AbortController();
const run = { signal, outdated: signal, keep: () => Promise.resolve(true) };
const hex = (id: Uint8Array): string => Buffer.from(id).toString('hex');

let state: MemoryState;
let clock: ManualClock;
let nodes: MemoryNode[];
/** Repairs in the order in which they began. */
let begun: { readonly id: string; readonly by: string }[];
let written: number;

beforeEach(() => {
  state = new MemoryState();
  clock = new ManualClock();
  nodes = Array.from({ length: 7 }, (_, id) => new MemoryNode(id));
  begun = [];
  written = 0;
});

/** Queues repairs of content with three parity shards, and resolves with its IDs. */
async function queue(
  count: number,
  { missing = [0], placement = [0, 1, 2, 3, 4], sizeBytes = 10 } = {},
): Promise<string[]> {
  const contents = Array.from({ length: count }, () => ({
    ...{ sizeBytes, data: 2, parity: 3, blockSizeBytes: 5, layout: 0, placement },
    contentId: hash('sha256', String((written += 1)), 'buffer'),
  }));
  const operations = contents.map((one) => repairOperation(one, { locator: encodeLocator(one), missing }));
  await state.batch({ conditions: [], operations });
  return contents.map(({ contentId }) => hex(contentId));
}

/** @param during called for each batch, which ends when it resolves */
function worker(holder: string, during = (): Promise<unknown> => new Promise(setImmediate)): RepairQueue {
  const repairer: RepairQueueOptions['repairer'] = {
    spareShards: ({ locator, missing }) => {
      const isUp = decodeLocator(locator).placement.map((id) => nodes[id ?? -1]?.current === 'up');
      if (!missing.some((index) => isUp[index])) return undefined;
      return isUp.filter((up, index) => up && !missing.includes(index)).length - 2;
    },
    repairMany: async (requests) => {
      begun.push(...requests.map(({ contentId }) => ({ id: hex(contentId), by: holder })));
      await during();
      return requests.map(() => ({ status: 'fulfilled', value: 'whole' }));
    },
  };
  return new RepairQueue({
    state,
    clock,
    logger: quietLogger,
    randomBytes,
    holder,
    repairer,
    nodes: () => nodes,
  });
}

/** Makes one pass, with the others as helpers. */
async function passWith(leader: RepairQueue, helpers: readonly RepairQueue[] = []): Promise<boolean> {
  let isOver = false;
  const pass = leader.pass(run).finally(() => (isOver = true));
  const repeat = async (step: () => Promise<unknown>): Promise<void> => {
    while (!isOver) await Promise.all([step(), new Promise(setImmediate)]);
  };
  await Promise.all([
    repeat(() => clock.advance(10)),
    ...helpers.map((helper) => repeat(() => helper.help(run))),
  ]);
  return pass;
}

function expectOrder(...groups: readonly string[][]): void {
  const ids = begun.map(({ id }) => id);
  for (const group of groups) expect(ids.splice(0, group.length).sort()).toEqual(group.toSorted());
  expect(ids).toEqual([]);
}

it('repairs a small backlog alone, and removes its rows in a few batches', async () => {
  await queue(300);
  const batch = vi.spyOn(state, 'batch');
  const leader = worker('a', async () => expect(leader.wantsHelp).toBe(false));
  expect(await passWith(leader, [worker('b')])).toBe(true);
  expect([begun.filter(({ by }) => by === 'a').length, await hasRepairs(state)]).toEqual([300, false]);
  expect(batch.mock.calls.length).toBeLessThan(10);
});

it('shares a large backlog, the least protected content first in the whole cluster', async () => {
  const later = await queue(sharedBacklog.objects);
  const first = await queue(300, { missing: [0, 1] });
  const leader = worker('a');
  expect(await passWith(leader, [worker('b'), worker('c')])).toBe(true);
  expectOrder(first, later);
  for (const own of Map.groupBy(begun, ({ by }) => by).values())
    expect(own.length).toBeLessThan(begun.length / 2);
  expect([state.rows.size, leader.wantsHelp]).toEqual([0, false]);
});

it('shares a few large objects', async () => {
  await queue(20, { sizeBytes: sharedBacklog.bytes / 8 });
  await passWith(worker('a'), [worker('b')]);
  expect(new Set(begun.map(({ by }) => by))).toEqual(new Set('ab'));
});

it('gets help from the worker of another process', async () => {
  await queue(20, { sizeBytes: sharedBacklog.bytes });
  const helped = Promise.withResolvers<undefined>();
  const workers = ['a', 'b'].map((holder) => {
    const repairer: RepairQueueOptions['repairer'] = {
      spareShards: () => 2,
      repairMany: async (requests) => {
        // Whoever begins can't finish alone.
        if (begun.some(({ by }) => by !== holder)) helped.resolve(undefined);
        begun.push({ id: '', by: holder });
        await helped.promise;
        return requests.map(() => ({ status: 'fulfilled', value: 'whole' }));
      },
    };
    const ports = { state, clock: systemClock, logger: quietLogger, randomBytes };
    return RepairWorker.open({ ...ports, holder, repairer, idleMs: 5 });
  });
  await expect.poll(() => hasRepairs(state)).toBe(false);
  await Promise.all(workers.map((one) => one.close()));
});

it('orders a large backlog by the nodes that are down, and counts each waiting row once', async () => {
  const last = await queue(sharedBacklog.objects);
  const second = await queue(100, { placement: [0, 1, 2, 3, 5] });
  const first = await queue(100, { placement: [0, 1, 2, 5, 6] });
  await queue(50, { placement: [5, 1, 2, 3, 4] });
  for (const id of [5, 6]) nodes[id]!.current = 'down';
  const leader = worker('a');
  await passWith(leader, [worker('b')]);
  expectOrder(first, second, last);
  expect(leader.progress.waiting).toBe(50);
});

it('takes over the partition of a worker that was killed', async () => {
  const ids = await queue(sharedBacklog.objects);
  const killed = new RepairQueue({
    ...{ state, logger: quietLogger, randomBytes, holder: 'killed' },
    // Its timers never fire, so it renews nothing.
    clock: new ManualClock(),
    repairer: {
      spareShards: () => 2,
      repairMany: ([request]) => new Promise(() => held.push(partitionOf(request!.contentId))),
    },
  });
  const held: number[] = [];
  let helping: Promise<boolean> | undefined;
  await passWith(
    worker('a', async () => {
      helping ??= killed.help(run);
    }),
  );
  expect([held.length, await hasRepairs(state)]).toEqual([1, false]);
  expectOrder(ids);
});

it('reads a long queue that only waits once, and writes nothing', async () => {
  await queue(3000);
  nodes[0]!.current = 'down';
  const [scan, batch] = [vi.spyOn(state, 'scan'), vi.spyOn(state, 'batch')];
  const leader = worker('a');
  await passWith(leader);
  expect([scan.mock.calls.length, batch.mock.calls.length, leader.progress.waiting]).toEqual([3, 0, 3000]);
});

it('keeps a row that has changed during its batch, and removes the others', async () => {
  await queue(4);
  const leader = worker('a', () => {
    written = 0;
    return queue(1, { missing: [1] });
  });
  await passWith(leader);
  expect((await sampleRepairs(state)).map(({ missing }) => missing)).toEqual([[1]]);
});

it('begins again after a minute of repairs, so that more urgent rows go first', async () => {
  await queue(100);
  expect(await worker('a', () => clock.advance(40_000)).pass(run)).toBe(false);
  expect(begun).toHaveLength(8);
});

it('estimates a long queue whose front is repaired and whose end is not found yet', async () => {
  await queue(16_000);
  const prefix = `state:${hex(Buffer.from('repair/'))}02`;
  for (const key of state.rows.keys()) {
    const first = parseInt(key.slice(prefix.length, prefix.length + 2), 16);
    if (first < 96 || first >= 192) state.rows.delete(key);
  }
  const estimate = (await sampleRepairs(state)).reduce((sum, { weight }) => sum + weight, 0);
  expect(estimate / state.rows.size).toBeCloseTo(1, 1);
});

describe('on hard disks', () => {
  /** Lets a node list these contents as its log, 100 in a page. Returns the offsets of the pages that were asked for. */
  function listLog(node: number, ids: readonly string[]): number[] {
    const asked: number[] = [];
    vi.spyOn(nodes[node]!.background, 'scanLog').mockImplementation(async ({ from, limit }) => {
      if (limit > 0) asked.push(from.offset);
      const end = from.offset + Math.min(limit, 100);
      return {
        shards: ids.slice(from.offset, end).map((id) => ({ contentId: Buffer.from(id, 'hex'), index: node })),
        next: end < ids.length ? { segment: 1, offset: end } : undefined,
        shardsLeft: ids.length - from.offset,
      };
    });
    return asked;
  }

  const unqueued = (count: number): string[] => Array.from({ length: count }, () => hex(randomBytes(32)));
  const order = (): string[] => begun.map(({ id }) => id);

  it.each([
    ['a large backlog', 1500, 10],
    ['a backlog that one process could do', 300, 10],
    ['a few large objects', 20, sharedBacklog.bytes / 8],
  ])('repairs %s in the order of a surviving log', async (_, count, sizeBytes) => {
    const ids = await queue(count, { sizeBytes });
    // The first node is the one that lacks the shards.
    listLog(0, ids.toReversed());
    listLog(1, [...unqueued(150), ids[0]!, ...ids]);
    expect(await passWith(worker('a'))).toBe(true);
    expect([order(), state.rows.size]).toEqual([ids, 0]);
  });

  it.each([
    [32 * 1024 ** 2, 2],
    [1024 ** 2, 1],
  ])(
    'runs batches of objects with %i bytes %i at a time, and waits for them when it stops',
    async (sizeBytes, most) => {
      listLog(1, await queue(300, { sizeBytes }));
      const counts: number[] = [];
      let running = 0;
      const leader = worker('a', async () => {
        counts.push((running += 1));
        await new Promise(setImmediate);
        running -= 1;
      });
      expect(await leader.pass({ ...run, keep: async () => counts.length < 5 })).toBe(false);
      expect([Math.max(...counts), running]).toEqual([most, 0]);
    },
  );

  it('shares the pages, and repairs the least protected content first', async () => {
    const later = await queue(1500);
    const first = await queue(500, { missing: [0, 1] });
    listLog(2, [...later, ...first]);
    await passWith(worker('a'), [worker('b')]);
    expect(new Set(order().slice(0, order().indexOf(later[0]!)))).toEqual(new Set(first));
    for (const holder of 'ab') {
      const places = begun.flatMap(({ id, by }) =>
        by === holder && later.includes(id) ? later.indexOf(id) : [],
      );
      expect(places.slice(0, 300)).toHaveLength(300);
      expect(places.slice(0, 300)).toEqual(places.slice(0, 300).toSorted((a, b) => a - b));
    }
    expect(state.rows.size).toBe(0);
  });

  it('takes another log for what the first lacks, and the order of the queue for what none has', async () => {
    const first = await queue(1000);
    const second = await queue(400, { placement: [0, 2, 3, 5, 6] });
    const unlisted = await queue(3, { placement: [0, 2, 3, 4, 6] });
    listLog(1, first);
    listLog(5, second);
    await passWith(worker('a'));
    expect(order()).toEqual([...first, ...second, ...order().slice(-3)]);
    expectOrder(first, second, unlisted);
  });

  it('walks again for rows that were queued behind the walk', async () => {
    const late = await queue(200);
    state.rows.clear();
    const early = await queue(1000);
    listLog(1, [...late, ...early]);
    let isQueued = false;
    const leader = worker('a', async () => {
      if (isQueued) return;
      [isQueued, written] = [true, 0];
      await queue(200);
    });
    await passWith(leader);
    expect(order()).toEqual([...early, ...late]);
  });

  it('goes on in the middle of a page with the next pass, and with the next page under another leader', async () => {
    const ids = await queue(1500);
    const asked = listLog(1, ids);
    const slow = worker('a', () => clock.advance(40_000));
    expect([await slow.pass(run), await slow.pass(run)]).toEqual([false, false]);
    expect([order(), asked]).toEqual([ids.slice(0, 16), [0]]);
    await passWith(worker('b'));
    expect(order()).toEqual([...ids.slice(0, 16), ...ids.slice(100), ...ids.slice(16, 100)]);
  });

  it('begins again if the stored position is damaged', async () => {
    const ids = await queue(300);
    listLog(1, ids);
    await state.set('state', walkRow.key, Buffer.from('damaged'));
    await passWith(worker('a'));
    expect(order()).toEqual(ids);
  });

  it('stops for a pause before the next batch, and then goes on in the same order', async () => {
    const ids = await queue(1500);
    const asked = listLog(1, ids);
    const leader = worker('a');
    expect(await leader.pass({ ...run, keep: async () => asked.length === 0 })).toBe(false);
    expect(await leader.pass({ ...run, keep: async () => begun.length === 0 })).toBe(false);
    expect([begun.length, asked]).toEqual([4, [0]]);
    await passWith(leader);
    expect(order()).toEqual(ids);
  });

  it("doesn't search a long log for a few repairs", async () => {
    const ids = await queue(200);
    const asked = listLog(1, [...unqueued(20_000), ...ids]);
    await passWith(worker('a'));
    expect([begun.length, asked]).toEqual([200, []]);
  });

  it('ends the pass although all repairs fail', async () => {
    const asked = listLog(1, await queue(1000));
    const leader = new RepairQueue({
      ...{ state, clock, logger: quietLogger, randomBytes, holder: 'a', nodes: () => nodes },
      repairer: {
        spareShards: () => 2,
        repairMany: async (requests) => requests.map(() => ({ status: 'rejected', reason: new Error('no') })),
      },
    });
    expect([await passWith(leader), asked.length, leader.progress.waiting]).toEqual([true, 10, 1000]);
  });

  it('repairs everything although the node fails to list its log', async () => {
    const ids = await queue(1500);
    listLog(1, ids);
    const scanLog = vi.spyOn(nodes[1]!.background, 'scanLog');
    await passWith(worker('a', async () => scanLog.mockRejectedValue(new Error('the disk is gone'))));
    expectOrder(ids.slice(0, 100), ids.slice(100));
    expect(state.rows.size).toBe(0);
  });
});
