import { beforeEach, describe, expect, it, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import type { Row } from '../../state/state_rows.ts';
import { hastyClock, stallArchive, whileArchiving } from '../../testing/fake_archiver.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { EngineContentIndex } from '../content_index.ts';
import { encodeLocator } from '../locator.ts';
import { defaultTiming } from '../ports.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { retiredPrefix, retireOperation } from '../transfer/retired_rows.ts';
import { RetiredSweep } from './retired_sweep.ts';

/*
 * Each test has one old copy that is due for deletion, and one reason to keep the copy or its row. Each fails if the
 * sweep doesn't check this reason.
 */

const contentId = new Uint8Array(32).fill(7);
const shard = { contentId, index: 0, node: 1 };
const stored = { contentId, index: 0 };
const delayMs = 60_000;
const epoch = 3n;

let state: MemoryState;
let node: MemoryNode;
let clock: ManualClock;
/** Node that has the shard according to the metadata. */
let holder: number;

beforeEach(async () => {
  state = new MemoryState();
  node = new MemoryNode(shard.node);
  clock = new ManualClock();
  holder = 2;
  await store(epoch);
  await retire({ retiredMs: clock.nowMs() - delayMs, epoch });
});

async function store(inEpoch: bigint): Promise<void> {
  const body = (async function* () {
    yield new Uint8Array(10);
  })();
  await node.put(stored, { blockSizeBytes: 10, epoch: inEpoch }, body);
}

async function retire(row: { readonly retiredMs: number; readonly epoch: bigint }): Promise<void> {
  await state.batch({ conditions: [], operations: [retireOperation(shard, row)] });
}

async function sweep(
  options: { readonly isConfirmed?: boolean; readonly keep?: boolean; readonly signal?: AbortSignal } = {},
): Promise<{ readonly copies: number; readonly rows: number }> {
  const { isConfirmed = true, keep = true, signal = new AbortController().signal } = options;
  const placement = [holder];
  const layout = { contentId, sizeBytes: 10, data: 1, parity: 0, blockSizeBytes: 10, layout: 0, placement };
  const contents = new EngineContentIndex(state);
  contents.locate = () => Promise.resolve(encodeLocator(layout));
  await new RetiredSweep({
    ...{ state, clock, contents, delayMs, timing: defaultTiming, logger: quietLogger },
    nodes: () => [node],
    lineage: { confirms: () => Promise.resolve(isConfirmed) },
  }).sweep({ signal, keep: () => Promise.resolve(keep) });
  const { items } = await state.scan({ table: 'state', prefix: retiredPrefix, limit: 10 });
  return { copies: node.shards.size, rows: items.length };
}

it('deletes an old copy and its row', async () => {
  expect(await sweep()).toEqual({ copies: 0, rows: 0 });
});

it('deletes an old copy that was retired "in the future", by a clock that was wrong', async () => {
  await retire({ retiredMs: clock.nowMs() + 1e12, epoch });
  expect(await sweep()).toEqual({ copies: 0, rows: 0 });
});

it('keeps an old copy until its delay is over, because reads may still use it', async () => {
  await retire({ retiredMs: clock.nowMs() - delayMs + 1, epoch });
  expect(await sweep()).toEqual({ copies: 1, rows: 1 });
});

it.each(['has the move', 'is stuck for an hour'])('keeps an old copy until the archive %s', async (end) => {
  state.timeMs = () => clock.nowMs();
  clock.after = hastyClock.after;
  await stallArchive(state);
  expect(await sweep()).toEqual({ copies: 1, rows: 1 });
  const left =
    end === 'has the move' ? whileArchiving(state, sweep) : clock.advance(3_600_000).then(() => sweep());
  expect(await left).toEqual({ copies: 0, rows: 0 });
});

it('deletes nothing while the metadata may be an older copy', async () => {
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  expect(await sweep()).toEqual({ copies: 1, rows: 1 });
});

it('deletes nothing from a node that served other metadata', async () => {
  expect(await sweep({ isConfirmed: false })).toEqual({ copies: 1, rows: 1 });
});

it('deletes nothing once another process has the lease, or this one stops', async () => {
  expect(await sweep({ keep: false })).toEqual({ copies: 1, rows: 1 });
  expect(await sweep({ signal: AbortSignal.abort() })).toEqual({ copies: 1, rows: 1 });
});

it('keeps a shard that the metadata places on the node', async () => {
  holder = shard.node;
  expect(await sweep()).toEqual({ copies: 1, rows: 0 });
});

it('keeps a shard that was stored in the place since the sweep looked for it', async () => {
  const remove = node.delete.bind(node);
  node.delete = async (...args) => {
    // Another process deletes the copy first. Then the shard moves back to this node.
    await remove(...args);
    await store(epoch + 1n);
    return remove(...args);
  };
  expect(await sweep()).toMatchObject({ copies: 1 });
});

it('keeps the row of a copy that was retired since', async () => {
  const remove = node.delete.bind(node);
  node.delete = async (...args) => {
    const isRemoved = await remove(...args);
    await store(epoch + 1n);
    await retire({ retiredMs: clock.nowMs(), epoch: epoch + 1n });
    return isRemoved;
  };
  expect(await sweep()).toEqual({ copies: 1, rows: 1 });
});

describe('with many rows', () => {
  const count = 2500;
  const run = { signal: new AbortController().signal, keep: () => Promise.resolve(true) };
  let members: MemoryNode[];
  let sweeper: RetiredSweep;

  beforeEach(async () => {
    members = [node];
    const operations = Array.from({ length: count - 1 }, (_, number) => {
      const id = Buffer.alloc(32);
      id.writeUInt32BE(number);
      return retireOperation({ ...shard, contentId: id }, { retiredMs: clock.nowMs(), epoch: undefined });
    });
    await state.batch({ conditions: [], operations });
    await retire({ retiredMs: clock.nowMs(), epoch });
    sweeper = new RetiredSweep({
      ...{ state, clock, delayMs, timing: defaultTiming, logger: quietLogger },
      contents: new EngineContentIndex(state),
      nodes: () => members,
      lineage: { confirms: () => Promise.resolve(true) },
    });
  });

  /** Sweeps after this time, and returns the calls to the metadata. */
  async function callsAfter(ms: number, turn = run): Promise<readonly number[]> {
    await clock.advance(ms);
    const spies = (['scan', 'batch'] as const).map((method) => vi.spyOn(state, method));
    await sweeper.sweep(turn);
    const calls = spies.map((spy) => spy.mock.calls.length);
    vi.restoreAllMocks();
    return calls;
  }

  it('reads them again only when one is due, and deletes them in batches over several turns', async () => {
    expect(await callsAfter(0)).toEqual([3, 0]);
    expect(await callsAfter(delayMs - 1)).toEqual([0, 0]);
    let steps = 1;
    expect(await callsAfter(1, { ...run, keep: () => Promise.resolve(steps-- > 0) })).toEqual([1, 4]);
    expect(await callsAfter(0)).toEqual([2, 6]);
    expect([state.rows.size, node.shards.size]).toEqual([0, 0]);
  });

  it('waits with those of a node that is down until it is back', async () => {
    node.current = 'down';
    expect(await callsAfter(delayMs)).toEqual([3, 0]);
    expect(await callsAfter(5000)).toEqual([0, 0]);
    node.current = 'up';
    expect(await callsAfter(0)).toEqual([3, 10]);
    expect(node.shards.size).toBe(0);
  });

  it('frees the copies on other nodes within minutes, however many rows a dead node has', async () => {
    const dead = new MemoryNode(9);
    dead.current = 'down';
    members.push(dead);
    const { key, value } = retireOperation({ ...shard, node: dead.id }, { retiredMs: 0, epoch }) as Row;
    const items = Array.from({ length: 1000 }, () => ({ key, value }));
    const page = { items, prefixes: [], truncated: true, next: retiredPrefix };
    const scan = vi.spyOn(state, 'scan');
    for (let pages = 0; pages < 700; pages += 1) scan.mockResolvedValueOnce(page);
    await sweeper.sweep(run);
    await callsAfter(10 * 60_000);
    expect(node.shards.size).toBe(0);
  });

  it('drops those of a former member without looking up any', async () => {
    members = [];
    await clock.advance(delayMs);
    const get = vi.spyOn(state, 'get');
    await sweeper.sweep(run);
    expect(get.mock.calls.filter(([table]) => table === 'objects')).toEqual([]);
    expect(state.rows.size).toBe(0);
  });

  it('tries again after a failure, the later the more rows were left', async () => {
    node.stat = () => Promise.reject(new Error('busy'));
    await callsAfter(delayMs);
    expect(await callsAfter(count - 1)).toEqual([0, 0]);
    expect(await callsAfter(1)).toEqual([3, 0]);
  });
});
