import { describe, expect, it } from 'vitest';

import { domainsFor, FailureDomains, type DomainNode } from './failure_domains.ts';

/** Returns nodes with the IDs 0, 1, 2 ... on hosts with these numbers of disks, each host in the zone at its index. */
function hosts(disks: readonly number[], zones = ''): DomainNode[] {
  return disks
    .flatMap((count, host) => Array.from({ length: count }, () => ({ host: `h${host}`, zone: zones[host] })))
    .map((node, id) => ({ ...node, id }));
}

const rs42 = { data: 4, parity: 2 };

describe('FailureDomains', () => {
  it.each([
    { disks: [3, 3, 3], data: 4, parity: 2, limit: 2, host: 1 },
    { disks: [2, 2, 2, 2, 2], data: 3, parity: 2, limit: 1, host: 2 },
    { disks: [1, 12, 12, 12, 12], data: 4, parity: 2, limit: 2, host: 1 },
    { disks: [4, 4, 4, 4], data: 8, parity: 4, limit: 4, host: 1 },
    { disks: [4, 1, 1], data: 3, parity: 2, limit: 3, host: 0 },
    { disks: [4], data: 2, parity: 2, limit: 4, host: 0 },
    { disks: [2, 2], data: 2, parity: 0, limit: 1, host: 0 },
  ])('gives RS($data,$parity) on $disks disks at most $limit shards a host', (row) => {
    const domains = new FailureDomains(hosts(row.disks), row);
    expect(domains.limits.host).toBe(row.limit);
    expect(domains.allowed).toEqual({ node: row.parity, host: row.host });
  });

  it('protects against the loss of a zone before that of a second host', () => {
    const domains = new FailureDomains(hosts([2, 2, 2, 2, 2, 2], 'aaaabc'), rs42);
    expect(domains.allowed).toEqual({ node: 2, host: 1, zone: 1 });
  });

  it('gives up no host for zones that cannot fail anyway', () => {
    const domains = new FailureDomains(hosts([4, 4, 4, 4, 4, 4], 'aaaaab'), rs42);
    expect(domains.allowed).toEqual({ node: 2, host: 2, zone: 0 });
  });

  it('judges content by where its shards are', () => {
    const domains = new FailureDomains(hosts([3, 3, 3]), rs42);
    expect(domains.toleranceOf([0, 1, 3, 4, 6, 7])).toEqual({ node: 2, host: 1 });
    expect(domains.toleranceOf([0, 1, 2, 3, 4, 5])).toEqual({ node: 2, host: 0 });
    expect(domains.toleranceOf([0, 1, 3, 4, 6, null])).toEqual({ node: 1, host: 0 });
    expect(domains.toleranceOf([0, 1, 3, 99, null, null])).toEqual({ node: -1, host: -1 });
    expect(domains.isLessProtected([0, 1, 3, 4, 6, 7])).toBe(false);
    expect(domains.isLessProtected([0, 1, 2, 3, 4, 6])).toBe(true);
  });

  it('chooses within the limits, and beyond them as little as possible', () => {
    const nodes = hosts([4, 4, 4]);
    const domains = new FailureDomains(nodes, rs42);
    const choose = (staying: number[], candidates: DomainNode[]): number[] =>
      domains.choose({ staying, candidates, count: 6 - staying.length }).map(({ id }) => id);
    expect(choose([0, 1, 4, 5, 8], nodes)).toEqual([9]);
    expect(choose([], nodes.slice(0, 8))).toEqual([0, 1, 4, 5, 2, 6]);
    expect(choose([0, 1], nodes.slice(0, 3))).toEqual([2]);
  });

  it('rather puts two shards on a host than three in a zone', () => {
    const nodes = hosts([2, 2, 1, 1, 1, 1, 1], 'aabbbcc');
    const candidates = nodes.filter(({ id }) => id === 6 || id === 1).reverse();
    const chosen = new FailureDomains(nodes, rs42).choose({ staying: [0, 4, 5, 7, 8], candidates, count: 1 });
    expect(chosen.map(({ id }) => id)).toEqual([1]);
  });

  it('expects of content only what its erasure set allows', () => {
    const nodes = hosts([3, 1, 1, 1]).map((node) => ({ ...node, set: node.id < 3 ? 0 : 1 }));
    const allowed = (placement: number[]): number =>
      domainsFor(nodes, { data: 2, parity: 1, placement }).allowed.host;
    expect([allowed([0, 1, 2]), allowed([3, 4, 5])]).toEqual([0, 1]);
  });
});
