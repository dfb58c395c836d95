import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';

import { systemClock } from '../../../base/clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { auditHaltedKey } from '../../lineage.ts';
import { EngineContentIndex } from '../content_index.ts';
import { defaultTiming } from '../ports.ts';
import { openCluster, put, quickTiming, shardCount } from '../testing/cluster.ts';
import { RemovalQueue } from './removal_queue.ts';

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
