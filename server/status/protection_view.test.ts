import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { describeNodes } from '../../admin/cluster/examination.ts';
import { encodeLocator } from '../../backend/distributed/locator.ts';
import { crowdedOperation, repairOperation } from '../../backend/distributed/transfer/repair_rows.ts';
import { scanWanted } from '../../backend/distributed/repair/scan_cursor.ts';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { encodeContent } from '../../backend/engine/rows/content_row.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { given } from '../../base/given.ts';
import type { Operation } from '../../s3db/database.ts';
import { isHealed } from '../../cmd/commands/maintenance/heal.ts';
import { nodeStatus } from '../../cmd/commands/nodes/node_status.ts';
import { clusterMetrics } from '../gateway/metrics.ts';
import { createRegistry } from '../metrics/registry.ts';
import { distributedView } from './distributed_view.ts';
import { startTolerance } from './tolerance_line.ts';

interface Layout {
  /** Host of each node, one letter each. The same holds for zones and database replicas. */
  readonly hosts: string;
  readonly zones?: string;
  readonly dbs?: string;
  readonly rs: readonly [number, number];
  readonly storageClass?: readonly [number, number];
  readonly down?: readonly number[];
  readonly downDbs?: readonly number[];
}

const codeOf = ([data, parity]: readonly [number, number]) => ({ data, parity });

function clusterOf({ hosts, zones, dbs = 'abc', rs, storageClass, down = [], downDbs = [] }: Layout) {
  const places = hosts.split('').map((host, id) => ({ id, host, ...given({ zone: zones?.[id] }) }));
  const nodes = places.map((place) =>
    Object.assign(new MemoryNode(place.id), place, {
      freeBytes: 2 ** 40,
      current: down.includes(place.id) ? 'down' : 'up',
    }),
  );
  const members = places.map(
    (place) => ({ ...place, port: 1, weight: 1, state: 'active', sinceVersion: 1 }) as const,
  );
  const replicas = dbs.split('').map((host, id) => ({ id, host, port: 1, raftPort: 2 }));
  const state = new MemoryState();
  const sources = {
    clusterId: 'c',
    nodes: () => nodes,
    members: () => ({ version: 1, members }),
    replicas: () => replicas,
    databases: async () =>
      replicas.map(({ id }) => ({ id, role: 'follower', up: !downDbs.includes(id) }) as const),
    state,
    rs: codeOf(rs),
    storageClasses: storageClass === undefined ? [] : [codeOf(storageClass)],
    repairRate: () => 1000,
  };
  const apply = (...operations: Operation[]) => state.batch({ conditions: [], operations });
  const store = async (placement: readonly number[], code = rs) => {
    const content = {
      ...codeOf(code),
      sizeBytes: 9,
      blockSizeBytes: 9,
      layout: 0,
      contentId: randomBytes(32),
      placement,
    };
    const locator = encodeLocator(content);
    await state.set('objects', content.contentId, encodeContent({ sizeBytes: 9, locator }));
    return { content, locator };
  };
  const view = () => distributedView(sources);
  const answer = () => describeNodes(view());
  const status = async () => nodeStatus(await answer()).join('\n');
  const healed = async () => isHealed((await answer()).repair!);
  return { sources, apply, store, view, status, healed, protection: () => view().protection!() };
}

const threeByThree = { hosts: 'aaabbbccc', rs: [4, 2] } as const;
const inZones = { hosts: 'abcdef', zones: 'xxyyzz', rs: [4, 2] } as const;

test.each<[string, Layout, object]>([
  ['three hosts', threeByThree, { node: 2, host: 1, database: 1 }],
  ['4, 1 and 1 disks', { hosts: 'aaaabc', rs: [3, 2] }, { node: 2, host: 0, database: 1 }],
  ['a node down', { ...threeByThree, down: [0] }, { node: 1, host: 0, database: 1 }],
  ['a host down', { ...threeByThree, down: [6, 7, 8], downDbs: [2] }, { node: 0, host: 0, database: 0 }],
  ['too much down', { ...threeByThree, down: [0, 1, 3] }, { node: -1, host: -1, database: 1 }],
  ['a database down', { ...threeByThree, downDbs: [0] }, { node: 2, host: 0, database: 0 }],
  ['a weaker storage class', { ...threeByThree, storageClass: [5, 1] }, { node: 1, host: 0, database: 1 }],
  ['three replicas on five hosts', { hosts: 'abcde', rs: [3, 2] }, { node: 2, host: 1, database: 1 }],
  ['PostgreSQL', { hosts: 'abcde', dbs: '', rs: [3, 2] }, { node: 2, host: 2 }],
  ['a replica in each zone', { ...inZones, dbs: 'ace' }, { node: 2, host: 1, zone: 1, database: 1 }],
  ['two replicas in a zone', { ...inZones, dbs: 'abc' }, { node: 2, host: 1, zone: 0, database: 1 }],
  ['a replica in an unknown zone', { ...inZones, dbs: 'acq' }, { node: 2, host: 1, zone: 0, database: 1 }],
])('what may fail with %s', async (_name, layout, reads) => {
  expect((await clusterOf(layout).protection()).reads).toEqual(reads);
});

test('objects with three shards on a host are counted, and no host may fail', async () => {
  const { apply, store, status, healed, view, sources } = clusterOf(threeByThree);
  expect(await healed()).toBe(true);
  expect(await status()).toContain(
    'where it belongs\n2 nodes, 1 host or 1 database may fail now with all objects',
  );
  const { content, locator } = await store([0, 1, 2, 3, 4, 5]);
  expect(await status()).toMatch(
    /0 hosts or 1 database may fail now with all[^]*not all placements have been checked/,
  );
  expect(await healed()).toBe(false);
  await apply(crowdedOperation(content, locator));
  expect(await status()).toMatch(
    /1 object has too many shards[^]*1 host or 1 database may fail once[^]*1 object is less/,
  );
  expect(await status()).not.toContain('where it belongs');
  expect(await startTolerance(sources)).toMatch(/2 nodes or 0 hosts may fail.*; 1 object is less protected/);
  expect(await view().protectionOf!(content, [0, 1, 2, 3, 4])).toEqual({
    mayFail: { node: 1, host: 0, database: 1 },
    isCrowded: true,
  });

  await apply(repairOperation(content, { locator, missing: [0] }));
  const registry = createRegistry();
  clusterMetrics(registry, { view: view(), skewsMs: () => new Map() });
  expect((await registry.metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      's3d_tolerated_failures{kind="node",operation="read"} 1',
      's3d_tolerated_failures{kind="host",operation="read"} 0',
      's3d_tolerated_failures{kind="host",operation="write"} 1',
      's3d_crowded_objects 1',
      's3d_less_protected_objects 1',
      's3d_protection_verified 0',
    ]),
  );
});

test('a node that has lost its shards counts as failed until it has been compared', async () => {
  const { apply, store, protection } = clusterOf(threeByThree);
  await store([0, 1, 3, 4, 6, 7]);
  await apply(scanWanted({ node: 1, why: 'asked', nonce: randomBytes(8) }));
  expect(await protection()).toMatchObject({
    reads: { node: 2 },
    unverified: [expect.stringContaining('compared')],
  });
  await apply(scanWanted({ node: 1, why: 'empty', isLoss: true, nonce: randomBytes(8) }));
  expect(await protection()).toMatchObject({ reads: { node: 1, host: 0 }, nodesWithLosses: [1] });
});

describe('the start line', () => {
  test('keeps its words, and promises no host with 4, 1 and 1 disks', async () => {
    expect(await startTolerance(clusterOf({ hosts: 'aaaabc', rs: [3, 2] }).sources)).toBe(
      'RS(3,2) on 6 nodes on 3 hosts: 2 nodes or 0 hosts may fail with all objects readable, 2 nodes with writes going on; 1 of 3 databases may fail',
    );
  });

  test('says that writes need every host, as the status does', async () => {
    const { sources, status } = clusterOf({ hosts: 'aaaabbbbcccc', rs: [8, 4] });
    expect(await startTolerance(sources)).toMatch(/or 1 host may fail.*; writes can stop without one host$/);
    expect(await status()).toContain(
      '3 nodes, 0 hosts or 1 database may fail now with writes going on: one more failed host can stop them',
    );
  });

  test('counts a failed disk, and mentions a node that is still awaited', async () => {
    const { sources } = clusterOf({ ...inZones, dbs: 'ace', down: [0, 5] });
    const disk = { id: 0, host: 'a', path: '/a', state: 'missing', reason: '' } as const;
    expect(
      await startTolerance(sources, [
        { ...disk, role: 'node' },
        { ...disk, role: 'db' },
      ]),
    ).toMatch(
      /1 node or 0 hosts may fail.*; 0 of 3 databases may fail; 0 zones may fail; this counts on 1 node/,
    );
  });

  test('counts a code that only stored objects have', async () => {
    const { sources, store } = clusterOf({ hosts: 'abcde', rs: [3, 2] });
    await store([0, 1, 2, 3, 4], [4, 1]);
    expect(await startTolerance(sources)).toMatch(
      /1 node or 1 host may fail.*includes objects with RS\(4,1\)/,
    );
  });
});

test.each<[Layout, string | undefined]>([
  [
    { hosts: 'aaaa', dbs: 'a', rs: [2, 2] },
    'the loss of 1 disk can take all its replicas, while the content survives the loss of 2 disks',
  ],
  [{ hosts: 'aaaa', dbs: 'aaa', rs: [2, 2] }, undefined],
  [{ hosts: 'aaaa', dbs: 'a', rs: [4, 0] }, undefined],
  [{ hosts: 'aaaa', dbs: '', rs: [2, 2] }, undefined],
  [{ hosts: 'aaaaaaaa', dbs: 'aaa', rs: [4, 4] }, 'the loss of 3 disks can take all its replicas'],
  [threeByThree, undefined],
  [{ hosts: 'abcde', dbs: 'abcde', rs: [3, 2] }, undefined],
  [{ ...threeByThree, dbs: 'aab' }, 'the loss of 1 host can stop it'],
  [{ ...inZones, dbs: 'abc' }, 'the loss of 1 zone can stop it'],
])('the note about the metadata of %j: %s', async (layout, note) => {
  const notes = (await clusterOf(layout).view().notes!()).filter((line) => line.startsWith('the metadata'));
  expect(notes).toEqual(note === undefined ? [] : [expect.stringContaining(note)]);
});

test.each<[Layout, string | undefined]>([
  [{ hosts: 'aaaaaaaa', dbs: 'aaa', rs: [4, 4] }, undefined],
  [{ hosts: 'aaaa', dbs: 'a', rs: [2, 2] }, 'the loss of 1 disk can stop it'],
  [{ hosts: 'aaaaaaaa', dbs: 'aaa', rs: [6, 2], storageClass: [4, 4] }, '3 disks can take all its replicas'],
])('beside a current archive, the note about the metadata of %j: %s', async (layout, note) => {
  const view = distributedView({ ...clusterOf(layout).sources, hasArchive: async () => true });
  expect(await view.notes!()).toEqual(note === undefined ? [] : [expect.stringContaining(note)]);
});

test.each<[Layout, string | undefined]>([
  [{ hosts: 'aaaa', rs: [2, 2] }, undefined],
  [{ hosts: 'aaaa', rs: [2, 2], down: [1] }, 'an object needs 4 nodes, and 3 are left'],
  [{ hosts: 'aaaaa', rs: [2, 2], down: [1] }, undefined],
  [{ hosts: 'aaaaa', rs: [2, 2], down: [1, 2] }, 'the store has no spare node'],
  [{ hosts: 'aa', rs: [2, 0], down: [1] }, undefined],
])('the note about spare nodes of %j: %s', async (layout, note) => {
  const notes = await clusterOf({ ...layout, dbs: 'aaa' }).view().notes!();
  expect(notes).toEqual(note === undefined ? [] : [expect.stringContaining(note)]);
});

test('the nodes of another erasure set are no spares', async () => {
  const { sources } = clusterOf({ hosts: 'aaaaaa', dbs: 'aaa', rs: [2, 1], down: [4] });
  const members = sources.members().members.map((one) => ({ ...one, set: Math.floor(one.id / 3) }));
  const view = distributedView({ ...sources, members: () => ({ version: 1, setSize: 3, members }) });
  expect(await view.notes!()).toEqual([expect.stringContaining('erasure set 1 has no spare node')]);
});

test('the status gives the usable capacity where the weights cannot be met', async () => {
  expect(await clusterOf({ hosts: 'aaaaaabbbbbbcc', rs: [4, 2] }).status()).toContain(
    'the usable capacity is 43% (6.00 TiB, room for 4.00 TiB of objects), limited by nodes 12, 13;',
  );
  expect(await clusterOf(threeByThree).status()).not.toContain('usable capacity');
  const { sources } = clusterOf({ hosts: 'aaaaaabbbbbbcc', rs: [4, 2] });
  const directories = async () =>
    [{ role: 'node', id: 12, host: 'c', path: '/mnt/one/.s3d.sys/shards' }] as const;
  expect(String(await distributedView({ ...sources, directories }).notes!())).toContain(
    'nodes 12 (/mnt/one on c), 13;',
  );
});

test('zones are the last column, and count only once every node has one', async () => {
  expect(await clusterOf(inZones).status()).toMatch(/^node .* free +zone\n0 .* x\n/);
  const { reads } = await clusterOf({ ...inZones, zones: 'xxyyz', dbs: 'ace' }).protection();
  expect(reads).toEqual({ node: 2, host: 1, database: 1 });
});
