import { hash, randomBytes } from 'node:crypto';
import { beforeEach, expect, it, vi } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { deletedKey } from '../../engine/rows/row_keys.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { encodeDeleted } from '../../engine/rows/deleted_row.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { EngineContentIndex } from '../content_index.ts';
import { encodeLocator } from '../locator.ts';
import { defaultTiming } from '../ports.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { sampleRepairs } from './repair_sample.ts';
import { RepairScanner } from './repair_scanner.ts';
import { cursorRow, notBegun, pendingComparisons, scanWanted } from './scan_cursor.ts';
import { sampleUnqueued } from './unqueued_repairs.ts';

const run = { signal: new AbortController().signal, keep: () => Promise.resolve(true) };
const count = 2400;
const ids = Array.from({ length: count }, (_, i) => hash('sha256', String(i), 'buffer'));

let state: MemoryState;
let clock: ManualClock;
let nodes: MemoryNode[];

const ports = () => ({ state, clock, contents: new EngineContentIndex(state), nodes: () => nodes });
const cursor = async () => (await cursorRow.read(state))!;
const queued = async (): Promise<number> =>
  Math.round((await sampleRepairs(state)).reduce((sum, { weight }) => sum + weight, 0));

/** Stores objects that each have a shard on three of six nodes. The regular scan has just ended. */
beforeEach(async () => {
  state = new MemoryState();
  clock = new ManualClock();
  nodes = Array.from({ length: 6 }, (_, id) => new MemoryNode(id));
  for (const [i, contentId] of ids.entries()) {
    const placement = [0, 1, 2].map((index) => (i + index) % 6);
    const layout = { contentId, sizeBytes: 1, data: 1, parity: 2, blockSizeBytes: 1, layout: 0, placement };
    await state.set('objects', contentId, encodeContent({ sizeBytes: 1, locator: encodeLocator(layout) }));
    placement.forEach((node, index) => {
      const stat = { contentId, index, sizeBytes: 1, blockSizeBytes: 1, epoch: 1n };
      nodes[node]!.shards.set(`${contentId.toString('hex')}/00${index}`, {
        stat,
        blocks: [],
        damaged: new Set(),
      });
    });
  }
  await cursorRow.write(state, { ...notBegun, finishedMs: clock.nowMs() });
});

function scanner(options: { readonly everyMs?: number } = {}): RepairScanner {
  return new RepairScanner({
    ...ports(),
    timing: defaultTiming,
    logger: quietLogger,
    floorPerSecond: 1,
    ...options,
  });
}

async function lose(node: number, { isForLater = false } = {}): Promise<void> {
  nodes[node]!.shards.clear();
  const request = scanWanted({ node, why: 'empty', isLoss: !isForLater, isForLater, nonce: randomBytes(8) });
  await state.batch({ conditions: [], operations: [request] });
}

/** Returns a run that ends after this number of pages. */
function forPages(pages: number): typeof run {
  let left = pages;
  return { ...run, keep: () => Promise.resolve((left -= 1) >= 0) };
}

it('asks only the node with the loss, without a pause or a lookup, and leaves out deleted content', async () => {
  for (const id of ids.slice(0, 600))
    await state.set('objects', deletedKey(id), encodeDeleted({ deletedMs: 1 }));
  await lose(0);
  const scans = nodes.map((node) => vi.spyOn(node, 'scan'));
  const exists = vi.spyOn(state, 'exists');
  await scanner().scanIfDue(run);
  expect(scans.map(({ mock }) => mock.calls.length > 0)).toEqual([true, false, false, false, false, false]);
  expect(Math.max(...scans[0]!.mock.calls.map(([{ limit }]) => limit))).toBeLessThan(600);
  expect([await queued(), exists.mock.calls.length, await pendingComparisons(state)]).toEqual([900, 0, []]);
});

it('finds exactly the missing and wrong shards among many that no row refers to', async () => {
  const { shards } = nodes[0]!;
  const all = [...shards];
  await lose(0);
  for (const [i, [key, shard]] of all.entries()) {
    if (i >= 5) shards.set(key, { ...shard, stat: { ...shard.stat, sizeBytes: i < 8 ? 2 : 1 } });
    shards.set(`${key.slice(0, -1)}9`, { ...shard, stat: { ...shard.stat, index: 9 } });
  }
  await scanner().scanIfDue(run);
  expect(await queued()).toBe(8);
});

it('sets the regular scan aside, which then goes on where it was, also in another process', async () => {
  const regular = { ...notBegun, at: new Uint8Array(32).fill(200), finishedMs: 7, begunMs: 8 };
  await cursorRow.write(state, regular);
  await lose(0);
  await scanner().scanIfDue(forPages(1));
  await scanner().scanIfDue({ ...run, onlyUrgent: true });
  expect([await queued(), await cursor()]).toEqual([count / 2, regular]);
});

it('queues content as more urgent that also lacks a shard on a node which is still being filled', async () => {
  for (const node of [0, 1]) {
    await lose(node);
    await scanner().scanIfDue(run);
  }
  expect((await sampleRepairs(state)).filter(({ missing }) => missing.length === 2)).toHaveLength(count / 3);
});

it('still asks a node that is being filled when its rows are no longer at the front of the queue', async () => {
  const isFilled = (contentId: Uint8Array): boolean => contentId[0]! < 128;
  const shards = [...nodes[1]!.shards];
  await lose(1);
  for (const [key, shard] of shards) if (isFilled(shard.stat.contentId)) nodes[1]!.shards.set(key, shard);
  await scanner().scanIfDue(run);
  await lose(0);
  for (let page = 0; page < 3; page += 1) await scanner().scanIfDue(forPages(1));
  const onBoth = ids.filter((id, i) => !isFilled(id) && [0, 5].includes(i % 6));
  expect((await sampleRepairs(state)).filter(({ missing }) => missing.length === 2)).toHaveLength(
    onBoth.length,
  );
});

it('waits a moment for a silent node, and asks one that stays away when it is back', async () => {
  const own = scanner();
  await lose(0);
  await own.scanIfDue(forPages(1));
  const { at } = await cursor();
  nodes[0]!.current = 'down';
  await own.scanIfDue(run);
  expect(await cursor()).toMatchObject({ at, requests: [{ isMissed: false }] });
  await clock.advance(30_000);
  await own.scanIfDue(run);
  expect(await cursor()).toMatchObject({ at: undefined, requests: [{ isMissed: true }] });
  nodes[0]!.current = 'up';
  await own.scanIfDue(run);
  expect([await queued(), await pendingComparisons(state)]).toEqual([count / 2, []]);
});

it('ends the scan for one node although another keeps failing, and asks that one again later', async () => {
  const own = scanner();
  for (const node of [0, 3]) await lose(node);
  const scan = vi.spyOn(nodes[3]!, 'scan').mockRejectedValue(new Error('its index is being rebuilt'));
  await own.scanIfDue(run);
  expect((await cursor()).requests).toMatchObject([{ node: 3, isLoss: true }]);
  scan.mockRestore();
  await clock.advance(30_000);
  await own.scanIfDue(run);
  expect([await queued(), await pendingComparisons(state)]).toEqual([count, []]);
});

it('keeps a request for later out of sight until its node is up', async () => {
  nodes[0]!.current = 'down';
  await lose(0, { isForLater: true });
  await scanner().scanIfDue(run);
  expect([await queued(), await pendingComparisons(state)]).toEqual([0, []]);
  nodes[0]!.current = 'up';
  await scanner().scanIfDue(run);
  expect(await queued()).toBe(count / 2);
});

it('estimates what is not queued yet, before and during the scan', async () => {
  await lose(0);
  for (let page = 0; page < 4; page += 1) {
    const unqueued = (await sampleUnqueued(ports())).reduce((sum, { weight }) => sum + weight, 0);
    expect(Math.abs((await queued()) + unqueued - count / 2)).toBeLessThan(count / 20);
    await scanner().scanIfDue(forPages(1));
  }
  expect(await sampleUnqueued(ports())).toEqual([]);
});

it('ends the regular scan within its interval, and begins the next one an interval after its start', async () => {
  const everyMs = 1_800_000;
  await clock.advance(everyMs);
  const own = scanner({ everyMs });
  const scanning = own.scanIfDue(run);
  await clock.advance(0);
  await clock.advance(everyMs - 1);
  await scanning;
  const { finishedMs, begunMs = 0 } = await cursor();
  expect(finishedMs - begunMs).toBeGreaterThan(everyMs / 4);
  expect(await own.scanIfDue({ ...run, turnMs: 0 })).toBe(false);
  await clock.advance(1);
  expect(await own.scanIfDue({ ...run, turnMs: 0 })).toBe(true);
});
