import { expect, test } from 'vitest';
import { expandRanges } from './ranges.ts';

const expand = (...nodes: object[]): Record<string, unknown>[] =>
  expandRanges('c.toml', { nodes }).settings['nodes'] as Record<string, unknown>[];

test('ids count through all disks of all hosts, and ports through the disks of each host', () => {
  expect(expand({ id: 10, host: 'node{0...1}', port: 9990, path: '/disk{1...2}', weight: 2 })).toEqual([
    { id: 10, host: 'node0', port: 9990, path: '/disk1', weight: 2 },
    { id: 11, host: 'node0', port: 9991, path: '/disk2', weight: 2 },
    { id: 12, host: 'node1', port: 9990, path: '/disk1', weight: 2 },
    { id: 13, host: 'node1', port: 9991, path: '/disk2', weight: 2 },
  ]);
});

test.each([
  ['n{9...10}', ['n9', 'n10']],
  ['n{09...10}', ['n09', 'n10']],
  ['n{3...3}', ['n3']],
  ['r{1...2}n{0...1}.x', ['r1n0.x', 'r1n1.x', 'r2n0.x', 'r2n1.x']],
  ['../{data}/{a/../b}', ['../{data}/{a/../b}']],
])('%s', (path, paths) => {
  expect(expand({ path })).toEqual(paths.map((one) => ({ path: one })));
});

test.each([
  [{ path: '/d{1..4}' }, '.path: {1..4} is no range'],
  [{ path: '/d{a...d}' }, '.path: {a...d} is no range'],
  [{ path: '/d{1...4' }, ".path: a range in '/d{1...4' lacks a brace"],
  [{ host: 'n{4...1}' }, '.host: {4...1} counts down'],
  [{ host: 'n{1...04}' }, '.host: {1...04} pads its ends differently'],
  [{ host: 'n{1...999999999}' }, '.host: the ranges give 999999999 entries; at most 1024'],
  [{ host: 'n{1...100}', path: '{1...100}' }, ': the ranges give 10000 entries'],
  [{ host: 'n{1...1023}' }, ': the ranges give 1025 entries'],
  [{ path: '{1...2}', port: 65_535 }, '.port: the ranges count from 65535 to more than 65535'],
])('refuses %j', (table, message) => {
  expect(() => expand({ host: 'a{1...2}' }, table)).toThrow(`c.toml: nodes[1]${message}`);
});
