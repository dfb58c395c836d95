import { expect, test } from 'vitest';
import type { ShardNode } from '../../admin/cluster/api.ts';
import { filtered, hostsOf } from './disk_tree.ts';

const nodes = Array.from({ length: 500 }, (_, id): ShardNode => {
  const place = { host: `host${Math.floor(id / 10)}`, zone: `zone${Math.floor(id / 100)}`, set: id % 50 };
  const space = { used_bytes: 1, free_bytes: 1, shards: 1 };
  const membership = id === 7 ? 'drained' : id === 8 ? 'removed' : 'active';
  return {
    id,
    ...place,
    ...space,
    port: 1,
    weight: 1,
    membership,
    state: [7, 345].includes(id) ? 'down' : 'up',
  };
});
const failed = {
  role: 'db',
  id: 1,
  host: 'host34',
  path: '/mnt/a/db',
  state: 'missing',
  reason: '',
} as const;
const hosts = hostsOf({ nodes, db: [{ id: 1, up: false, role: 'unknown' }], failed_disks: [failed] }, []);

test('faults come first among zones, hosts and disks, and a drained node that is off is none', () => {
  expect(hosts.slice(0, 3).map(({ name, faults }) => `${name} ${faults}`)).toEqual([
    'host34 2',
    'host30 0',
    'host31 0',
  ]);
  expect(hosts[0]?.rows.slice(0, 3).map(({ name, state }) => `${name} ${state}`)).toEqual([
    'Node 345 down',
    'Database 1 missing',
    'Node 340 up',
  ]);
  expect(hosts[10]).toMatchObject({ name: 'host0', faults: 0, rows: { length: 9 } });
});

test.each([
  ['node 3', 1],
  ['set 1', 10],
  ['/MNT/a', 1],
  ['zone2', 100],
  ['drained', 1],
  ['', 500],
])('the filter %j leaves %i disks', (text, count) => {
  expect(filtered(hosts, text).flatMap(({ rows }) => rows)).toHaveLength(count);
});
