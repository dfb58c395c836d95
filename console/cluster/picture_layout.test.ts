import { expect, test } from 'vitest';
import { scaleOf, sharedDomain } from './picture_layout.ts';

test.each([
  [1, 4, 'large'],
  [4, 1, 'large'],
  [1, 5, 'medium'],
  [8, 4, 'medium'],
  [5, 6, 'small'],
  [1, 60, 'small'],
  [42, 12, 'tiny'],
  [100, 1, 'tiny'],
])('%i hosts with %i disks each get %s tiles', (hosts, disks, scale) => {
  expect(scaleOf(Array.from({ length: hosts }, () => disks))).toBe(scale);
});

test.each([
  [['a.example.net', 'b.example.net'], '.example.net'],
  [['a.east.net', 'a.west.net'], ''],
  [['a.example.net', 'b'], ''],
  [['10.0.0.1', '11.0.0.1'], ''],
  [['a.example.net'], ''],
])('the hosts %j share the domain %j', (hosts, domain) => {
  expect(sharedDomain(hosts)).toBe(domain);
});
