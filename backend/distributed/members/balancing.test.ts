import { decode } from 'cborg';
import { describe, expect, it } from 'vitest';

import { balanceMembers, locateHost, recordCapacity } from './balancing.ts';
import { groupBySet } from '../placement/erasure_sets.ts';
import { FailureDomains } from '../placement/failure_domains.ts';
import {
  addMember,
  decodeMembers,
  encodeMembers,
  seedMembers,
  weighMember,
  type MemberSet,
} from './members.ts';
import { usableCapacity } from './usable_capacity.ts';

const terabyte = 1e12;
const rs42 = { data: 4, parity: 2 };

function cluster(disks: readonly number[], setSize?: number): MemberSet {
  const hosts = disks.flatMap((count, host) => Array.from({ length: count }, () => `h${host}`));
  return seedMembers(
    hosts.map((host, id) => ({ id, host, port: id })),
    setSize,
  );
}

const measured = (set: MemberSet, sizes: readonly number[]): MemberSet =>
  sizes.reduce((before, size, id) => recordCapacity(before, { id, bytes: size * terabyte }), set);
const weights = ({ members }: MemberSet): number[] => members.map(({ weight }) => weight);
const zoned = (set: MemberSet, ids: readonly number[]): MemberSet =>
  ids.reduce((before, id) => locateHost(before, { id, zone: `z${id}` }), set);

describe('weights by capacity', () => {
  it('follow the sizes of the disks, also of a node that joins later', () => {
    const set = addMember(balanceMembers(cluster([4])), { id: 4, host: 'new', port: 1 });
    expect(weights(measured(set, [4, 8, 4.01, 0.001, 20]))).toEqual([1, 2, 1, 0.05, 5]);
  });

  it('leave alone an upgraded cluster, a fixed weight, and a size that varies a little', () => {
    expect(measured(cluster([2]), [4, 8])).toEqual(cluster([2]));
    const set = measured(weighMember(balanceMembers(cluster([3])), { id: 1, weight: 3 }), [4, 8, 8]);
    expect(weights(set)).toEqual([1, 3, 2]);
    expect(measured(set, [4.1, 16, 7.9])).toBe(set);
    expect(balanceMembers(set)).toBe(set);
  });
});

describe('the members row', () => {
  it.each([undefined, 2])(
    'is refused by earlier versions only while it has zones (set size %s)',
    (setSize) => {
      const classic = cluster([1, 1], setSize);
      const balanced = measured(balanceMembers(classic), [4]);
      const located = locateHost(balanced, { id: 0, zone: 'a', rack: 'r' });
      const cleared = locateHost(located, { id: 0, zone: '', rack: '' });
      const all = [classic, balanced, located, cleared];
      for (const set of all) expect(decodeMembers(encodeMembers(set))).toEqual(set);
      const rows = all.map((set) => decode(encodeMembers(set)) as [number, number, unknown[][]]);
      const old = setSize === undefined ? 1 : 2;
      expect(rows.map(([version]) => version)).toEqual([old, old, 3, old]);
      const known = rows[0]![2][0]!;
      expect(rows[1]![2][0]!.slice(0, known.length)).toEqual(known);
    },
  );
});

describe('zones', () => {
  it('are set for a whole host, and count once every node has one', () => {
    const allowed = ({ members }: MemberSet) => new FailureDomains(members, rs42).allowed;
    expect(allowed(zoned(cluster([2, 2, 2]), [0, 2]))).toEqual({ node: 2, host: 1 });
    expect(allowed(zoned(cluster([2, 2, 2]), [0, 2, 4]))).toEqual({ node: 2, host: 1, zone: 1 });
  });

  it('are neither introduced nor ended by a node that joins', () => {
    const zoneOf = (set: MemberSet, node: { host: string; zone?: string }) =>
      addMember(set, { id: 9, port: 9, ...node }).members.at(-1)?.zone;
    const set = zoned(cluster([1, 1]), [0, 1]);
    expect(zoneOf(cluster([1, 1]), { host: 'new', zone: 'a' })).toBeUndefined();
    expect(zoneOf(set, { host: 'new', zone: 'a' })).toBe('a');
    expect(zoneOf(set, { host: 'h1' })).toBe('z1');
    expect(() => zoneOf(set, { host: 'new' })).toThrow('node 9 needs one too');
    expect(() => zoneOf(set, { host: 'h1', zone: 'a' })).toThrow("host h1 is in zone 'z1'");
  });

  it('are all in each erasure set', () => {
    const nodes = ['a', 'a', 'b', 'b', 'c', 'c'].map((zone, id) => ({ id, host: `h${id}`, port: 1, zone }));
    const sets = groupBySet(seedMembers(nodes, 3).members);
    expect(sets.map((set) => set.nodes.map(({ zone }) => zone).join())).toEqual(['a,b,c', 'a,b,c']);
  });
});

describe('usableCapacity', () => {
  it('tells an upgraded cluster how to fill evenly', () => {
    const set = cluster([1, 12, 12, 12, 12]);
    const classic = usableCapacity(set, rs42);
    expect(classic).toMatchObject({ isUneven: true, fullFirst: [0] });
    expect(classic.share).toBeCloseTo(6 / 49);
    expect(classic.remedy).toContain('s3d admin node balance');
    expect(usableCapacity(balanceMembers(set), rs42).share).toBeCloseTo(1);
  });

  it('is what the smallest host allows when each must have M shards', () => {
    const set = measured(balanceMembers(cluster([2, 2, 2])), [1, 1, 4, 4, 4, 4]);
    expect(usableCapacity(set, rs42)).toMatchObject({
      isUneven: true,
      fullFirst: [0, 1],
      totalBytes: 18 * terabyte,
      usableBytes: 6 * terabyte,
    });
  });

  it('is what the smallest node of each erasure set allows', () => {
    const set = measured(balanceMembers(cluster([1, 1, 1, 1], 2)), [1, 3, 2, 2]);
    expect(usableCapacity(set, { data: 1, parity: 1 }).usableBytes).toBe(6 * terabyte);
  });
});
