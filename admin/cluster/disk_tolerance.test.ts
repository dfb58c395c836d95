import { expect, test } from 'vitest';
import { disksMayFail, diskToleranceLines } from './disk_tolerance.ts';

test.each([
  ['their own disks', [1, 2, 3, 4], [1, 2, 3], 1, ['1 disk', '1 disk']],
  ['five replicas', [1, 2, 3, 4], [1, 2, 3, 4, 5], 2, ['2 disks', '1 disk']],
  ['two nodes on a disk', [1, 1, 2, 2], [1, 2, 3], 1, ['1 disk', 'no disk']],
  ['one disk for all', [1, 1, 1, 1], [1, 1, 1], 1, ['no disk', 'no disk']],
  ['no replica to spare', [1, 2, 3, 4], [1, 2], 0, ['no disk', 'no disk']],
  ['PostgreSQL', [1, 2, 3, 4], [undefined], undefined, ['2 disks', '1 disk']],
  ['a spare replica that does not answer', [1, 2, 3, 4], [1, 2], 1, []],
  ['a disk that is unknown', [1, 2, 3, undefined], [1, 2, 3], 1, []],
])('counts the disks that may fail with %s', (_, ofNodes, ofReplicas, databases, expected) => {
  const health: object = {
    nodes: ofNodes.map((_, id) => ({ id, state: 'up' })),
    replication: ofReplicas.map((_, id) => ({ id, up: true })),
    protection: {
      may_fail: { nodes: 2, hosts: 0, databases },
      may_fail_for_writes: { nodes: 1, hosts: 0, databases },
    },
  };
  const directories = [
    ...ofNodes.map((device, id) => ({ role: 'node', id, host: 'a', path: '', device }) as const),
    ...ofReplicas.map((device, id) => ({ role: 'db', id, host: 'a', path: '', device }) as const),
  ];
  const lines = diskToleranceLines(health, directories);
  expect(lines.flatMap((line) => line.match(/\w+ disks?/g))).toEqual(expected);
  expect(lines.join().includes('nodes share one file system')).toBe(new Set(ofNodes).size < ofNodes.length);
});

test.each([
  [0, /^no disk may fail.*can't start without the disk of \/mnt\/0/],
  [1, /^1 disk may fail[^;]*$/],
])('the disk with base_path takes its host with it, of which %i may fail', (hosts, line) => {
  const figures = { nodes: 2, hosts, databases: 1 };
  const members = [0, 1, 2].map((id) => ({ id, state: 'up', up: true }));
  const health: object = {
    nodes: members,
    replication: members,
    protection: { may_fail: figures, may_fail_for_writes: figures },
  };
  const directories = (['node', 'db'] as const).flatMap((role) =>
    members.map(({ id }) => ({ role, id, host: 'a', path: `/mnt/${id}`, device: id, hasBasePath: id === 0 })),
  );
  expect(diskToleranceLines(health, directories).join()).toMatch(line);
});

const replicas = (...lags: number[]): object[] => lags.map((lag, id) => ({ id, up: true, lag_entries: lag }));
const archived = { archives: [{ kind: 'disks', state: 'current', spare: 4 }] };

test.each([
  [{}, /1 without a stop, 2 without a loss.*archive on the disks, 4 could/],
  [
    archived,
    /1 without a stop, 4 without a loss.*needs the config and cluster.secret, or the root password of s3d server.$/,
  ],
  [{ ...archived, recovery_files: 'complete' }, /4 without a loss.*last seconds.$/],
  [{ archives: [{ kind: 'disks', state: 'behind', spare: 4 }] }, /2 without a loss/],
  [{ archives: [{ kind: 'external', state: 'current', spare: 4 }] }, /2 without a loss/],
  [{ archives: [{ kind: 'disks', state: 'current', spare: 3 }] }, /3 without a loss/],
  [{ archives: [{ kind: 'disks', state: 'current' }] }, /2 without a loss/],
  [
    { protection: { may_fail: { nodes: 4, hosts: 0 }, may_fail_for_writes: { nodes: 3, hosts: 0 } } },
    /4 without a stop \(3 for writes\), 4 without a loss. This leaves out PostgreSQL/,
  ],
  [{ replication: replicas(0, 0, 50_000) }, /1 without a loss/],
  [{ replication: [...replicas(0, 0), { id: 2, up: false }] }, /unknown/],
  [{ ...archived, unknown: ['the archive'] }, /unknown/],
  [{ ...archived, repair: { comparing: ['node 1'] } }, /unknown/],
])('twelve disks with 8+4 and %j', (change, line) => {
  const ids = Array.from({ length: 12 }, (_, id) => id);
  const figures = { nodes: 4, hosts: 0, databases: 1 };
  const health: object = {
    nodes: ids.map((id) => ({ id, state: 'up' })),
    replication: replicas(0, 0, 0),
    protection: { may_fail: figures, may_fail_for_writes: { ...figures, nodes: 3 } },
    ...change,
  };
  const directories = ids.flatMap((id) =>
    (['node', 'db'] as const).map((role) => ({ role, id, host: 'a', path: '', device: id })),
  );
  expect(disksMayFail(health, directories)?.text ?? 'unknown').toMatch(line);
});
