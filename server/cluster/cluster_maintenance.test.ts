import { expect, test } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { clusterMaintenance } from './cluster_maintenance.ts';

/** Returns the maintenance of one node of this process, whose disk is out of service. */
function open(state: () => string) {
  const context = {
    settings: { current: { scrub: { rate: 1, interval: 1 } } },
    logger: quietLogger,
  };
  const parts = {
    state: new MemoryState(),
    nodes: { members: [{ id: 1, state }] },
    own: { current: new Map() },
  };
  return clusterMaintenance(...([context, parts] as unknown as Parameters<typeof clusterMaintenance>));
}

test('a disk that has just failed is not taken for a node of an earlier version', async () => {
  expect((await open(() => 'up').scrub()).nodes).toEqual([{ id: 1, state: 'unreachable' }]);
});

test('a comparison that waited for a node is due as soon as the node is back', async () => {
  let state = 'down';
  const maintenance = open(() => state);
  expect(await maintenance.startHeal()).toEqual([1]);
  expect((await maintenance.heal()).left).toBeUndefined();
  state = 'up';
  expect((await maintenance.heal()).left).toBe(1);
});
