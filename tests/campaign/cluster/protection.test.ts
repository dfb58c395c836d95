import { expect, test } from 'vitest';
import { toleranceOf } from './protection.ts';

/** Node 12 is the third disk of host 1. Hosts 1 and 2 are in one zone. */
const hostOf = (node: number): { host: string } => ({ host: String(Math.floor(node / 10)) });
const placeOf = (node: number): { host: string; zone: string } => ({
  ...hostOf(node),
  zone: node < 30 ? 'a' : hostOf(node).host,
});

test('the worst content decides what may fail', () => {
  const spread = [10, 11, 20, 21, 30, 31];
  const code = { data: 4, placeOf: hostOf };
  expect(toleranceOf({ ...code, holders: [spread] })).toEqual({ nodes: 2, hosts: 1 });
  expect(toleranceOf({ ...code, holders: [spread, [10, 11, 12, 20, 21, 22]] })).toEqual({
    nodes: 2,
    hosts: 0,
  });
  expect(toleranceOf({ ...code, holders: [spread, spread.slice(1)] })).toEqual({ nodes: 1, hosts: 0 });
  expect(toleranceOf({ ...code, holders: [spread.slice(3)] })).toEqual({ nodes: -1, hosts: -1 });
});

test('a zone fails with all its hosts', () => {
  expect(toleranceOf({ holders: [[10, 20, 30, 31, 40]], data: 3, placeOf })).toEqual({
    nodes: 2,
    hosts: 1,
    zones: 1,
  });
  expect(toleranceOf({ holders: [[10, 11, 20, 30, 40]], data: 3, placeOf })).toEqual({
    nodes: 2,
    hosts: 1,
    zones: 0,
  });
});

test('a host may not fail if the database needs it', () => {
  const remains = { holders: [[10, 20, 30, 40, 50]], data: 3, placeOf: hostOf };
  const withReplicas = (...nodes: number[]) =>
    toleranceOf({ ...remains, database: { places: nodes.map(hostOf), quorum: 2 } });
  expect(toleranceOf(remains)).toEqual({ nodes: 2, hosts: 2 });
  expect(withReplicas(10, 20, 30)).toEqual({ nodes: 2, hosts: 1 });
  expect(withReplicas(10, 11, 30)).toEqual({ nodes: 2, hosts: 0 });
});
