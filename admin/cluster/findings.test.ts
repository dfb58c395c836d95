import { expect, it } from 'vitest';
import type { Health } from './api.ts';
import { describeRepair } from './descriptions.ts';
import { nothingToMove, nothingToRepair, type RepairView } from './cluster_view.ts';
import { findingsOf, isWhole } from './findings.ts';
import { verdictOf, type Verdict } from './verdict.ts';

const repair = (view: Partial<RepairView>): object => ({
  repair: describeRepair({ ...nothingToRepair, ...view }),
});
const node = { id: 3, host: 'c', state: 'down' };

it.each<[object, string[]]>([
  [{ nodes: [{ ...node, membership: 'drained' }], disks: [{ name: 'node 3', free_bytes: null }] }, []],
  [{ nodes: [{ ...node, membership: 'draining' }] }, ['warning: node 3 on c is down']],
  [{ disks: [{ name: 'content', free_bytes: null }] }, ["warning: the disk of 'content' does not answer"]],
  [
    { disks: [{ name: 'db 1', free_bytes: 900 * 1024 ** 2, full: false }] },
    ["warning: the disk of 'db 1' is nearly full: 900 MiB are free"],
  ],
  [
    {
      disks: [1000, 1000, 700].map((mib, id) => ({
        name: `node ${id}`,
        free_bytes: mib * 1024 ** 2,
        size_bytes: 1024 ** 3,
      })),
    },
    [
      "warning: the disk of 'node 2' is nearly full: 700 MiB are free",
      "note: less than 1 GiB fits on the disks of 'node 0', 'node 1'",
    ],
  ],
  [{ replication: [{ id: 2, up: true, lag_entries: 50 }] }, []],
  [
    { replication: [{ id: 2, up: true, lag_entries: 50_000 }] },
    ['warning: database 2 is 50000 entries behind the leader'],
  ],
  [
    { obstacles: ['a'], write_obstacles: ['a', 'b'], warnings: ['c'] },
    ['error: requests fail: a', 'error: uploads fail: b', 'warning: c'],
  ],
  [
    repair({ objects: 5, bySpare: [2, 3], reasons: ['why'] }),
    ["warning: 5 objects or parts lack shards, and 2 of them can't lose another (why)"],
  ],
  [
    repair({ rebalance: { ...nothingToMove, active: true } }),
    ['note: objects are being moved between nodes'],
  ],
  [
    {
      ...repair({ rebalance: { ...nothingToMove, crowded: 30, fullNodes: [3, 4] } }),
      notes: ['one replica'],
    },
    [
      'warning: 30 objects or parts are less protected, with too many shards in one host, rack or zone',
      'warning: shards wait for room: node 3, node 4 are full',
      'note: one replica',
    ],
  ],
])('finds in %j: %j', (answer, expected) => {
  expect(findingsOf(answer as Health).map(({ severity, problem }) => `${severity}: ${problem}`)).toEqual(
    expected,
  );
});

it('does not advise deleting objects for the full disk of a database', () => {
  const answer: object = {
    write_obstacles: ["the disk of the database's leader is full"],
    disks: ['db 1', 'node 1'].map((name) => ({ name, free_bytes: 5, full: true })),
  };
  expect(findingsOf(answer as Health).map(({ remedy }) => remedy?.split(',')[0])).toEqual([
    'enlarge the disk',
    'enlarge the disk',
    'add space',
  ]);
});

const failed = { role: 'node', id: 3, host: 'c', path: '/mnt/my disk', state: 'missing', reason: 'no mark' };

it.each(['/mnt/b/.s3d.sys', '/mnt/b/.s3d.sys/db'])(
  'advises to replace the folder of the line for %s',
  (path) => {
    const answer: object = { failed_disks: [{ ...failed, path }] };
    expect(findingsOf(answer as Health)[0]?.remedy).toContain('run `s3d disk replace /mnt/b` on c');
  },
);

it('names a failed disk instead of advising to start a process that runs', () => {
  const answer: object = {
    nodes: [node, { ...node, id: 4 }],
    replication: [3, 4].map((id) => ({ id, up: false })),
    failed_disks: [failed, { ...failed, role: 'db', id: 4, path: '/mnt/a\nb', state: 'opening' }],
  };
  expect(findingsOf(answer as Health)).toMatchObject([
    {
      severity: 'warning',
      problem: 'the disk of node 3 on c, /mnt/my disk, is missing: no mark',
      remedy: expect.stringContaining("run `s3d disk replace '/mnt/my disk'` on c") as string,
    },
    {
      problem: 'the disk of database 4 on c, /mnt/a\\nb, is still being opened: no mark',
      remedy: 'wait; it is used as soon as it has been read',
    },
    { problem: 'database 3 does not answer' },
    { problem: 'node 4 on c is down' },
  ]);
});

it('advises one command for the node and the replica of one disk', () => {
  const answer: object = {
    failed_disks: ['/mnt/b/shards', '/mnt/b/db', '/mnt/c/db'].map((path) => ({ ...failed, path })),
  };
  const paths = findingsOf(answer as Health).map(({ remedy = '' }) => /replace (\S+)`/.exec(remedy)?.[1]);
  expect(paths).toEqual(['/mnt/b', '/mnt/c/db']);
});

it('advises room, and no new disk, for one that is too full to be opened', () => {
  const answer: object = {
    failed_disks: [{ ...failed, reason: 'IO error: MANIFEST: No space left on device' }],
  };
  const [finding] = findingsOf(answer as Health);
  expect(finding?.remedy).toMatch(/^free space on that disk/);
  expect(finding?.failed_disk).toBeUndefined();
});

it('warns until a replaced disk has its shards and its vote again', () => {
  const answer: object = {
    replication: [{ id: 2, role: 'learner', up: true, lag_entries: 0 }],
    protection: { may_fail: { databases: 0 }, at_best: { databases: 1 }, nodes_with_losses: [1] },
  };
  expect(findingsOf(answer as Health)).toMatchObject([
    { severity: 'warning', problem: 'node 1 has lost shards, which are being looked for and rebuilt' },
    { severity: 'warning', problem: 'a database is catching up, and does not vote yet' },
  ]);
});

it.each([
  ['up', 'repair needs about 0 s; stop no node until then'],
  ['down', 'repair needs about 0 s once the nodes are up; stop no node until then'],
])('says when repair ends while a node is %s', (state, remedy) => {
  const answer: object = { ...repair({ objects: 1 }), nodes: [{ ...node, state }] };
  expect(findingsOf(answer as Health).at(-1)?.remedy).toBe(remedy);
});

it.each<[object, boolean]>([
  [{ warnings: ['a certificate ends soon'] }, true],
  [{ failed_disks: [failed] }, false],
  [{ nodes: [node] }, false],
  [{ replication: [{ id: 2, up: false }] }, false],
  [repair({ objects: 1 }), false],
  [{ protection: null }, false],
  [{ protection: { may_fail: {}, at_best: {}, nodes_with_losses: [1], unverified: [] } }, false],
  [{ protection: { may_fail: {}, at_best: {}, nodes_with_losses: [], unverified: ['x'] } }, false],
])('says whether %j is whole', (answer, expected) => {
  expect(isWhole({ ...repair({}), ...answer })).toBe(expected);
});

it.each<[object, Verdict]>([
  [{ repair: null }, 'unknown'],
  [{ ...repair({}), protection: null }, 'unknown'],
  [repair({ comparing: ['node 1: it did not stop in order'] }), 'unknown'],
  [repair({ rebalance: { ...nothingToMove, unchecked: true } }), 'unknown'],
  [{ ...repair({}), nodes: [{ ...node, state: 'up', shards: null }] }, 'unknown'],
  [{ repair: null, nodes: [node] }, 'bad'],
  [{ ...repair({}), nodes: [{ ...node, state: 'up', shards: 5 }] }, 'good'],
])('judges an earlier version by what it reports: %j is %s', (answer, verdict) => {
  expect(verdictOf(findingsOf(answer as Health))).toBe(verdict);
});

it('names the recovery when the database has stopped, also after its disks were replaced', () => {
  const obstacles = ['the metadata database does not answer: there is no leader'];
  for (const disks of [[failed], []]) {
    const answer: object = { obstacles, failed_disks: disks };
    expect(findingsOf(answer as Health)[0]?.remedy).toContain("stop s3d and run 's3d recover'");
  }
});

it('gives no advice that cannot help', () => {
  const remedyOf = (answer: object) => findingsOf(answer as Health)[0]?.remedy;
  expect(remedyOf({ obstacles: ['1 shard nodes are up; reading needs 2'], failed_disks: [failed] })).toBe(
    'bring the failed disks back',
  );
  expect(remedyOf({ disks: [{ name: 'node 3', free_bytes: 1e8, size_bytes: 1e8, full: true }] })).toMatch(
    /^take a larger disk/,
  );
  const rebalance = { full_nodes: [3] };
  expect(remedyOf({ repair: { objects: 1, eta_s: 2, by_spare: [], reasons: [], rebalance } })).toContain(
    'about 2 s once the nodes have room',
  );
});
