import { afterEach, expect, test } from 'vitest';
import { encodeMembers, membersKey, seedMembers } from '../../backend/distributed/members/members.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { NodeConfig } from '../config/roles.ts';
import type { ProcessContext } from '../process/context.ts';
import { Shutdown } from '../process/shutdown.ts';
import type { LiveNodes } from './live_nodes.ts';
import { openMembership } from './membership.ts';

const shutdown = new Shutdown(quietLogger);
afterEach(() => shutdown.close(5000));

const at = { id: 3, host: 'a', port: 1 };

/** Starts a node that the cluster knows with the weight 2. Returns the warnings in its log. */
async function warningsOf(configured: Pick<NodeConfig, 'weight'>): Promise<string[]> {
  const state = new MemoryState();
  await state.set('state', membersKey, encodeMembers(seedMembers([{ ...at, weight: 2 }])));
  const warnings: string[] = [];
  const node = { ...at, path: 'shards', ...configured };
  const context: unknown = {
    config: { discovery: { seeds: [] }, file: 'cluster.toml', nodes: [node] },
    roles: { nodes: [node] },
    shutdown,
    logger: { ...quietLogger, warn: (_fields: object, message: string) => warnings.push(message) },
  };
  const nodes: unknown = { follow: () => undefined };
  const registry = await openMembership(context as ProcessContext, { state, nodes: nodes as LiveNodes });
  expect(registry.current.members).toMatchObject([{ id: 3, weight: 2 }]);
  return warnings;
}

test('a weight in the config that the cluster does not use is named, with the command that sets it', async () => {
  const [warning, ...others] = await warningsOf({ weight: 0.5 });
  expect(warning).toMatch(/weight 2 .* 0\.5 in cluster\.toml .*'s3d admin node weight 3 0\.5'/);
  expect(others).toEqual([]);
});

test('the weight that the cluster uses, or none, is fine', async () => {
  expect(await warningsOf({ weight: 2 })).toEqual([]);
  expect(await warningsOf({})).toEqual([]);
});

test('a removed node keeps only a process without other nodes from starting', async () => {
  const state = new MemoryState();
  const all = [at, { ...at, id: 4, port: 2 }].map((node) => ({ ...node, path: 'shards' }));
  const seeded = seedMembers(all);
  const members = seeded.members.map((one) => (one.id === 3 ? { ...one, state: 'removed' as const } : one));
  await state.set('state', membersKey, encodeMembers({ ...seeded, members }));
  const start = (own: readonly NodeConfig[]) => {
    const config = { discovery: { seeds: [] }, file: 'cluster.toml', nodes: all };
    const context: unknown = { config, roles: { nodes: own }, shutdown, logger: quietLogger };
    const nodes: unknown = { follow: () => undefined, members: [] };
    return openMembership(context as ProcessContext, { state, nodes: nodes as LiveNodes });
  };
  expect((await start(all)).current.members.map(({ state }) => state)).toEqual(['removed', 'active']);
  await expect(start(all.slice(0, 1))).rejects.toThrow('node 3 was removed from the cluster');
});
