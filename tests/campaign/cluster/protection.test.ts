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
  expect(toleranceOf([spread], code)).toEqual({ nodes: 2, hosts: 1 });
  expect(toleranceOf([spread, [10, 11, 12, 20, 21, 22]], code)).toEqual({ nodes: 2, hosts: 0 });
  expect(toleranceOf([spread, spread.slice(1)], code)).toEqual({ nodes: 1, hosts: 0 });
  expect(toleranceOf([spread.slice(3)], code)).toEqual({ nodes: -1, hosts: -1 });
});

test('a zone fails with all its hosts', () => {
  expect(toleranceOf([[10, 20, 30, 31, 40]], { data: 3, placeOf })).toEqual({ nodes: 2, hosts: 1, zones: 1 });
  expect(toleranceOf([[10, 11, 20, 30, 40]], { data: 3, placeOf })).toEqual({ nodes: 2, hosts: 1, zones: 0 });
});
