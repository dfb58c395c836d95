/** The verdict from its sources to the answers, on four disks with three replicas. */
import { createHash, randomBytes } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import { describeFindings, describeNodes, examine } from '../../admin/cluster/examination.ts';
import { healthOf } from '../../admin/cluster/health_routes.ts';
import { encodeLocator } from '../../backend/distributed/locator.ts';
import { repairOperation } from '../../backend/distributed/transfer/repair_rows.ts';
import { scanWanted } from '../../backend/distributed/repair/scan_cursor.ts';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { encodeContent } from '../../backend/engine/rows/content_row.ts';
import { deletedKey } from '../../backend/engine/rows/row_keys.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { nodeReasons } from '../../cmd/commands/nodes/ok_to_stop.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { JobBoard } from '../process/job_board.ts';
import { clusterMetrics } from '../gateway/metrics.ts';
import { migration } from '../features/migration.ts';
import { replication } from '../features/replication.ts';
import { createRegistry } from '../metrics/registry.ts';
import { distributedView } from './distributed_view.ts';
import { viewFailedDisks } from '../cluster/failed_disks_view.ts';

function storeOf(hosts = 'aaaa') {
  const state = new MemoryState();
  const nodes = hosts
    .split('')
    .map((host, id) => Object.assign(new MemoryNode(id), { host, freeBytes: 2 ** 40 }));
  const members = nodes.map(
    ({ id, host }) => ({ id, host, port: 1, weight: 1, state: 'active', sinceVersion: 1 }) as const,
  );
  const replicas = members.slice(0, 3).map((member) => ({ ...member, raftPort: 2 }));
  const directories = [
    ...replicas.map(({ id, host }) => ({ role: 'db', id, host, path: `/mnt/${id}/db`, device: id }) as const),
    ...members.map(
      ({ id, host }) => ({ role: 'node', id, host, path: `/mnt/${id}/shards`, device: id }) as const,
    ),
  ];
  const isUp = (id: number) => nodes[id]!.state() === 'up';
  const progress = { commitIndex: 1, appliedIndex: 1 };
  const view: ClusterView = {
    ...distributedView({
      clusterId: 'c',
      nodes: () => nodes,
      members: () => ({ version: 1, members }),
      replicas: () => replicas,
      databases: async () =>
        replicas.map(({ id }) => ({ id, role: id === 0 ? 'leader' : 'follower', up: isUp(id), progress })),
      state,
      rs: { data: 2, parity: 2 },
      repairRate: () => 100_000,
    }),
    directories: async () => directories,
    failedDisks: async () =>
      directories
        .filter(({ id }) => !isUp(id))
        .map((one) => ({ ...one, state: 'missing', reason: 'no mark' })),
  };
  /** Adds objects to the metadata. The first `queued` wait for the repair of their shard on node 1. */
  const fill = async (count: number, queued = 0) => {
    const shape = {
      sizeBytes: 1000,
      data: 2,
      parity: 2,
      blockSizeBytes: 500,
      layout: 0,
      placement: [0, 1, 2, 3],
    };
    for (let i = 0; i < count; i += 1) {
      const content = { ...shape, contentId: createHash('sha256').update(`${i}`).digest() };
      const locator = encodeLocator(content);
      await state.set('objects', content.contentId, encodeContent({ sizeBytes: 1000, locator }));
      if (i < queued)
        await state.batch({
          conditions: [],
          operations: [repairOperation(content, { locator, missing: [1] })],
        });
    }
  };
  const requestScan = (isLoss: boolean) =>
    state.batch({
      conditions: [],
      operations: [scanWanted({ node: 1, why: 'why', isLoss, nonce: randomBytes(8) })],
    });
  return { state, nodes, view, fill, requestScan };
}

async function afterTimeouts<T>(answer: Promise<T>): Promise<T> {
  await vi.advanceTimersByTimeAsync(10_000);
  return answer;
}

/** Expects that neither the findings, nor `ok-to-stop`, nor the metrics call the store well. */
async function expectUnknown(view: ClusterView): Promise<void> {
  const registry = createRegistry();
  clusterMetrics(registry, { view, skewsMs: () => new Map() });
  const [list, nodes, metric] = await afterTimeouts(
    Promise.all([
      describeFindings(view),
      describeNodes(view),
      registry.getSingleMetricAsString('s3d_protection_verified'),
    ]),
  );
  expect(list.findings).toContainEqual(expect.objectContaining({ severity: 'warning' }));
  expect(list).toMatchObject({ verdict: 'unknown', whole: false });
  expect(list.summary).not.toMatch(/\d disks? may fail/);
  expect(nodeReasons(0, nodes)).not.toEqual([]);
  expect(metric).toMatch(/^s3d_protection_verified 0$/m);
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

describe.each<[string, () => Promise<never>]>([
  ['fails', () => Promise.reject(new UnavailableError('busy'))],
  ['hangs', () => new Promise(() => undefined)],
])('if a source %s', (_, fault) => {
  // A new member of the view is tested unless it is named here.
  const others = ['clusterId', 'ring', 'sets', 'protectionOf', 'invalidate'];
  test.each(Object.keys(storeOf().view).filter((name) => !others.includes(name)))(
    '%s makes the verdict unknown',
    async (name) => {
      const list = await afterTimeouts(describeFindings({ ...storeOf().view, [name]: fault }));
      expect(list).toMatchObject({
        verdict: 'unknown',
        whole: false,
        findings: [{ severity: 'warning', unknown: true }],
      });
      expect(list.summary).not.toMatch(/\d disks? may fail/);
    },
  );

  test.each(['obstacles', 'nodes', 'warnings', 'repair'])(
    'earlier clients, which know no field `unknown`, get a warning for %s',
    async (name) => {
      const { health } = await afterTimeouts(examine({ ...storeOf().view, [name]: fault }));
      expect(health.warnings).toEqual([expect.stringContaining('could not be read')]);
    },
  );

  test('no row of the metadata can be left out', async () => {
    const reads = new Set<string>();
    const findWithout = (broken?: string) => {
      const { state, view } = storeOf();
      for (const method of ['get', 'scan', 'exists'] as const) {
        const real = state[method].bind(state) as (...args: unknown[]) => Promise<never>;
        state[method] = (...args: unknown[]) => {
          const read = JSON.stringify([method, ...args]);
          reads.add(read);
          return read === broken ? fault() : real(...args);
        };
      }
      return afterTimeouts(describeFindings(view));
    };
    expect((await findWithout()).findings).toEqual([]);
    expect(reads.size).toBeGreaterThan(10);
    for (const read of reads) expect((await findWithout(read)).verdict, read).toMatch(/unknown|bad/);
  });

  test('repair and protection hold back everything', async () => {
    await expectUnknown({ ...storeOf().view, repair: fault, protection: fault });
  });

  test('the report of a node holds back everything, and those of two the check for writes', async () => {
    const { nodes, view } = storeOf();
    nodes[1]!.usage = fault;
    await expectUnknown(view);
    const other = storeOf();
    for (const node of other.nodes.slice(2)) node.usage = fault;
    const check = healthOf(other.view);
    expect(await afterTimeouts(Promise.all([check('ready'), check('write')]))).toEqual([true, false]);
  });

  test('jobs, migrations and replication say that they are unknown', async () => {
    const jobs = new JobBoard({ logger: quietLogger });
    jobs.hear(fault);
    for (const warnings of [
      () => jobs.delays(),
      async () => jobs.warnings(),
      migration.warnings!({
        worker: { control: { list: fault } },
        context: { config: { backend: 'filesystem' } },
        engine: {},
        remotes: {},
        identities: {},
      } as never),
      replication.warnings!({ worker: { status: fault } } as never),
    ])
      expect((await afterTimeouts(describeFindings({ ...storeOf().view, warnings }))).verdict).toBe(
        'unknown',
      );
  });
});

test('the failed disks of other hosts are unknown without the metadata', async () => {
  const state = { scan: () => Promise.reject(new UnavailableError('busy')) };
  expect(await viewFailedDisks({ state, disks: { failed: [] } } as never)()).toBeUndefined();
});

test('a disk is unknown until its node has checked it, even just after a good answer', async () => {
  const { nodes, view } = storeOf();
  expect((await describeFindings(view)).verdict).toBe('good');
  const usage = await nodes[1]!.usage();
  nodes[1]!.usage = async () => ({ ...usage, isUnchecked: true });
  await expectUnknown(view);
});

test('a loss is seen if the node records it while it is asked', async () => {
  const { nodes, view, fill, requestScan } = storeOf();
  await fill(3);
  const usage = await nodes[1]!.usage();
  nodes[1]!.usage = async () => {
    await new Promise((resolve) => setTimeout(resolve, 500));
    await requestScan(true);
    return usage;
  };
  expect((await afterTimeouts(describeFindings(view))).findings).toMatchObject([
    { problem: expect.stringMatching(/^3 objects or parts lack shards; s3d is still counting/) as string },
  ]);
});

test('a pending comparison is unknown, unless the store is small and whole', async () => {
  const { view, fill, requestScan } = storeOf();
  await requestScan(false);
  expect((await describeFindings(view)).verdict).toBe('good');
  await fill(1);
  await expectUnknown(view);
});

test.each([
  [26, 4],
  [2600, 4],
  [2600, 2000],
])(
  'a failed disk with %i shards, %i of them queued, is one warning that counts all',
  async (count, queued) => {
    const { nodes, view, fill } = storeOf();
    await fill(count, queued);
    nodes[1]!.current = 'down';
    const { objects, bytes, etaSeconds, isEstimated } = await view.repair();
    expect(Math.abs(objects / count - 1)).toBeLessThanOrEqual(count < 100 ? 0 : 0.1);
    expect([Math.round(bytes / objects), isEstimated]).toEqual([500, count > 100]);
    expect(etaSeconds).toBeGreaterThanOrEqual(Math.floor(objects / 100));
    expect((await describeFindings(view)).findings).toMatchObject([
      {
        problem: 'the disk of node 1 and database 1 on a, /mnt/1, is missing: no mark',
        effect: expect.stringContaining(`${objects} objects or parts lack shards`) as string,
        failed_disk: { role: 'node', path: '/mnt/1/shards' },
      },
      { severity: 'note', problem: expect.stringContaining('no spare node') as unknown },
    ]);
  },
);

test.each([
  ['aaaa', [], '4 of 4 disks online. Reads and writes work. 1 disk may fail.'],
  ['abcd', [], '4 of 4 disks online. Reads and writes work. 1 disk or 1 host may fail.'],
  ['aaaa', [1], '3 of 4 disks online. Reads and writes work. No further disk may fail.'],
  [
    'aaaa',
    [3],
    '3 of 4 disks online. Reads and writes work. 1 further disk may fail, but that can stop writes.',
  ],
  ['aaaa', [2, 3], '2 of 4 disks online. Reads work. Writes fail. No further disk may fail.'],
  ['aaaa', [1, 2, 3], '1 of 4 disks online. Requests fail. No further disk may fail.'],
])('on the hosts %s without the disks %j: %s', async (hosts, down, summary) => {
  const { nodes, view } = storeOf(hosts);
  for (const id of down) nodes[id]!.current = 'down';
  expect((await describeFindings(view)).summary).toBe(summary);
});

test('no node may fail before it is known which nodes share a disk', async () => {
  const { view } = storeOf('aaaa');
  const unmeasured = (await view.directories!()).map((one) => ({ ...one, device: undefined }));
  expect((await describeFindings({ ...view, directories: async () => unmeasured })).summary).toBe(
    '4 of 4 disks online. Reads and writes work. Whether a disk may fail is not known yet.',
  );
});

test('deleted objects do not count for a failed disk', async () => {
  const { state, nodes, view, fill } = storeOf();
  await fill(5);
  await state.set('objects', deletedKey(createHash('sha256').update('0').digest()), Uint8Array.of(1));
  nodes[1]!.current = 'down';
  expect((await view.repair()).objects).toBe(4);
});
