import { ringOfSets, type CompleteSet } from './erasure_sets.ts';
import { Ring, type RingMember } from './placement.ts';

/** All ranges of the ring whose content belongs on the same nodes. */
export interface Partition {
  /** Erasure set of the holders. Absent on the free ring. */
  readonly set?: number;
  /** Share of all content, from 0 to 1. */
  readonly share: number;
  /** Node IDs in ascending order. */
  readonly holders: readonly number[];
}

/** Division of a ring into partitions. */
interface Partitioning {
  readonly virtualNodes: number;
  /** False if the partitions are estimated from a sample of the ring. */
  readonly isExact: boolean;
  /** Partitions, the largest first. */
  readonly partitions: readonly Partition[];
}

/** Limit for ranges times nodes, because finding the holders of a range may rank all nodes. Enough for 16 usual nodes. */
const maxWork = 16 * 16 * 512;

/** Returns the partitions of the free ring for content with this number of shards. `ring` orders the nodes. */
export function ringPartitions(
  nodes: readonly RingMember[],
  shards: number,
  ring = new Ring(nodes),
): Partitioning {
  const step = Math.max(1, Math.ceil((ring.virtualNodes * nodes.length) / maxWork));
  const byHolders = new Map<string, Partition>();
  let sampled = 0;
  for (const { end, share } of ring.ranges(step)) {
    const holders = ring
      .orderAt(end)
      .first(shards)
      .map(({ id }) => id)
      .sort((a, b) => a - b);
    const key = holders.join();
    byHolders.set(key, { holders, share: share + (byHolders.get(key)?.share ?? 0) });
    sampled += share;
  }
  const partitions = [...byHolders.values()].map(({ holders, share }) => ({
    holders,
    share: share / sampled,
  }));
  return { virtualNodes: ring.virtualNodes, isExact: step === 1, partitions: partitions.sort(largestFirst) };
}

/** Returns the partitions of a ring of erasure sets: one for each set. */
export function setPartitions(sets: readonly CompleteSet<RingMember>[]): Partitioning {
  const ring = ringOfSets(sets);
  const shares = new Map<number, number>();
  for (const { owner, share } of ring.ranges()) shares.set(owner, share + (shares.get(owner) ?? 0));
  const partitions = sets.map(({ id, nodes }) => ({
    set: id,
    share: shares.get(id) ?? 0,
    holders: nodes.map((node) => node.id),
  }));
  return { virtualNodes: ring.virtualNodes, isExact: true, partitions: partitions.sort(largestFirst) };
}

function largestFirst(a: Partition, b: Partition): number {
  return b.share - a.share;
}
