import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { encodeLocator } from '../../backend/distributed/locator.ts';
import type { MemberSet } from '../../backend/distributed/members/members.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import { rebalanceRow } from '../../backend/distributed/rebalance/rebalance_row.ts';
import { repairOperation } from '../../backend/distributed/transfer/repair_rows.ts';
import { scanWanted } from '../../backend/distributed/repair/scan_cursor.ts';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { encodeContent } from '../../backend/engine/rows/content_row.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { clusterMetrics } from '../gateway/metrics.ts';
import { createRegistry } from '../metrics/registry.ts';
import { distributedView } from './distributed_view.ts';

const member = (id: number, state: MemberSet['members'][number]['state']) =>
  ({ id, host: 'h', port: 1, weight: 1, state, sinceVersion: 1 }) as const;

function sourcesOf(state: MemoryState, members: MemberSet['members'], nodes: readonly ShardNode[] = []) {
  return {
    clusterId: 'c',
    nodes: () => nodes,
    members: () => ({ version: 1, members }),
    databases: async () => [],
    state,
    rs: { data: 3, parity: 2 },
    repairRate: () => 1000,
  };
}

const viewOf = (...given: Parameters<typeof sourcesOf>) => distributedView(sourcesOf(...given));

test('a removed node is not called down, and has no metrics', async () => {
  const members = [member(0, 'active'), member(1, 'active'), member(2, 'removed')];
  const view = viewOf(new MemoryState(), members, [new MemoryNode(0)]);
  expect((await view.nodes()).map(({ id, state }) => [id, state])).toEqual([
    [0, 'up'],
    [1, 'down'],
    [2, 'removed'],
  ]);
  const registry = createRegistry();
  clusterMetrics(registry, { view, skewsMs: () => new Map() });
  const text = await registry.metrics();
  expect(text).toContain('s3d_node_up{node="1"} 0');
  expect(text).not.toContain('s3d_node_up{node="2"}');
});

test('a metric names the path of a failed disk', async () => {
  const disks = [{ role: 'db', id: 2, host: 'h', path: '/mnt/"b"', state: 'hanging', reason: '' } as const];
  const registry = createRegistry();
  const view = { ...viewOf(new MemoryState(), []), failedDisks: async () => disks };
  clusterMetrics(registry, { view, skewsMs: () => new Map() });
  expect(await registry.metrics()).toContain(
    's3d_disk_failed{disk="db-2",host="h",path="/mnt/\\"b\\"",state="hanging"} 1',
  );
  disks.pop();
  expect((await registry.metrics()).match(/^s3d_disk_failed.*/gm)).toEqual(['s3d_disk_failed 0']);
});

test('what a drain has left is counted, not called nothing', async () => {
  const state = new MemoryState();
  const members = [member(0, 'active'), member(1, 'draining')];
  const before = await viewOf(state, members).repair();
  expect(before.rebalance).toMatchObject({ active: true, counting: true });
  const row = {
    goal: 'g',
    reasons: [{ node: 1, why: 'draining' }],
    fenced: true,
    at: new Uint8Array(32),
    startedMs: 0,
    finishedMs: 0,
    passStartedMs: Date.now() - 3000,
    waiting: 0,
    passMoved: 3,
    passMovedBytes: 300,
    movedObjects: 3,
    movedBytes: 300,
    ahead: { objects: 28, bytes: 2800, until: undefined },
  };
  await rebalanceRow.write(state, row);
  const { rebalance } = await viewOf(state, members).repair();
  expect(rebalance).toMatchObject({ counting: false, objectsLeft: 28, bytesLeft: 2800, movedObjects: 3 });
  expect(rebalance.etaSeconds).toBeGreaterThanOrEqual(28);
});

test('a repair queue of any length is counted', async () => {
  const state = new MemoryState();
  const operations = Array.from({ length: 30_000 }, (_, i) => {
    const content = {
      ...{ sizeBytes: 300, data: 3, parity: 2, blockSizeBytes: 4096, layout: 0 },
      ...{ contentId: randomBytes(32), placement: [0, 1, 2, 3, 4] },
    };
    return repairOperation(content, { locator: encodeLocator(content), missing: i % 3 === 0 ? [0, 1] : [0] });
  });
  await state.batch({ conditions: [], operations });
  const { objects, bySpare } = await viewOf(state, [member(0, 'active')]).repair();
  expect(bySpare[0]).toBeGreaterThan(9000);
  expect(bySpare[0]).toBeLessThan(11_000);
  expect(objects).toBeGreaterThan(27_000);
  expect(objects).toBeLessThan(33_000);
});

test('the objects of an emptied disk are counted before the scan has queued them', async () => {
  const state = new MemoryState();
  const shape = { sizeBytes: 300, data: 1, parity: 1, blockSizeBytes: 300, layout: 0, placement: [0, 1] };
  for (let i = 0; i < 26; i += 1) {
    const content = { ...shape, contentId: randomBytes(32) };
    const locator = encodeLocator(content);
    await state.set('objects', content.contentId, encodeContent({ sizeBytes: 300, locator }));
    if (i > 0) continue;
    const loss = scanWanted({ node: 1, why: 'empty', isLoss: true, nonce: randomBytes(8) });
    await state.batch({
      conditions: [],
      operations: [loss, repairOperation(content, { locator, missing: [1] })],
    });
  }
  const view = viewOf(
    state,
    [member(0, 'active'), member(1, 'active')],
    [new MemoryNode(0), new MemoryNode(1)],
  );
  expect(await view.repair()).toMatchObject({ objects: 26, bytes: 7800, etaSeconds: 8 });
});

test('a node that comes back shows at once, and only then does the measured speed of repair count', async () => {
  const [state, node] = [new MemoryState(), new MemoryNode(0)];
  const shape = { sizeBytes: 300, data: 1, parity: 1, blockSizeBytes: 300, layout: 0, placement: [0, 1] };
  const content = { ...shape, contentId: randomBytes(32) };
  const operations = [repairOperation(content, { locator: encodeLocator(content), missing: [0] })];
  await state.batch({ conditions: [], operations });
  const view = distributedView({
    ...sourcesOf(state, [member(0, 'active')], [node]),
    repairedPerSecond: async () => 0.01,
  });
  const seen = async () => [(await view.nodes())[0]?.state, (await view.repair()).etaSeconds];
  node.current = 'down';
  expect(await seen()).toEqual(['down', 1]);
  node.current = 'up';
  expect(await seen()).toEqual(['up', 100]);
});

test('a change of the members shows at once', async () => {
  let set = { version: 1, members: [member(0, 'active')] };
  const view = distributedView({
    ...sourcesOf(new MemoryState(), [], [new MemoryNode(0)]),
    members: () => set,
  });
  expect(await view.nodes()).toMatchObject([{ membership: 'active' }]);
  set = { version: 2, members: [member(0, 'removing')] };
  expect(await view.nodes()).toMatchObject([{ membership: 'removing' }]);
});

test('an order shows at once in a view that was invalidated', async () => {
  const state = new MemoryState();
  const shape = { sizeBytes: 300, data: 1, parity: 1, blockSizeBytes: 300, layout: 0, placement: [0, 1] };
  const content = { ...shape, contentId: randomBytes(32) };
  const operations = [repairOperation(content, { locator: encodeLocator(content), missing: [0] })];
  await state.batch({ conditions: [], operations });
  let isPaused = false;
  const view = distributedView({
    ...sourcesOf(state, [member(0, 'active')]),
    isRepairPaused: () => isPaused,
  });
  const reason = 'an administrator has paused repair';
  expect((await view.repair()).reasons).not.toContain(reason);
  isPaused = true;
  view.invalidate?.();
  expect((await view.repair()).reasons).toContain(reason);
});
