import { createHash } from 'node:crypto';
import { decode } from 'cborg';
import { describe, expect, it } from 'vitest';
import { decodeList } from '../../../base/bytes/cbor_record.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { completeSets, groupBySet } from './erasure_sets.ts';
import {
  addMember,
  decodeMembers,
  emptyMember,
  encodeMembers,
  finishEmptying,
  replaceMember,
  seedMembers,
  weighMember,
  type MemberSet,
} from '../members/members.ts';
import { ringPartitions, setPartitions } from './ring_ranges.ts';
import { Placer } from './placer.ts';
import { changeErasureSet } from '../members/set_changes.ts';

const at = (id: number, host = `host-${id}`) => ({ id, host, port: 1 + id, weight: 1 });
const nodes = (count: number) => Array.from({ length: count }, (_, id) => at(id));
const idsBySet = ({ members }: MemberSet) =>
  groupBySet(members).map((set) => set.nodes.map(({ id }) => id).join());
const twoSets = seedMembers(nodes(6), 3);

/** Returns the order of the nodes for 2000 fixed content IDs. */
function orders(members: readonly MemoryNode[]): number[][] {
  const placer = new Placer({ clock: systemClock, logger: quietLogger });
  return Array.from({ length: 2000 }, (_, i) => {
    const contentId = createHash('sha256').update(String(i)).digest();
    return placer
      .forWrite(members, { contentId, data: 2, parity: 1, sizeBytes: 1 })
      .first(Infinity)
      .map(({ id }) => id);
  });
}

const digestOf = (members: readonly MemoryNode[]) =>
  createHash('sha256').update(orders(members).join()).digest('hex');

describe('the free ring', () => {
  const members = nodes(9).map(({ id }) =>
    Object.assign(new MemoryNode(id, `host-${id % 4}`), { weight: 1 + (id % 3) / 2 }),
  );

  it('has the placement and the members row of all earlier versions', () => {
    expect(digestOf(members)).toBe('ed2633264b82d5a2d200d1e8ed97e393fe868ce5aea82023ed8fba6d45638f2e');
    expect(decode(encodeMembers(seedMembers(nodes(1))))).toEqual([1, 1, [[0, 'host-0', 1, 1, 0, 1]]]);
  });

  it('has partitions that match where content goes', () => {
    const { partitions, isExact } = ringPartitions(members, 3);
    const found = Map.groupBy(orders(members), (order) => order.slice(0, 3).sort().join());
    expect(isExact).toBe(true);
    expect(partitions.map(({ holders }) => holders.join())).toEqual(
      expect.arrayContaining([...found.keys()]),
    );
    for (const { holders, share } of partitions) {
      expect(Math.abs(share - (found.get(holders.join())?.length ?? 0) / 2000)).toBeLessThan(0.015);
    }
  });

  it('refuses changes that name a set', () => {
    const ring = seedMembers(nodes(3));
    expect(() => addMember(ring, { ...at(3), set: 0 })).toThrow('uses the free ring');
    expect(() => changeErasureSet(ring, { id: 0, change: 'drain' })).toThrow('uses the free ring');
  });
});

describe('the ring of sets', () => {
  it('keeps its placement from version to version', () => {
    const members = twoSets.members.map(({ id, set }) =>
      Object.assign(new MemoryNode(id), { set, setSize: 3 }),
    );
    expect(digestOf(members)).toMatchInlineSnapshot(
      `"e623cc00c8af673ff3e501c07a8b7f5576d35bdbe65d6e46fd2fba3e6c876484"`,
    );
  });

  it('weighs a set by its lightest node, and gives it at least 150 virtual nodes', () => {
    const weighed = (weight: number) => completeSets(weighMember(twoSets, { id: 4, weight }).members, 3);
    expect(weighed(0.05).map((set) => set.virtualNodes)).toEqual([3000, 150]);
    expect(setPartitions(weighed(0.05)).virtualNodes).toBe(3150);
    expect(weighed(2).map((set) => set.weight)).toEqual([1, 1]);
    const [heavy, light] = setPartitions(weighed(0.5)).partitions;
    expect(light).toMatchObject({ set: 1, holders: [3, 4, 5] });
    expect(light!.share).toBeCloseTo(1 / 3, 1);
    expect(heavy!.share + light!.share).toBeCloseTo(1, 9);
  });
});

describe('members in sets', () => {
  it('are grouped by ID and spread over hosts, in whatever order the config has them', () => {
    expect(idsBySet(seedMembers(nodes(7).reverse(), 3))).toEqual(['0,1,2', '3,4,5', '6']);
    const disks = nodes(6).map(({ id }) => at(id, `host-${id >> 1}`));
    expect(idsBySet(seedMembers(disks, 3))).toEqual(['0,2,4', '1,3,5']);
    expect(idsBySet(seedMembers([at(0), at(1), at(2, 'big'), at(3, 'big')], 2))).toEqual(['0,2', '1,3']);
    expect(idsBySet(seedMembers([...nodes(5), { ...at(5), set: 0 }], 3))).toEqual(['0,1,5', '2,3,4']);
  });

  it('fill an incomplete set, unless it is being emptied', () => {
    const seven = addMember(twoSets, at(6));
    expect(idsBySet(addMember(seven, at(7))).slice(2)).toEqual(['6,7']);
    const leaving = emptyMember(seven, { id: 6, remove: true, shards: 3 });
    expect(idsBySet(addMember(leaving, at(7))).slice(2)).toEqual(['6', '7']);
  });

  it('keep their sets through every change, in a row that earlier versions refuse', () => {
    const moved = replaceMember(addMember(twoSets, { ...at(6), set: 0 }), at(1, 'new'));
    const last = finishEmptying(emptyMember(moved, { id: 0, remove: true, shards: 3 }), [0]);
    const row = encodeMembers(last);
    expect(decodeMembers(row)).toEqual({ ...last, setSize: 3 });
    expect(idsBySet(last)).toEqual(['0,1,2,6', '3,4,5']);
    expect(() => decodeList(row, { kind: 'members', versions: [1] })).toThrow('unknown version 2');
  });

  it('leave a complete set only all together, and never the last one', () => {
    expect(() => emptyMember(twoSets, { id: 4, remove: false, shards: 3 })).toThrow(
      'without node 4, set 1 has 2 active nodes, and it needs 3',
    );
    const drained = changeErasureSet(twoSets, { id: 1, change: 'drain' });
    expect(drained.members.slice(3)).toMatchObject(Array(3).fill({ state: 'draining', sinceVersion: 2 }));
    expect(() => changeErasureSet(drained, { id: 0, change: 'remove' })).toThrow('only complete set');
    expect(() => changeErasureSet(drained, { id: 1, change: 'drain' })).toThrow('no node that is active');
    expect(() => changeErasureSet(drained, { id: 2, change: 'drain' })).toThrow('no set 2; there are 0, 1');
    const back = changeErasureSet(drained, { id: 1, change: 'activate' });
    expect(back.members).toMatchObject(Array(6).fill({ state: 'active' }));
  });
});
