import { randomBytes } from 'node:crypto';
import { expect, it, vi } from 'vitest';

import { systemClock } from '../../../base/time/clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { EngineContentIndex } from '../content_index.ts';
import { defaultTiming } from '../ports.ts';
import { openCluster, put, quickTiming, shardCount } from '../testing/cluster.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { removalOperation, RemovalQueue } from './removal_queue.ts';

const run = { signal: new AbortController().signal, keep: () => Promise.resolve(true) };

it('deletes what is left on a node once it is back, and forgets nodes that never come back', async () => {
  const cluster = await openCluster({ data: 3, parity: 2 });
  const { state } = cluster;
  let isKnown = true;
  const queue = new RemovalQueue({
    state,
    contents: new EngineContentIndex(state),
    nodes: () => cluster.nodes,
    clock: systemClock,
    timing: { ...defaultTiming, ...quickTiming },
    logger: quietLogger,
    lineage: { confirms: () => Promise.resolve(isKnown) },
  });
  const rows = async (): Promise<number> =>
    (await state.scan({ table: 'state', prefix: Buffer.from('removal/'), limit: 5000 })).items.length;

  const away = cluster.nodes.slice(3);
  const locators = await Promise.all(
    Array.from({ length: 30 }, async () => (await put(cluster.store, randomBytes(100))).locator),
  );
  for (const node of away) node.current = 'down';
  for (const locator of locators) {
    await state.batch({ conditions: [], operations: await cluster.store.remove(locator) });
  }
  expect([await rows(), shardCount(cluster)]).toEqual([60, 60]);
  await queue.drain(run);
  expect([await rows(), shardCount(cluster)]).toEqual([60, 60]);

  // A node that served other metadata may hold shards under the same names that are needed there.
  away[0]!.current = 'up';
  isKnown = false;
  await queue.drain(run);
  expect(shardCount(cluster)).toBe(60);
  isKnown = true;
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  await queue.drain(run);
  expect(shardCount(cluster)).toBe(60);
  await state.delete('state', auditHaltedKey);
  // Another process has the lease, or this one stops.
  await queue.drain({ ...run, keep: () => Promise.resolve(false) });
  await queue.drain({ ...run, signal: AbortSignal.abort() });
  expect(shardCount(cluster)).toBe(60);

  away[0]!.onDelete = 'fail';
  await queue.drain(run);
  expect(await rows()).toBe(60);
  away[0]!.resume();
  await queue.drain(run);
  expect([await rows(), shardCount(cluster)]).toEqual([30, 30]);

  cluster.nodes.pop();
  await queue.drain(run);
  expect(await rows()).toBe(0);
  await cluster.store.close();
});

it('gets on where each turn has time for only one step', async () => {
  const state = new MemoryState();
  const node = new MemoryNode(0);
  const operations = [removalOperation({ node: node.id, contentId: randomBytes(32), index: 0 })];
  await state.batch({ conditions: [], operations });
  const queue = new RemovalQueue({
    ...{ state, clock: systemClock, timing: defaultTiming, logger: quietLogger },
    contents: new EngineContentIndex(state),
    nodes: () => [node],
    lineage: { confirms: () => Promise.resolve(true) },
  });
  for (let turn = 0; turn < 2; turn += 1) {
    let steps = 1;
    await queue.drain({ ...run, keep: () => Promise.resolve(steps-- > 0) });
  }
  expect([node.deletes, state.rows.size]).toEqual([1, 0]);
});

it('reads one row of a node that is down, and goes on behind a node that refuses and over turns', async () => {
  const state = new MemoryState();
  const nodes = [0, 1, 2].map((id) => new MemoryNode(id));
  nodes[0]!.current = 'down';
  const operations = nodes.flatMap(({ id }) =>
    Array.from({ length: 1500 }, () => removalOperation({ node: id, contentId: randomBytes(32), index: 0 })),
  );
  await state.batch({ conditions: [], operations });
  const queue = new RemovalQueue({
    ...{ state, clock: systemClock, timing: defaultTiming, logger: quietLogger },
    contents: new EngineContentIndex(state),
    nodes: () => nodes,
    lineage: { confirms: ({ id }) => Promise.resolve(id !== 1) },
  });
  const scan = vi.spyOn(state, 'scan');
  for (let turn = 0; turn < 3; turn += 1) {
    let steps = 3;
    await queue.drain({ ...run, keep: () => Promise.resolve(steps-- > 0) });
  }
  expect(nodes.map(({ deletes }) => deletes)).toEqual([0, 0, 1500]);
  expect(state.rows.size).toBe(3000);
  expect(scan.mock.calls.map(([{ limit }]) => limit)).toEqual([1, 1, 1000, 1, 1000, 1000, 1]);
});
