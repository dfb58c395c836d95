import { steadyClock } from '../../../base/testing/steady_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { hash, randomBytes } from 'node:crypto';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { sleep, systemClock } from '../../../base/time/clock.ts';
import { deletedKey } from '../../engine/rows/row_keys.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { encodeDeleted } from '../../engine/rows/deleted_row.ts';
import { EngineContentIndex } from '../content_index.ts';
import { epochPrefix } from '../epochs.ts';
import { decodeLocator, encodeLocator } from '../locator.ts';
import {
  activateMember,
  emptyMember,
  encodeMembers,
  membersKey,
  seedMembers,
  type Member,
  type MemberSet,
} from '../members/members.ts';
import { Pace } from '../../../base/async/pace.ts';
import { defaultTiming } from '../ports.ts';
import { setRebalanceStopped } from '../repair/operator_rows.ts';
import { rebalanceLeft, rebalanceRow } from './rebalance_row.ts';
import { Rebalancer, type RebalancerOptions } from './rebalancer.ts';
import { retiredPrefix, retireOperation } from '../transfer/retired_rows.ts';
import { RetiredSweep } from '../audit/retired_sweep.ts';
import type { ShardMover } from '../transfer/shard_mover.ts';
import { oneByOne } from '../testing/one_by_one.ts';
import { chunks, get, openCluster, quickTiming, shardCount, type TestCluster } from '../testing/cluster.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { MemoryNode } from '../testing/memory_node.ts';

const { signal } = new AbortController();
const keep = (): Promise<boolean> => Promise.resolve(true);
const pace = new Pace({ perSecond: 1e10, clock: systemClock });

let cluster: TestCluster;
let contents: EngineContentIndex;
let mover: ShardMover;
let members: MemberSet;
let emptied: Member[][];
const clock = new ManualClock();

beforeEach(async () => {
  emptied = [];
  cluster = await openCluster(
    { data: 3, parity: 2 },
    { count: 5, membersVersion: () => members.version, epochs: { lingerMs: 0, leaseMs: 60 } },
  );
  change(seedMembers([0, 1, 2, 3, 4].map((id) => ({ id, host: `host-${id}`, port: 1 }))));
  contents = new EngineContentIndex(cluster.state);
  ({ mover } = cluster.store.repairTools({ contents, pace }));
});

afterEach(async () => {
  await cluster.store.close();
});

async function commit(bytes: Uint8Array, contentId = randomBytes(32)): Promise<Uint8Array> {
  const written = await cluster.store.write(contentId, chunks(bytes), { sizeBytes: bytes.byteLength });
  const row = encodeContent({ sizeBytes: bytes.byteLength, locator: written.locator });
  await cluster.state.batch({
    conditions: written.conditions,
    operations: [{ type: 'put', table: 'objects', key: contentId, value: row }, ...written.operations],
  });
  return contentId;
}

async function placementOf(contentId: Uint8Array): Promise<readonly (number | null)[]> {
  return decodeLocator((await contents.find(contentId))!).placement;
}

function rebalancer(options: Partial<RebalancerOptions> = {}): Rebalancer {
  return new Rebalancer({
    mover,
    contents,
    state: cluster.state,
    nodes: () => cluster.nodes,
    members: () => members,
    onEmptied: (list) => {
      emptied.push([...list]);
      return Promise.resolve();
    },
    clock,
    logger: quietLogger,
    pace,
    downMs: 60_000,
    holder: 'test',
    randomBytes,
    ...options,
  });
}

/** Changes the members in the metadata and in this process. */
function change(set: MemberSet): void {
  members = set;
  void cluster.state.set('state', membersKey, encodeMembers(set));
}

function follow(set: MemberSet): void {
  change(set);
  for (const node of cluster.nodes) {
    node.emptying = set.members.find((member) => member.id === node.id)?.state !== 'active';
  }
}

function join(id: number): MemoryNode {
  const node = new MemoryNode(id);
  cluster.nodes.push(node);
  const member: Member = {
    id,
    host: node.host,
    port: 1,
    weight: 1,
    state: 'active',
    sinceVersion: members.version + 1,
  };
  change({ version: members.version + 1, members: [...members.members, member] });
  return node;
}

/** Runs the rebalancer until it is done. Epochs of finished uploads are released in the meantime. */
async function settle(worker: Rebalancer): Promise<void> {
  const turn = (): Promise<string> => worker.turn({ signal, keep, turnMs: 10_000 });
  await expect.poll(turn, { interval: 20 }).toBe('settled');
}

async function sweep(delayMs = 0): Promise<void> {
  await new RetiredSweep({
    contents,
    state: cluster.state,
    nodes: () => cluster.nodes,
    clock: systemClock,
    timing: { ...defaultTiming, ...quickTiming },
    logger: quietLogger,
    lineage: { confirms: () => Promise.resolve(true) },
    delayMs,
  }).sweep({ signal, keep });
}

describe('a node that joins', () => {
  it('gets about a sixth of the shards, and nothing else moves', async () => {
    const bodies = new Map<string, Buffer>();
    const ids: Uint8Array[] = [];
    for (let i = 0; i < 120; i += 1) {
      const bytes = randomBytes(1 + i * 50);
      // The IDs decide how many shards move, so they are the same in every run.
      const id = await commit(bytes, hash('sha256', `object ${i}`, 'buffer'));
      ids.push(id);
      bodies.set(id.toString(), bytes);
    }
    const before = await Promise.all(ids.map(placementOf));
    const node = join(5);
    await settle(rebalancer());
    const after = await Promise.all(ids.map(placementOf));
    let moved = 0;
    after.forEach((placement, i) =>
      placement.forEach((id, index) => {
        if (id === before[i]?.[index]) return;
        expect(id).toBe(5);
        moved += 1;
      }),
    );
    expect(moved / 600).toBeGreaterThan(1 / 6 - 0.03);
    expect(moved / 600).toBeLessThan(1 / 6 + 0.03);
    expect(node.shards.size).toBe(moved);
    // The old shards stay for running reads and are deleted some time later.
    expect(shardCount(cluster)).toBe(600 + moved);
    await sweep(60_000);
    expect(shardCount(cluster)).toBe(600 + moved);
    await sweep(0);
    expect(shardCount(cluster)).toBe(600);
    for (const id of ids) {
      const locator = (await contents.find(id))!;
      expect((await get(cluster.store, locator)).equals(bodies.get(id.toString())!)).toBe(true);
    }
  });

  it('is filled across interruptions, each turn from where the last ended', async () => {
    for (let i = 0; i < 450; i += 1) await commit(randomBytes(10));
    join(5);
    const looked: number[] = [];
    const spy = oneByOne((contentId, options) => {
      looked.push(contentId[0] ?? 0);
      return mover.place(contentId, options);
    });
    // The process dies after each run.
    expect(await rebalancer({ mover: spy }).turn({ signal, keep, turnMs: 0 })).toBe('more');
    const row = (await rebalanceRow.read(cluster.state))!;
    expect(rebalanceLeft(row, clock.nowMs()).objects).toBeGreaterThan(0);
    await expect.poll(() => rebalancer({ mover: spy }).turn({ signal, keep, turnMs: 0 })).toBe('settled');
    // No content was moved twice: each was processed once, in order.
    expect(looked).toEqual([...looked].sort((a, b) => a - b));
  });
});

describe('a node that is drained', () => {
  it('shows what is left while the first objects move', async () => {
    join(5);
    await settle(rebalancer());
    for (let i = 0; i < 28; i += 1) await commit(randomBytes(5000));
    follow(emptyMember(members, { id: 2, remove: false, shards: 5 }));
    const left: number[] = [];
    const spy = oneByOne(async (contentId, options) => {
      const row = (await rebalanceRow.read(cluster.state))!;
      left.push(rebalanceLeft(row, clock.nowMs()).objects);
      return mover.place(contentId, options);
    });
    await settle(rebalancer({ mover: spy }));
    expect(left.length).toBeGreaterThan(0);
    expect(left[0]).toBe(left.length);
  });

  it('is empty in the end, and says so only then', async () => {
    join(5);
    await settle(rebalancer());
    const ids = await Promise.all(Array.from({ length: 60 }, () => commit(randomBytes(5000))));
    follow(emptyMember(members, { id: 2, remove: true, shards: 5 }));
    await settle(rebalancer());
    expect(emptied.map((list) => list.map((member) => member.id))).toEqual([[2]]);
    for (const id of ids) expect(await placementOf(id)).not.toContain(2);
    await sweep();
    expect(cluster.nodes[2]?.shards.size).toBe(0);
  });

  it('waits for an upload that began before, and takes its shards away as well', async () => {
    join(5);
    await settle(rebalancer());
    const body = Promise.withResolvers<undefined>();
    const slowId = randomBytes(32);
    const slow = cluster.store.write(
      slowId,
      (async function* () {
        yield randomBytes(3 * 262_144);
        await body.promise;
        yield randomBytes(10);
      })(),
    );
    await expect.poll(() => cluster.nodes.filter((node) => node.active > 0).length).toBe(5);
    follow(emptyMember(members, { id: 2, remove: false, shards: 5 }));
    const worker = rebalancer();
    for (let i = 0; i < 20; i += 1) {
      expect(await worker.turn({ signal, keep, turnMs: 1000 })).toBe('waiting');
      await sleep(10, { clock: steadyClock });
    }
    expect(emptied).toEqual([]);
    body.resolve(undefined);
    const written = await slow;
    const row = encodeContent({ sizeBytes: written.sizeBytes, locator: written.locator });
    await cluster.state.batch({
      conditions: written.conditions,
      operations: [{ type: 'put', table: 'objects', key: slowId, value: row }],
    });
    await settle(worker);
    expect(emptied.length).toBe(1);
    expect(await placementOf(slowId)).not.toContain(2);
  });

  it('gets nothing from a process that writes for the first time since, and has not seen that it is drained', async () => {
    join(5);
    await settle(rebalancer());
    // The other process has not seen the change: for it, node 2 still accepts shards.
    let seen = members;
    const late = await openCluster(
      { data: 3, parity: 2 },
      {
        state: cluster.state,
        nodes: () =>
          cluster.nodes.map((node) => ({
            id: node.id,
            host: node.host,
            storage: node.storage,
            state: () => 'up',
            emptying: seen.members.find((member) => member.id === node.id)?.state !== 'active',
          })),
        membersVersion: () => seen.version,
        refreshMembers: async () => {
          seen = members;
        },
      },
    );
    follow(emptyMember(members, { id: 2, remove: true, shards: 5 }));
    await settle(rebalancer());
    expect(emptied).toHaveLength(1);
    for (let i = 0; i < 20; i += 1) {
      const written = await late.store.write(randomBytes(32), chunks(randomBytes(100)));
      expect(decodeLocator(written.locator).placement).not.toContain(2);
    }
    await late.store.close();
  });

  it('is not empty while content finds no other place', async () => {
    await commit(randomBytes(100));
    follow({
      version: 2,
      members: members.members.map((member) =>
        member.id === 2 ? { ...member, state: 'draining', sinceVersion: 2 } : member,
      ),
    });
    const worker = rebalancer();
    expect(await worker.turn({ signal, keep, turnMs: 1000 })).toBe('waiting');
    expect(await worker.turn({ signal, keep, turnMs: 1000 })).toBe('waiting');
    expect(emptied).toEqual([]);
  });

  it('gets its shards back when the drain is taken back, also before the old ones are freed', async () => {
    join(5);
    await settle(rebalancer());
    const ids = await Promise.all(Array.from({ length: 30 }, () => commit(randomBytes(500))));
    const before = await Promise.all(ids.map(placementOf));
    follow(emptyMember(members, { id: 2, remove: false, shards: 5 }));
    await settle(rebalancer());
    follow(activateMember(members, 2));
    const worker = rebalancer();
    // No shard is placed where an old one waits for deletion, because it would be deleted instead.
    expect(await worker.turn({ signal, keep, turnMs: 10_000 })).toBe('waiting');
    await sweep();
    await settle(worker);
    await sweep();
    const after = await Promise.all(ids.map(placementOf));
    expect(after.map((list) => list.includes(2))).toEqual(before.map((list) => list.includes(2)));
    for (const id of ids) await get(cluster.store, (await contents.find(id))!);
    expect(shardCount(cluster)).toBe(150);
  });
});

describe('a node that is down', () => {
  it('has its shards built elsewhere, but only after a while', async () => {
    const bytes = randomBytes(70_000);
    const id = await commit(bytes);
    const node = join(5);
    follow(emptyMember(members, { id: 5, remove: false, shards: 5 }));
    await settle(rebalancer());
    follow(activateMember(members, 5));
    const lost = cluster.nodes[1]!;
    lost.current = 'down';
    const worker = rebalancer();
    const had = (await placementOf(id)).indexOf(1);
    follow({ ...members, members: members.members.filter((member) => member.id !== 5) });
    node.emptying = true;
    await settle(worker);
    expect((await placementOf(id))[had]).toBe(1);
    node.emptying = false;
    await clock.advance(61_000);
    await settle(worker);
    expect((await placementOf(id))[had]).toBe(5);
    for (const other of cluster.nodes.slice(2, 4)) other.shards.clear();
    expect((await get(cluster.store, (await contents.find(id))!)).equals(bytes)).toBe(true);
    // Its old shard is deleted once it is back.
    await sweep();
    expect(lost.shards.size).toBe(1);
    lost.current = 'up';
    await sweep();
    expect(lost.shards.size).toBe(0);
  });
});

describe('rebalancing that is stopped', () => {
  const run = { signal, keep, turnMs: 3_600_000 };
  const commitMany = (): Promise<Uint8Array[]> =>
    Promise.all(Array.from({ length: 40 }, () => commit(randomBytes(3000))));
  const holding = async (ids: readonly Uint8Array[], node: number): Promise<number> =>
    (await Promise.all(ids.map(placementOf))).filter((placement) => placement.includes(node)).length;

  it('ends inside a page, empties no node, and goes on later', async () => {
    const ids = await commitMany();
    join(5);
    follow(emptyMember(members, { id: 0, remove: true, shards: 5 }));
    let moves = 0;
    const worker = rebalancer({
      atOnce: 1,
      mover: oneByOne(async (...args) => {
        if (++moves === 3) await setRebalanceStopped(cluster.state, true);
        await clock.advance(2000);
        return mover.place(...args);
      }),
    });
    expect([await worker.turn(run), await worker.turn(run)]).toEqual(['more', 'waiting']);
    expect([await holding(ids, 0), emptied]).toEqual([37, []]);
    await setRebalanceStopped(cluster.state, false);
    await settle(worker);
    expect([await holding(ids, 0), emptied.length]).toEqual([0, 1]);
  });

  it('still rebuilds the shards of a node that is down for long, and moves nothing else', async () => {
    for (const id of [5, 6, 7]) join(id);
    const ids = await commitMany();
    const before = await Promise.all(ids.map(placementOf));
    await setRebalanceStopped(cluster.state, true);
    follow(emptyMember(members, { id: 0, remove: true, shards: 5 }));
    cluster.nodes[1]!.current = 'down';
    const worker = rebalancer({ downMs: 0 });
    await expect.poll(() => worker.turn(run).then(() => holding(ids, 1))).toBe(0);
    for (const [at, id] of ids.entries()) {
      if (before[at]?.includes(1) === false) expect(await placementOf(id)).toEqual(before[at]);
    }
    const row = async () => (await rebalanceRow.read(cluster.state))!;
    await expect
      .poll(() => worker.turn(run).then(row))
      .toMatchObject({ fenced: true, at: undefined, waiting: 0 });
    expect(emptied).toEqual([]);
    await setRebalanceStopped(cluster.state, false);
    await settle(worker);
    expect([await holding(ids, 0), emptied.length]).toEqual([0, 1]);
  });
});

describe('an old copy whose epoch is unknown', () => {
  const goalWithout = (id: number) => (): readonly MemoryNode[] =>
    cluster.nodes.filter((candidate) => candidate.id !== id);

  /** Moves the shard of node 0 to node 5 while node 0 is down, so that the epoch of its copy stays unknown. */
  async function moveWhileDown(): Promise<{ id: Uint8Array; bytes: Buffer; index: number }> {
    const bytes = randomBytes(900);
    const id = await commit(bytes);
    const index = (await placementOf(id)).indexOf(0);
    join(5);
    cluster.nodes[0]!.current = 'down';
    expect((await mover.place(id, { goal: goalWithout(0), signal })).state).toBe('placed');
    cluster.nodes[0]!.current = 'up';
    return { id, bytes, index };
  }

  it('is not mistaken for a shard that was stored there since', async () => {
    const { id, index } = await moveWhileDown();
    const node = cluster.nodes[0]!;
    const original = node.stat.bind(node);
    let isFirst = true;
    node.stat = async (shard) => {
      if (isFirst) {
        // Another process, which got the lease meanwhile, deletes the copy. Then the shard moves back.
        isFirst = false;
        await sweep();
        expect(node.shards.size).toBe(0);
        expect((await mover.place(id, { goal: goalWithout(5), signal })).state).toBe('placed');
      }
      return original(shard);
    };
    await sweep();
    expect((await placementOf(id))[index]).toBe(0);
    expect(node.shards.size).toBe(1);
  });

  it('is not replaced by a repair, because its deletion would delete the rebuilt shard', async () => {
    const { id, bytes, index } = await moveWhileDown();
    const { repairer } = cluster.store.repairTools({ contents, pace });
    // Node 5 is lost. Node 0 is the only spare, and its old copy waits for deletion.
    cluster.nodes.splice(5, 1);
    const puts = cluster.nodes[0]!.puts;
    expect(await repairer.repair(id, { suspected: [], signal })).toBe('waiting');
    expect(cluster.nodes[0]!.puts).toBe(puts);
    await sweep();
    expect(await repairer.repair(id, { suspected: [], signal })).toBe('whole');
    expect((await placementOf(id))[index]).toBe(0);
    expect((await get(cluster.store, (await contents.find(id))!)).equals(bytes)).toBe(true);
  });
});

describe('ShardMover', () => {
  it('never leaves content with fewer shards, whatever fails on the way', async () => {
    const bytes = randomBytes(900_000);
    const id = await commit(bytes);
    const node = join(5);
    const goal = (): readonly MemoryNode[] => cluster.nodes.filter((candidate) => candidate.id !== 0);
    const whole = async (): Promise<void> => {
      const { placement } = decodeLocator((await contents.find(id))!);
      for (const [index, holder] of placement.entries()) {
        const stat = await cluster.nodes
          .find((candidate) => candidate.id === holder)
          ?.stat({ contentId: id, index });
        expect(stat?.sizeBytes).toBe(300_000);
      }
    };
    node.onPut = { kind: 'fail', afterBytes: 100_000 };
    await expect(mover.place(id, { goal, signal })).rejects.toThrow('does not take');
    await whole();
    node.resume();
    node.onStored = 'stall';
    await expect(mover.place(id, { goal, signal })).rejects.toThrow('does not take');
    await whole();
    node.resume();
    for (const source of cluster.nodes.slice(0, 3)) source.onGet = { kind: 'fail', afterBytes: 100 };
    await expect(mover.place(id, { goal, signal })).rejects.toThrow();
    await whole();
    for (const source of cluster.nodes) source.resume();
    expect(await mover.place(id, { goal, signal })).toEqual({ state: 'placed', movedBytes: 300_000 });
    await whole();
    expect(await mover.place(id, { goal, signal })).toEqual({ state: 'placed', movedBytes: 0 });
    expect((await get(cluster.store, (await contents.find(id))!)).equals(bytes)).toBe(true);
  });

  it('rebuilds what its node has damaged, instead of copying it', async () => {
    const bytes = randomBytes(900_000);
    const id = await commit(bytes);
    const index = (await placementOf(id)).indexOf(0);
    cluster.nodes[0]!.damage({ contentId: id, index }, 0);
    join(5);
    const goal = (): readonly MemoryNode[] => cluster.nodes.filter((candidate) => candidate.id !== 0);
    expect((await mover.place(id, { goal, signal })).state).toBe('placed');
    expect((await get(cluster.store, (await contents.find(id))!)).equals(bytes)).toBe(true);
    expect(cluster.nodes[5]?.shards.size).toBe(1);
  });

  it('moves nothing to a member that takes no shards any more, though an older goal names it', async () => {
    const id = await commit(randomBytes(300));
    join(5).emptying = true;
    const goal = (): readonly MemoryNode[] => cluster.nodes.filter((candidate) => candidate.id !== 0);
    expect(await mover.place(id, { goal, signal })).toEqual({ state: 'waiting', movedBytes: 0 });
    expect(await placementOf(id)).toContain(0);
  });

  it('gives way to who moves or deletes the content meanwhile', async () => {
    const id = await commit(randomBytes(300));
    const node = join(5);
    const goal = (): readonly MemoryNode[] => cluster.nodes.filter((candidate) => candidate.id !== 0);
    const original = node.put.bind(node);
    node.put = async (...args) => {
      const stat = await original(...args);
      const from = (await contents.find(id))!;
      const layout = decodeLocator(from);
      const to = encodeLocator({ ...layout, layout: layout.layout + 1 });
      await contents.replace({ contentId: id, from, to, conditions: [] });
      return stat;
    };
    expect((await mover.place(id, { goal, signal })).state).toBe('waiting');
    expect(await placementOf(id)).toContain(0);
    // The copy stays, because the other process may have placed the same shard there.
    expect(node.shards.size).toBe(1);
    node.put = async (...args) => {
      const stat = await original(...args);
      await cluster.state.set('objects', deletedKey(id), encodeDeleted({ deletedMs: 1 }));
      await cluster.state.delete('objects', id);
      return stat;
    };
    expect((await mover.place(id, { goal, signal })).state).toBe('gone');
    expect(node.shards.size).toBe(0);
    const page = await cluster.state.scan({ table: 'state', prefix: retiredPrefix, limit: 10 });
    expect(page.items).toEqual([]);
  });
});

describe('the metadata does not name a new copy of a shard', () => {
  let id: Uint8Array;
  let node: MemoryNode;

  /** Calls `work` once the new node has stored a shard, before the metadata names it. */
  function afterCopy(work: () => Promise<void>): void {
    const original = node.put.bind(node);
    node.put = async (...args) => {
      const stat = await original(...args);
      await work();
      return stat;
    };
  }

  /** Ends all epochs, as an audit does with those of processes that seem dead. It then deletes their shards. */
  async function endEpochs(): Promise<void> {
    for await (const key of cluster.state.listKeys('state', epochPrefix))
      await cluster.state.delete('state', key);
  }

  /** Queues the shard of node 0 for deletion from the new node, as a move away from there does. */
  async function retire(): Promise<void> {
    const index = (await placementOf(id)).indexOf(0);
    const shard = { contentId: id, index, node: node.id };
    const operations = [retireOperation(shard, { retiredMs: 1, epoch: undefined })];
    await cluster.state.batch({ conditions: [], operations });
  }

  beforeEach(async () => {
    id = await commit(randomBytes(300));
    node = join(5);
  });

  it.each([
    ['whose epoch has ended', endEpochs],
    ['that waits for its deletion', retire],
  ])('%s, after a move', async (_, work) => {
    afterCopy(work);
    const goal = (): readonly MemoryNode[] => cluster.nodes.filter((candidate) => candidate.id !== 0);
    expect((await mover.place(id, { goal, signal })).state).toBe('waiting');
    expect(await placementOf(id)).toContain(0);
  });

  it.each([
    ['whose epoch has ended', endEpochs],
    ['that waits for its deletion', retire],
  ])('%s, after a repair', async (_, work) => {
    afterCopy(work);
    cluster.nodes.shift();
    const { repairer } = cluster.store.repairTools({ contents, pace });
    await repairer.repair(id, { suspected: [], signal });
    expect(node.puts).toBeGreaterThan(0);
    expect(await placementOf(id)).toContain(0);
  });

  it('of content that was deleted meanwhile', async () => {
    const from = (await contents.find(id))!;
    const original = cluster.state.get.bind(cluster.state);
    cluster.state.get = async (...args) => {
      cluster.state.get = original;
      const row = await original(...args);
      await cluster.state.delete('objects', id);
      return row;
    };
    expect(await contents.replace({ contentId: id, from, to: from, conditions: [] })).toBe(false);
    expect(await cluster.state.exists('objects', id)).toBe(false);
  });
});
