import { expect, test } from 'vitest';
import type { Finding } from '../../admin/cluster/api.ts';
import { groupsOf } from './finding_groups.ts';

const warning = (problem: string): Finding => ({
  severity: 'warning',
  problem,
  remedy: 'add space',
  commands: [],
});
const failed = (role: 'node' | 'db', path: string): Finding => ({
  ...warning(path),
  failed_disk: { role, id: 1, host: 'h', path, state: 'missing', reason: '' },
});

test('failed disks come first, each once, and findings with one remedy are one', () => {
  const disks = [
    failed('db', '/a/db'),
    failed('node', '/a/shards'),
    failed('node', '/b'),
    failed('node', '/c'),
  ];
  const groups = groupsOf([warning('full 1'), ...disks, warning('full 2')]);
  expect(groups.map((group) => group.map(({ problem }) => problem).join())).toEqual([
    '/a/shards,/a/db',
    '/b',
    '/c',
    'full 1,full 2',
  ]);
});
