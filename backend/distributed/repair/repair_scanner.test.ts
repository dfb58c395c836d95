import { beforeEach, expect, it } from 'vitest';
import { systemClock } from '../../../base/time/clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { EngineContentIndex } from '../content_index.ts';
import { encodeLocator } from '../locator.ts';
import { defaultTiming } from '../ports.ts';
import { repairs } from '../testing/cluster.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { RepairScanner } from './repair_scanner.ts';
import { cursorRow, nodesWithLosses, notBegun, pendingComparisons, scanWanted } from './scan_cursor.ts';

const contentId = new Uint8Array(32).fill(7);
const request = { why: 'its disk was empty', isMissed: false };
const run = { signal: new AbortController().signal, keep: () => Promise.resolve(true) };

let state: MemoryState;
let contents: EngineContentIndex;

/** Stores the metadata of one object whose only shard is missing on node 1. */
beforeEach(async () => {
  state = new MemoryState();
  contents = new EngineContentIndex(state);
  const layout = { contentId, sizeBytes: 10, data: 1, parity: 0, blockSizeBytes: 10, layout: 0 };
  const locator = encodeLocator({ ...layout, placement: [1] });
  await state.set('objects', contentId, encodeContent({ sizeBytes: 10, locator }));
});

function scanner(): RepairScanner {
  const nodes = [1, 2, 3].map((id) => new MemoryNode(id));
  return new RepairScanner({
    ...{ state, contents, clock: systemClock, timing: defaultTiming, logger: quietLogger },
    nodes: () => nodes,
  });
}

async function ask(node: number, nonce = 0): Promise<void> {
  const wanted = scanWanted({ node, why: request.why, nonce: Uint8Array.of(nonce) });
  await state.batch({ conditions: [], operations: [wanted] });
}

async function askingNodes(): Promise<readonly number[]> {
  return (await cursorRow.read(state))!.requests.map(({ node }) => node);
}

it('compares everything once more when a node asks in the middle of a scan', async () => {
  const at = new Uint8Array(32).fill(200);
  await cursorRow.write(state, { ...notBegun, at });
  await ask(1);
  expect(await scanner().scanIfDue(run)).toBe(false);
  expect(await repairs(state)).toEqual([[0]]);
  expect(await pendingComparisons(state)).toEqual([]);
});

it('keeps one request of each member that has asked', async () => {
  const requests = [1, 2, 99].map((node) => ({ node, ...request }));
  await cursorRow.write(state, { ...notBegun, at: contentId, requests });
  await ask(2);
  await ask(3);
  await scanner().scanIfDue({ ...run, turnMs: 0 });
  expect(await askingNodes()).toEqual([1, 2, 3]);
});

it('remembers a loss until the scan has ended, whatever is requested later', async () => {
  const loss = scanWanted({ node: 1, why: request.why, isLoss: true, nonce: Uint8Array.of(1) });
  await state.batch({ conditions: [], operations: [loss] });
  for (const node of [1, 2, 1]) {
    await ask(node);
    expect(await nodesWithLosses(state)).toEqual([1]);
    await scanner().scanIfDue({ ...run, turnMs: 0 });
  }
  await scanner().scanIfDue(run);
  expect(await nodesWithLosses(state)).toEqual([]);
});

it('leaves a request that a node makes while it takes an older one', async () => {
  await ask(1);
  const batch = state.batch.bind(state);
  state.batch = async (taking) => {
    state.batch = batch;
    await ask(1, 1);
    return batch(taking);
  };
  await expect(scanner().scanIfDue(run)).rejects.toThrow();
  expect(await pendingComparisons(state)).not.toEqual([]);
  await scanner().scanIfDue(run);
  expect(await pendingComparisons(state)).toEqual([]);
});

it('loses no request that another process took meanwhile', async () => {
  const list = contents.list.bind(contents);
  contents.list = async (options) => {
    contents.list = list;
    await ask(2);
    await scanner().scanIfDue({ ...run, turnMs: 0 });
    return list(options);
  };
  const own = scanner();
  expect(await own.scanIfDue(run)).toBe(true);
  expect(await askingNodes()).toEqual([2]);
  expect(await own.scanIfDue(run)).toBe(false);
  expect(await askingNodes()).toEqual([]);
});

it('queues repairs although the disk of the database is nearly full', async () => {
  await ask(1);
  state.isNearlyFull = true;
  await scanner().scanIfDue(run);
  expect(await repairs(state)).toEqual([[0]]);
});

it('stops when another process has the lease', async () => {
  expect(await scanner().scanIfDue({ ...run, keep: () => Promise.resolve(false) })).toBe(false);
  expect(await scanner().scanIfDue({ ...run, signal: AbortSignal.abort() })).toBe(false);
  expect(await repairs(state)).toEqual([]);
});
