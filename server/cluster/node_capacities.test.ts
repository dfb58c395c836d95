import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { NodeConfig } from '../config/roles.ts';
import type { ProcessContext } from '../process/context.ts';
import { Shutdown } from '../process/shutdown.ts';
import type { LiveNodes } from './live_nodes.ts';
import { openMembership } from './membership.ts';

// The path of a node is the size of its disk.
vi.mock('../../base/files/free_space.ts', () => ({
  diskOf: async (path: string) => ({ sizeBytes: Number(path), freeBytes: 0 }),
}));

const node = (id: number, size: number, more: object = {}): NodeConfig => ({
  id,
  host: `host-${id}`,
  port: 1,
  path: String(size),
  ...more,
});

/** Starts a process with the nodes `own`, of which those in `down` are out of service. */
async function start(
  state: MemoryState,
  { all, own, down = [] }: { all: NodeConfig[]; own: NodeConfig[]; down?: number[] },
) {
  const shutdown = new Shutdown(quietLogger);
  onTestFinished(async () => {
    await shutdown.close(5000);
  });
  const warnings: string[] = [];
  const context: unknown = {
    config: { discovery: { seeds: [] }, file: 'cluster.toml', nodes: all },
    roles: { nodes: own },
    shutdown,
    logger: { ...quietLogger, warn: (_fields: object, message: string) => warnings.push(message) },
  };
  const members = own.map(({ id }) => ({ id, state: () => (down.includes(id) ? 'down' : 'up') }));
  const nodes: unknown = { follow: () => undefined, members };
  const registry = await openMembership(context as ProcessContext, { state, nodes: nodes as LiveNodes });
  return { registry, warnings, weights: () => registry.current.members.map(({ weight }) => weight) };
}

test('nodes of a new cluster weigh by their disks as they start, unless they have a weight or are out of service', async () => {
  const state = new MemoryState();
  const all = [node(0, 400), node(1, 800, { weight: 3 }), node(2, 40), node(3, 200)];
  const first = await start(state, { all, own: all.slice(0, 1) });
  await expect.poll(() => first.registry.current.unitBytes).toBe(400);
  const second = await start(state, { all, own: all.slice(1), down: [2] });
  await expect.poll(second.weights).toEqual([1, 3, 1, 0.5]);
  const later = await start(state, { all: [node(4, 1600)], own: [node(4, 1600)] });
  await expect.poll(later.weights).toEqual([1, 3, 1, 0.5, 4]);
});

test('a zone that is added to the config of a member is not used, and the warning names the command', async () => {
  const state = new MemoryState();
  await start(state, { all: [node(0, 1)], own: [] });
  const zoned = [node(0, 1, { zone: 'east' })];
  const { registry, warnings } = await start(state, { all: zoned, own: zoned });
  expect(registry.current.members[0]?.zone).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining("'s3d admin node locate 0 -zone east'")]);
});
