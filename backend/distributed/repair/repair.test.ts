import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { randomBytes } from 'node:crypto';

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import { systemClock } from '../../../base/time/clock.ts';
import { ContentDamagedError } from '../../data_store.ts';
import { deletedKey } from '../../engine/rows/row_keys.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { encodeDeleted } from '../../engine/rows/deleted_row.ts';
import { EngineContentIndex } from '../content_index.ts';
import { decodeLocator, encodeLocator } from '../locator.ts';
import { Pace } from '../../../base/async/pace.ts';
import { defaultTiming } from '../ports.ts';
import { RepairCleanup } from './repair_cleanup.ts';
import { repairOperation, repairPrefix, repairRows } from '../transfer/repair_rows.ts';
import { RepairScanner } from './repair_scanner.ts';
import { RepairWorker } from '../repair_worker.ts';
import type { RepairWorkerOptions } from '../repair_worker.ts';
import type { Repairer } from './repairer.ts';
import { cursorRow, notBegun, pendingComparisons, scanWanted } from './scan_cursor.ts';
import { get, holder, openCluster, put, quickTiming, repairs, shardCount } from '../testing/cluster.ts';
import type { TestCluster } from '../testing/cluster.ts';
import { MemoryNode } from '../testing/memory_node.ts';

const stripe = 3 * 256 * 1024;
const { signal } = new AbortController();

let cluster: TestCluster;
let contents: EngineContentIndex;
let repairer: Repairer;

beforeEach(async () => {
  cluster = await openCluster({ data: 3, parity: 2 });
  contents = new EngineContentIndex(cluster.state);
  ({ repairer } = cluster.store.repairTools({
    contents,
    pace: new Pace({ perSecond: 1e10, clock: systemClock }),
  }));
});

afterEach(async () => {
  await cluster.store.close();
});

/** Writes content and commits a row that references it, as the engine does. */
async function commit(bytes: Uint8Array): Promise<Uint8Array> {
  const written = await put(cluster.store, bytes);
  const { contentId } = decodeLocator(written.locator);
  const row = encodeContent({ sizeBytes: bytes.byteLength, locator: written.locator });
  await cluster.state.batch({
    conditions: written.conditions,
    operations: [{ type: 'put', table: 'objects', key: contentId, value: row }, ...written.operations],
  });
  return contentId;
}

function idOf(contentId: Uint8Array): string {
  return Buffer.from(contentId).toString('hex');
}

async function locatorOf(contentId: Uint8Array): Promise<Uint8Array> {
  return (await contents.find(contentId))!;
}

function work(options: Partial<RepairWorkerOptions> = {}): RepairWorker {
  return RepairWorker.open({
    repairer,
    state: cluster.state,
    clock: systemClock,
    logger: quietLogger,
    randomBytes,
    holder: 'worker',
    idleMs: 5,
    ...options,
  });
}

function scanner(options: { readonly everyMs?: number } = {}): RepairScanner {
  return new RepairScanner({
    contents,
    state: cluster.state,
    nodes: () => cluster.nodes,
    clock: systemClock,
    timing: { ...defaultTiming, ...quickTiming },
    logger: quietLogger,
    ...options,
  });
}

/** Requests a scan, as a node does that starts with an empty disk. */
async function reportLoss(node: number): Promise<void> {
  const request = scanWanted({ node, why: 'its disk is empty', isLoss: true, nonce: randomBytes(8) });
  await cluster.state.batch({ conditions: [], operations: [request] });
}

/** Returns a `repairMany` that does each repair with this function. */
function eachWith(repair: (contentId: Uint8Array) => Promise<'whole'>): Repairer['repairMany'] {
  return (requests) => Promise.allSettled(requests.map(({ contentId }) => repair(contentId)));
}

describe('Repairer', () => {
  it('tells the nodes how much of a large shard it will read next', async () => {
    const contentId = await commit(randomBytes(12 * stripe));
    const locator = await locatorOf(contentId);
    await holder(cluster, locator, 4).delete({ contentId, index: 4 });
    const reads = vi.spyOn(holder(cluster, locator, 0), 'get');
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    expect(reads.mock.calls.map(([, range]) => range!.followingBytes! / (stripe / 3))).toEqual([7, 2, 0]);
  });

  it('rebuilds any two shards, byte for byte, of any size', async () => {
    for (const size of [1, 100, stripe, stripe + 1, 12 * stripe + 77]) {
      const bytes = randomBytes(size);
      const contentId = await commit(bytes);
      const locator = await locatorOf(contentId);
      for (let a = 0; a < 5; a += 1) {
        for (let b = a + 1; b < 5; b += 1) {
          const [one, two] = [holder(cluster, locator, a), holder(cluster, locator, b)];
          const before = [one, two].map((node) => [...node.shards].at(-1)!);
          for (const [i, node] of [one, two].entries()) node.shards.delete(before[i]![0]);
          expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
          for (const [i, node] of [one, two].entries()) {
            const [key, shard] = before[i]!;
            expect(Buffer.concat(node.shards.get(key)!.blocks).equals(Buffer.concat(shard.blocks))).toBe(
              true,
            );
            expect(node.shards.get(key)!.stat.blockSizeBytes).toBe(shard.stat.blockSizeBytes);
          }
        }
      }
      expect((await get(cluster.store, locator)).equals(bytes)).toBe(true);
    }
  });

  it('replaces a damaged shard that its node takes for good', async () => {
    const bytes = randomBytes(3 * stripe);
    const contentId = await commit(bytes);
    const locator = await locatorOf(contentId);
    holder(cluster, locator, 1).damage({ contentId, index: 1 }, 2);
    expect(await repairer.repair(contentId, { suspected: [1, 4], signal })).toBe('whole');
    const puts = cluster.nodes.map((node) => node.puts);
    expect(puts.reduce((sum, count) => sum + count, 0)).toBe(6);
    for (const index of [0, 2]) holder(cluster, locator, index).shards.clear();
    expect((await get(cluster.store, locator)).equals(bytes)).toBe(true);
  });

  it('waits for a node that is away, and moves the shard of one that is a member no more', async () => {
    const bytes = randomBytes(2 * stripe + 5);
    const contentId = await commit(bytes);
    const before = decodeLocator(await locatorOf(contentId));
    const gone = holder(cluster, await locatorOf(contentId), 3);
    gone.current = 'down';
    expect(await repairer.repair(contentId, { suspected: [3], signal })).toBe('waiting');
    cluster.nodes.splice(cluster.nodes.indexOf(gone), 1);
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('waiting');
    cluster.nodes.push(new MemoryNode(17));
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    const after = decodeLocator(await locatorOf(contentId));
    expect(after).toEqual({
      ...before,
      layout: 1,
      placement: before.placement.map((id, index) => (index === 3 ? 17 : id)),
    });
    for (const index of [0, 1]) holder(cluster, await locatorOf(contentId), index).shards.clear();
    expect((await get(cluster.store, await locatorOf(contentId))).equals(bytes)).toBe(true);
  });

  it('finds content that was moved after the backup that the metadata was restored from', async () => {
    const bytes = randomBytes(2 * stripe + 5);
    const contentId = await commit(bytes);
    const before = await locatorOf(contentId);
    // Four of the five shards have moved, according to a newer placement that was lost.
    for (const [i, node] of cluster.nodes.slice(0, 4).entries()) {
      const newcomer = new MemoryNode(10 + i);
      for (const [key, shard] of node.shards) newcomer.shards.set(key, shard);
      node.shards.clear();
      cluster.nodes.push(newcomer);
    }
    await expect(get(cluster.store, before)).rejects.toThrow();
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    expect((await get(cluster.store, await locatorOf(contentId))).equals(bytes)).toBe(true);
    for (const node of cluster.nodes.slice(5)) node.shards.clear();
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    for (const node of cluster.nodes.slice(0, 2)) node.shards.clear();
    expect((await get(cluster.store, before)).equals(bytes)).toBe(true);
  });

  it('takes the members as they are once it may write, not as they were when it looked', async () => {
    const contentId = await commit(randomBytes(1000));
    const gone = holder(cluster, await locatorOf(contentId), 3);
    cluster.nodes.splice(cluster.nodes.indexOf(gone), 1);
    const [leaving, staying] = [new MemoryNode(17), new MemoryNode(18)];
    cluster.nodes.push(leaving);
    const { state } = cluster;
    const other = await openCluster({ data: 3, parity: 2 }, { state, nodes: () => cluster.nodes });
    const tools = other.store.repairTools({
      contents,
      pace: new Pace({ perSecond: 1e10, clock: systemClock }),
    });
    const batch = state.batch.bind(state);
    state.batch = async (...args) => {
      state.batch = batch;
      leaving.emptying = true;
      cluster.nodes.push(staying);
      return batch(...args);
    };
    expect(await tools.repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    expect(decodeLocator(await locatorOf(contentId)).placement[3]).toBe(18);
    await other.store.close();
  });

  it('leaves deleted content alone, also when it is deleted while it is rebuilt', async () => {
    const contentId = await commit(randomBytes(100));
    const locator = await locatorOf(contentId);
    holder(cluster, locator, 2).shards.clear();
    await cluster.state.set('objects', deletedKey(contentId), encodeDeleted({ deletedMs: 1 }));
    expect(await repairer.repair(contentId, { suspected: [2], signal })).toBe('gone');
    await cluster.state.delete('objects', deletedKey(contentId));
    const node = holder(cluster, locator, 2);
    const original = node.put.bind(node);
    node.put = async (...args) => {
      const stat = await original(...args);
      await cluster.state.delete('objects', contentId);
      return stat;
    };
    expect(await repairer.repair(contentId, { suspected: [2], signal })).toBe('gone');
    expect(node.shards.size).toBe(0);
    expect(await repairer.repair(contentId, { suspected: [2], signal })).toBe('gone');
  });

  it('survives a source that fails in the middle, and says when too few are left', async () => {
    const bytes = randomBytes(30 * stripe);
    const contentId = await commit(bytes);
    const locator = await locatorOf(contentId);
    holder(cluster, locator, 0).shards.clear();
    holder(cluster, locator, 1).onGet = { kind: 'fail', afterBytes: 2 * 262_144 };
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    for (const node of cluster.nodes) node.resume();
    expect((await get(cluster.store, locator)).equals(bytes)).toBe(true);
    for (const index of [0, 1, 4]) holder(cluster, locator, index).shards.clear();
    await expect(repairer.repair(contentId, { suspected: [], signal })).rejects.toThrow(ContentDamagedError);
  });

  it('stores nothing when its target fails, and is done by the next try', async () => {
    const contentId = await commit(randomBytes(5 * stripe));
    const locator = await locatorOf(contentId);
    const node = holder(cluster, locator, 4);
    node.shards.clear();
    for (const kind of ['fail', 'stall'] as const) {
      node.onPut = { kind, afterBytes: 300_000 };
      await expect(repairer.repair(contentId, { suspected: [], signal })).rejects.toThrow('does not take');
      node.resume();
      await expect.poll(() => cluster.nodes.map((each) => each.active)).toEqual([0, 0, 0, 0, 0]);
      expect(node.shards.size).toBe(0);
    }
    expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    expect(shardCount(cluster)).toBe(5);
  });
});

describe('RepairCleanup', () => {
  /** Marks content as deleted. Its row stays until the garbage collection. */
  const markDeleted = (contentId: Uint8Array): Promise<void> =>
    cluster.state.set('objects', deletedKey(contentId), encodeDeleted({ deletedMs: Date.now() }));

  it('takes deleted content out of the queue while its node is down, and leaves the rest', async () => {
    cluster.nodes[2]!.current = 'down';
    const [kept, deleted, collected] = await Promise.all([1, 2, 3].map((n) => commit(randomBytes(n * 1000))));
    // The repair worker leaves the rows in the queue, because the shards wait for their node.
    const worker = work();
    await markDeleted(deleted!);
    await cluster.state.delete('objects', collected!);
    const cleanup = RepairCleanup.open({
      contents,
      state: cluster.state,
      clock: systemClock,
      logger: quietLogger,
      randomBytes,
      holder: 'cleanup',
      pauseMs: 5,
    });
    const queued = async (): Promise<string[]> => {
      const { items } = await cluster.state.scan({ table: 'state', prefix: repairPrefix, limit: 10 });
      return items.map(({ value }) => idOf(decodeLocator(repairRows.decode(value).locator).contentId));
    };
    await expect.poll(queued).toEqual([idOf(kept!)]);
    // A later run finds content that is deleted after this one.
    await markDeleted(kept!);
    await expect.poll(queued).toEqual([]);
    await cleanup.close();
    await worker.close();
    expect(await cluster.state.exists('state', Buffer.from('repair-cleanup-lease'))).toBe(false);
  });

  it('has nothing to do with deleted content that a comparison finds, as that is not queued', async () => {
    const [kept, deleted] = [await commit(randomBytes(1000)), await commit(randomBytes(1000))];
    await markDeleted(deleted);
    cluster.nodes[2]!.shards.clear();
    await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
    const { items } = await cluster.state.scan({ table: 'state', prefix: repairPrefix, limit: 10 });
    expect(items.map(({ key }) => idOf(key.subarray(-32)))).toEqual([idOf(kept)]);
  });
});

describe('RepairWorker', () => {
  it('works off what writes and reads have queued', async () => {
    cluster.nodes[2]!.current = 'down';
    const written = await Promise.all([1, 2, 3].map((n) => commit(randomBytes(n * 1000))));
    cluster.nodes[2]!.current = 'up';
    const other = await commit(randomBytes(5 * stripe));
    const locator = await locatorOf(other);
    for (const index of [0, 1]) await holder(cluster, locator, index).delete({ contentId: other, index });
    await get(cluster.store, locator);
    await expect.poll(async () => (await repairs(cluster.state)).length).toBe(4);
    const worker = work();
    await expect.poll(() => repairs(cluster.state)).toEqual([]);
    expect(worker.progress.failed).toBe(0);
    await worker.close();
    for (const contentId of [...written, other]) {
      expect(await repairer.repair(contentId, { suspected: [], signal })).toBe('whole');
    }
    expect(await cluster.state.exists('state', Buffer.from('repair-lease'))).toBe(false);
  });

  it('takes the most endangered content first', async () => {
    const order: string[] = [];
    const ids: Uint8Array[] = [];
    for (const lost of [[0], [0, 1], []]) {
      const contentId = await commit(randomBytes(100));
      ids.push(contentId);
      const locator = await locatorOf(contentId);
      for (const index of lost) {
        const node = holder(cluster, locator, index);
        await node.delete({ contentId, index });
      }
      await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
      await cluster.state.delete('state', Buffer.from('repair-scan'));
    }
    expect((await repairs(cluster.state)).map((missing) => missing.length)).toEqual([2, 1]);
    const spy: RepairWorkerOptions['repairer'] = {
      spareShards: () => 1,
      repairMany: eachWith((contentId) => {
        order.push(Buffer.from(contentId).toString('hex'));
        return Promise.resolve('whole');
      }),
    };
    const worker = work({ repairer: spy, atOnce: 1 });
    await expect.poll(() => order.length).toBe(2);
    await worker.close();
    expect(order).toEqual([ids[1], ids[0]].map((id) => Buffer.from(id!).toString('hex')));
  });

  /**
   * Opens another cluster, stores 60 objects and removes one shard of each. The missing shard can be rebuilt, because its
   * own node is up.
   * @returns the objects that also have a shard on node 7
   */
  async function queueOneMissingShardEach(of: {
    readonly parity: number;
    readonly nodes: number;
  }): Promise<Set<string>> {
    await cluster.store.close();
    cluster = await openCluster({ data: 3, parity: of.parity }, { count: of.nodes });
    contents = new EngineContentIndex(cluster.state);
    const pace = new Pace({ perSecond: 1e10, clock: systemClock });
    ({ repairer } = cluster.store.repairTools({ contents, pace }));
    const urgent = new Set<string>();
    for (let i = 0; i < 60; i++) {
      const contentId = await commit(randomBytes(100));
      const locator = await locatorOf(contentId);
      const { placement } = decodeLocator(locator);
      const index = placement[0] === 7 ? 1 : 0;
      await holder(cluster, locator, index).delete({ contentId, index });
      if (placement.includes(7)) urgent.add(Buffer.from(contentId).toString('hex'));
    }
    await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
    return urgent;
  }

  it('takes content first that a lost node has made urgent', async () => {
    const urgent = await queueOneMissingShardEach({ parity: 2, nodes: 8 });
    // With this node, some content loses a second shard, and can't lose another one.
    cluster.nodes[7]!.current = 'down';
    const order: string[] = [];
    const worker = work({
      repairer: {
        spareShards: (row) => repairer.spareShards(row),
        repairMany: eachWith((contentId) => {
          order.push(Buffer.from(contentId).toString('hex'));
          return Promise.resolve('whole');
        }),
      },
      nodes: () => cluster.nodes,
      atOnce: 1,
    });
    await expect.poll(() => order.length).toBe(60);
    await worker.close();
    expect(urgent.size).toBeGreaterThan(5);
    expect(new Set(order.slice(0, urgent.size))).toEqual(urgent);
  });

  it('begins with what a lost node has made urgent, although other repairs are running', async () => {
    const urgent = await queueOneMissingShardEach({ parity: 3, nodes: 9 });
    const order: string[] = [];
    const long = Promise.withResolvers<'whole'>();
    const worker = work({
      repairer: {
        spareShards: (row) => repairer.spareShards(row),
        repairMany: eachWith((contentId) => {
          order.push(Buffer.from(contentId).toString('hex'));
          return order.length === 1 ? long.promise : Promise.resolve('whole');
        }),
      },
      nodes: () => cluster.nodes,
      atOnce: 1,
    });
    await expect.poll(() => order.length).toBe(1);
    // Content on this node can now lose one more shard, and the other content two.
    cluster.nodes[7]!.current = 'down';
    await expect.poll(() => order.length).toBe(60);
    long.resolve('whole');
    await worker.close();
    const [first, ...others] = order;
    urgent.delete(first!);
    expect(urgent.size).toBeGreaterThan(5);
    expect(new Set(others.slice(0, urgent.size))).toEqual(urgent);
  });

  it('reads a long queue rarely while all of it waits for a node', async () => {
    cluster.nodes[2]!.current = 'down';
    const content = decodeLocator(await locatorOf(await commit(randomBytes(100))));
    const missing = [content.placement.indexOf(2)];
    const operations = Array.from({ length: 2000 }, () => {
      const other = { ...content, contentId: randomBytes(32) };
      return repairOperation(other, { locator: encodeLocator(other), missing });
    });
    await cluster.state.batch({ conditions: [], operations });
    const pauses: number[] = [];
    const clock = {
      ...systemClock,
      after: (ms: number, callback: () => void) => {
        pauses.push(ms);
        return systemClock.after(ms, callback);
      },
    };
    const worker = work({ clock, nodes: () => cluster.nodes });
    await expect.poll(() => Math.max(...pauses)).toBeGreaterThanOrEqual(2000);
    await worker.close();
  });

  it('repairs what a scan has found while the scan goes on, and as soon as a node is back', async () => {
    const ids = [];
    for (let i = 0; i < 3; i++) ids.push(await commit(randomBytes(100)));
    const node = cluster.nodes[2]!;
    node.current = 'down';
    node.shards.clear();
    const wait = Promise.withResolvers<undefined>();
    const slow = scanner();
    const scan = slow.scanIfDue.bind(slow);
    slow.scanIfDue = async (run) => {
      const more = await scan(run);
      // The scan takes much longer than this, because there are many other objects.
      if (node.current === 'up') await wait.promise;
      return more;
    };
    const worker = work({ scanner: slow, nodes: () => cluster.nodes, idleMs: 60_000 });
    await expect.poll(() => cluster.state.exists('state', Buffer.from('repair-scan'))).toBe(true);
    await reportLoss(node.id);
    node.current = 'up';
    await expect.poll(() => node.shards.size).toBe(3);
    wait.resolve(undefined);
    await worker.close();
  });

  it('keeps the rows of content that it can not repair yet', async () => {
    const contentId = await commit(randomBytes(1000));
    const locator = await locatorOf(contentId);
    for (const index of [0, 1, 2]) await holder(cluster, locator, index).delete({ contentId, index });
    await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
    const worker = work();
    await expect.poll(() => worker.progress.failed).toBeGreaterThan(0);
    await worker.close();
    expect(await repairs(cluster.state)).toEqual([[0, 1, 2]]);
  });

  it('leaves the work to whoever has the lease', async () => {
    const first = work();
    await expect.poll(() => cluster.state.exists('state', Buffer.from('repair-lease'))).toBe(true);
    const second = work();
    cluster.nodes[2]!.current = 'down';
    await commit(randomBytes(1000));
    cluster.nodes[2]!.current = 'up';
    await expect.poll(() => repairs(cluster.state)).toEqual([]);
    expect(second.progress.repaired).toBe(0);
    await first.close();
    cluster.nodes[2]!.current = 'down';
    await commit(randomBytes(1000));
    cluster.nodes[2]!.current = 'up';
    await expect.poll(() => second.progress.repaired).toBe(1);
    await second.close();
  });
});

describe('RepairScanner', () => {
  it('finds what nobody noticed: a node that came back with an empty disk is filled again', async () => {
    const sizes = Array.from({ length: 40 }, (_, i) => 1 + i * 37);
    const ids = await Promise.all(sizes.map((size) => commit(randomBytes(size))));
    await commit(new Uint8Array(0));
    const before = shardCount(cluster);
    const scanning = scanner();
    const worker = work({ scanner: scanning });
    await expect.poll(() => cluster.state.exists('state', Buffer.from('repair-scan'))).toBe(true);
    const node = cluster.nodes[1]!;
    node.shards.clear();
    await reportLoss(node.id);
    await expect.poll(() => shardCount(cluster)).toBe(before);
    await expect.poll(() => repairs(cluster.state)).toEqual([]);
    await worker.close();
    for (const id of ids) expect(await repairer.repair(id, { suspected: [], signal })).toBe('whole');
  });

  it('asks a node only for the shards that a page of content can have', async () => {
    for (let i = 0; i < 3; i += 1) await commit(randomBytes(10));
    const limits = cluster.nodes.map((node) => {
      const scan = vi.spyOn(node, 'scan');
      return () => scan.mock.calls.map(([{ limit }]) => limit);
    });
    await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
    for (const limit of limits) expect(limit()).toEqual([expect.toSatisfy((most: number) => most < 50)]);
  });

  it('queues nothing for nodes that are away, and does not scan before it is time', async () => {
    await commit(randomBytes(10));
    const own = scanner({ everyMs: 60_000 });
    cluster.nodes[0]!.current = 'down';
    cluster.nodes[1]!.scan = () => Promise.reject(new Error('busy'));
    const keep = (): Promise<boolean> => Promise.resolve(true);
    await own.scanIfDue({ signal, keep });
    expect(await repairs(cluster.state)).toEqual([]);
    cluster.nodes[2]!.shards.clear();
    await own.scanIfDue({ signal, keep });
    expect(await repairs(cluster.state)).toEqual([]);
    // A node that only comes back is no reason.
    cluster.nodes[0]!.current = 'up';
    await own.scanIfDue({ signal, keep });
    expect(await repairs(cluster.state)).toEqual([]);
    await scanner({ everyMs: 0 }).scanIfDue({ signal, keep });
    expect((await repairs(cluster.state)).length).toBe(1);
  });

  it('scans although the last scan ended in the future, by a clock that was wrong', async () => {
    await commit(randomBytes(10));
    const finishedMs = Date.now() + 10 * 365 * 86_400_000;
    await cursorRow.write(cluster.state, { ...notBegun, finishedMs });
    cluster.nodes[2]!.shards.clear();
    await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
    expect((await repairs(cluster.state)).length).toBe(1);
  });

  it('compares all content when a node asks for it, and again when the node was silent meanwhile', async () => {
    await commit(randomBytes(10));
    const node = cluster.nodes[2]!;
    const run = { signal, keep: () => Promise.resolve(true) };
    await scanner().scanIfDue(run);
    node.shards.clear();
    const request = scanWanted({ node: node.id, why: 'it has less than it had', nonce: randomBytes(8) });
    await cluster.state.batch({ conditions: [], operations: [request] });
    node.current = 'suspect';
    const own = scanner();
    await own.scanIfDue(run);
    expect(await repairs(cluster.state)).toEqual([]);
    expect((await pendingComparisons(cluster.state))[0]).toBe('node 2: it has less than it had');
    node.current = 'up';
    await own.scanIfDue(run);
    expect((await repairs(cluster.state)).length).toBe(1);
    expect(await pendingComparisons(cluster.state)).toEqual([]);
  });

  it('goes on where its turn ended, and lets repairs go on between', async () => {
    for (let i = 0; i < 3; i += 1) await commit(randomBytes(10));
    const run = { signal, keep: () => Promise.resolve(true) };
    expect(await scanner().scanIfDue({ ...run, turnMs: 0 })).toBe(true);
    expect(await scanner().scanIfDue(run)).toBe(false);
    expect(await scanner().scanIfDue({ ...run, turnMs: 0 })).toBe(false);
  });

  it('queues what is on nodes that are members no more', async () => {
    const contentId = await commit(randomBytes(10));
    const { placement } = decodeLocator(await locatorOf(contentId));
    const lost = cluster.nodes.shift()!;
    await scanner().scanIfDue({ signal, keep: () => Promise.resolve(true) });
    expect(await repairs(cluster.state)).toEqual([[placement.indexOf(lost.id)]]);
  });
});

describe('EngineContentIndex', () => {
  it('lists content page by page, and nothing else of the table', async () => {
    const ids = await Promise.all(Array.from({ length: 25 }, () => commit(randomBytes(3))));
    await cluster.state.set('objects', Buffer.from('arn:aws:s3:::bucket/of-32-bytes!'), Buffer.from('x'));
    await cluster.state.set('objects', deletedKey(ids[0]!), encodeDeleted({ deletedMs: 1 }));
    const found: string[] = [];
    let startAfter: Uint8Array | undefined;
    do {
      const page = await contents.list({ startAfter, limit: 4 });
      found.push(...page.contents.map((content) => Buffer.from(content.contentId).toString('hex')));
      startAfter = page.next;
    } while (startAfter !== undefined);
    expect(found).toEqual(ids.map((id) => Buffer.from(id).toString('hex')).sort());
  });

  it('replaces only the locator that it was told of', async () => {
    const contentId = await commit(randomBytes(3));
    const from = await locatorOf(contentId);
    const to = Buffer.from('to');
    const conditions = [{ table: 'state', key: Buffer.from('no such row'), exists: true }] as const;
    expect(await contents.replace({ contentId, from, to, conditions })).toBe(false);
    expect(await contents.replace({ contentId, from: to, to: from, conditions: [] })).toBe(false);
    expect(await contents.replace({ contentId, from, to, conditions: [] })).toBe(true);
    expect(Buffer.from(await locatorOf(contentId))).toEqual(to);
    expect(await contents.replace({ contentId: randomBytes(32), from, to, conditions: [] })).toBe(false);
  });
});
