import { readFile, writeFile } from 'node:fs/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { describePlacement } from '../../admin/cluster/descriptions.ts';
import {
  emptyMember,
  encodeMembers,
  membersKey,
  seedMembers,
  type MemberSet,
} from '../../backend/distributed/members/members.ts';
import { rebalanceRow } from '../../backend/distributed/rebalance/rebalance_row.ts';
import { chunks } from '../../backend/distributed/testing/cluster.ts';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { writeTestConfig } from '../../tests/harness/test_config.ts';
import { ensureClusterSecret } from '../certificates/cluster_secret.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { loadConfig } from '../config/load.ts';
import type { ProcessContext } from '../process/context.ts';
import { Shutdown } from '../process/shutdown.ts';
import { distributedView } from '../status/distributed_view.ts';
import type { LiveNodes } from './live_nodes.ts';
import { openMembership } from './membership.ts';
import { setTolerance } from '../status/set_tolerance.ts';
import { openStampedStore } from '../shard_host/shard_nodes.ts';

const rs = { data: 3, parity: 2 };
const nodes = (count: number, hosts = count) =>
  Array.from({ length: count }, (_, id) => ({ id, host: `host-${id % hosts}`, port: 1 + id }));

function sourcesOf(members: MemberSet, down: readonly number[] = []) {
  const live = members.members.map(({ id }) => Object.assign(new MemoryNode(id), { freeBytes: 1e12 }));
  for (const id of down) live[id]!.current = 'down';
  return {
    clusterId: 'c',
    nodes: () => live,
    members: () => members,
    databases: async () => [],
    state: new MemoryState(),
    rs,
    repairRate: () => 1000,
  };
}

async function configWith(extra: string, count = 10): Promise<string> {
  const config = await writeTestConfig({ nodes: count, databases: 1, extra });
  onTestFinished(() => config.remove());
  return config.file;
}

describe('the ring in /cluster', () => {
  test('is limited in size and calculated once', () => {
    const view = distributedView(sourcesOf(seedMembers(nodes(40))));
    const answer = describePlacement(view, undefined);
    expect(answer).toMatchObject({ ring: { placement: 'ring', exact: false, moving: null } });
    expect(answer).toHaveProperty('ring.partitions.length', 256);
    expect(answer).not.toHaveProperty('sets');
    expect(view.ring!()).toBe(view.ring!());
  });

  test('shows the holders after a drain, and what moves to them', async () => {
    const sources = sourcesOf(emptyMember(seedMembers(nodes(6)), { id: 2, remove: false, shards: 5 }));
    const leaving = [{ node: 2, why: 'draining' }];
    const transfers = [
      { from: 2, to: 5, shards: 7 },
      { from: null, to: 1, shards: 1 },
    ];
    const row = rebalanceRow.encode({
      ...{ goal: 'g', reasons: leaving, fenced: true, at: new Uint8Array(32).fill(64, 0, 1) },
      ...{ startedMs: 0, finishedMs: 0, passStartedMs: 0, waiting: 0 },
      ...{ passMoved: 0, passMovedBytes: 0, movedObjects: 0, movedBytes: 0 },
      ahead: { objects: 8, bytes: 800, until: undefined, transfers },
    });
    await sources.state.set('state', rebalanceRow.key, row);
    const view = distributedView(sources);
    expect(describePlacement(view, await view.repair())).toEqual({
      ring: {
        placement: 'ring',
        set_size: null,
        members_version: 2,
        virtual_nodes: 2560,
        exact: true,
        partition_count: 1,
        partitions: [{ set: null, share: 1, holders: [0, 1, 3, 4, 5] }],
        moving: { position: 0.25, leaving, transfers },
      },
    });
  });
});

test.each([
  { down: [0], health: ['degraded', 'ok'], reads: true, writes: true },
  { down: [0, 1, 2], health: ['unavailable', 'ok'], reads: true, writes: true },
  { down: [0, 1, 5, 6], health: ['read_only', 'read_only'], reads: true, writes: false },
  { down: [0, 1, 2, 5, 6, 7], health: ['unavailable', 'unavailable'], reads: false, writes: false },
])('readiness counts the nodes of each complete set: $down down', async ({ down, health, reads, writes }) => {
  const sources = sourcesOf(seedMembers(nodes(14), 5), down);
  const view = distributedView(sources);
  expect(view.sets!().map((set) => set.health)).toEqual([...health, 'ok']);
  expect(await view.obstacles()).toHaveLength(reads ? 0 : 1);
  expect(await view.writeObstacles()).toHaveLength(writes ? 0 : 1);
  const warnings = await view.warnings!();
  expect(warnings.at(-1)).toContain('set 2 is incomplete');
  expect(warnings.includes("set 0 has 2 of 5 nodes up: its objects can't be read")).toBe(down.includes(2));
});

test('the tolerance is that of the weakest set', () => {
  expect(setTolerance(seedMembers(nodes(10, 5), 5), rs)).toBe(
    'RS(3,2) in 2 erasure sets of 5 nodes on 5 hosts: 2 nodes of every set or 2 hosts may fail with all objects readable, 1 node of every set with writes going on',
  );
  expect(setTolerance(seedMembers(nodes(11, 3), 5), rs)).toMatch(/or 1 host may fail.*; 1 node unused/);
  const crowded = nodes(10).map((node) => (node.id < 3 ? { ...node, host: 'one', set: 0 } : node));
  expect(setTolerance(seedMembers(crowded, 5), rs)).toContain('or 0 hosts may fail');
});

test.each([
  ['[sets]\nsize = 4', 'sets.size: expected 5, which is data + parity of [rs], not 4'],
  ['[sets]\nsize = 10', 'sets.size: expected 5, which is data + parity of [rs], not 10'],
  ['[sets]\nsize = 0', 'sets.size: too small'],
  ['[sets]\nsize = "3+2"', 'sets.size: invalid input: expected number'],
  [
    '[sets]\nsize = 5\n[[storage_classes]]\nname = "WIDE"\ndata = 4\nparity = 2',
    "storage class 'WIDE', not 5",
  ],
  ['set = 1', 'nodes: id 9 names a set, but there is no [sets]'],
  ['set = -1\n[sets]\nsize = 5', 'nodes[9].set: too small'],
])('the config %j is refused', async (extra, message) => {
  await expect(loadConfig(await configWith(extra))).rejects.toThrow(message);
});

test('format changes the placement of a directory only while it has no shards', async () => {
  const ring = await configWith('');
  const sets = `${ring}.sets`;
  await writeFile(sets, `${await readFile(ring, 'utf8')}\n[sets]\nsize = 5`);
  const config = await loadConfig(ring);
  const { path } = config.nodes[0]!;
  const { clusterId } = await ensureClusterSecret(config.cluster.secret_file);
  const format = async (file: string) => {
    const { code, output } = await runInProcess(['format', '-config', file, '-node', '0']);
    if (code !== 0) throw new Error(output);
    return output;
  };
  const open = () => openStampedStore(path, { clusterId, nodeId: 0, setSize: 5 });
  await format(ring);
  await expect(open()).rejects.toThrow(
    'formatted for the free ring, but the config asks for erasure sets of 5',
  );
  expect(await format(sets)).toContain('formatted for erasure sets of 5 nodes');
  const store = await open();
  await store.put(
    { contentId: new Uint8Array(32), index: 0 },
    { epoch: 1n, blockSizeBytes: 4096 },
    chunks(new Uint8Array(9)),
  );
  await store.close();
  await expect(format(ring)).rejects.toThrow(
    'erasure sets of 5 nodes, but the config asks for the free ring',
  );
  for (const name of ['stamp.json', 'stamp.copy.json']) {
    expect(JSON.parse(await readFile(`${path}/${name}`, 'utf8'))).toMatchObject({ version: 2, setSize: 5 });
  }
});

describe('a process that starts', () => {
  async function start(state: MemoryState, config: { nodes: readonly object[]; sets: object | undefined }) {
    const shutdown = new Shutdown(quietLogger);
    onTestFinished(async () => {
      await shutdown.close(5000);
    });
    const context: unknown = {
      config: { file: 'c.toml', discovery: { seeds: [] }, ...config },
      roles: { nodes: config.nodes },
      shutdown,
      logger: quietLogger,
    };
    const live: unknown = { follow: () => undefined };
    return (await openMembership(context as ProcessContext, { state, nodes: live as LiveNodes })).current;
  }

  test.each([
    [
      undefined,
      { size: 5 },
      /for the free ring, but this config asks for erasure sets of 5 .*remove \[sets\]/,
    ],
    [5, undefined, /for erasure sets of 5 nodes, but this config asks for the free ring.*size = 5/],
    [5, { size: 3 }, /sets of 5 nodes, but this config asks for erasure sets of 3/],
    [5, { size: 5 }, /node 0 is in set 0 of the cluster, not in set 1/],
  ])('is refused and joins nothing: recorded size %s, config %j', async (recorded, sets, message) => {
    const state = new MemoryState();
    const row = encodeMembers(seedMembers(nodes(5), recorded));
    await state.set('state', membersKey, row);
    await expect(
      start(state, { sets, nodes: nodes(6).map((node) => ({ ...node, set: 1 })) }),
    ).rejects.toThrow(message);
    expect(Buffer.compare((await state.get('state', membersKey))!, row)).toBe(0);
  });

  test('spreads new sets over the hosts, although their nodes join one host after the other', async () => {
    const state = new MemoryState();
    const all = nodes(9).map((node) => ({ ...node, host: `host-${(node.id + 1) >> 1}` }));
    await start(state, { sets: { size: 3 }, nodes: all.slice(0, 3) });
    const { members } = await start(state, { sets: { size: 3 }, nodes: all });
    expect(members.map(({ set }) => set)).toEqual([0, 0, 0, 1, 2, 1, 2, 1, 2]);
  });
});
