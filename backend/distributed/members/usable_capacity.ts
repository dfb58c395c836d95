import type { CodeShape } from '../erasure/codec.ts';
import { balancedShares } from '../placement/balanced_ring.ts';
import { completeSets } from '../placement/erasure_sets.ts';
import { takesShards, type Member, type MemberSet } from './members.ts';
import { divide, nodeShares, takerOf } from '../placement/shares.ts';

/** Below this share, more capacity is lost than chance and the usual differences between disks explain. */
const evenShare = 0.8;

/** How much of the active nodes' capacity can be filled with every shard in its place. */
export interface UsableCapacity {
  /** Share of the capacity, from 0 to 1, that is filled when the first node is full. */
  readonly share: number;
  /** Capacity and the part of it that `share` stands for, parity included. Absent unless that of every node is known. */
  readonly totalBytes?: number;
  readonly usableBytes?: number;
  /** IDs of the nodes that are full first. */
  readonly fullFirst: readonly number[];
  /** Whether the weights can't be met, so that the operator should be told. */
  readonly isUneven: boolean;
  /** What the operator can do about it. */
  readonly remedy: string;
}

/**
 * Returns the usable capacity for content with this code. Nodes of incomplete erasure sets don't count. The weights
 * stand for the capacities unless all of these are known.
 */
export function usableCapacity(
  set: MemberSet,
  code: CodeShape,
  capacityOf: (id: number) => number | undefined = () => undefined,
): UsableCapacity {
  const active = set.members.filter(takesShards);
  const groups =
    set.setSize === undefined ? [{ nodes: active, weight: 1 }] : completeSets(active, set.setSize);
  const shares = new Map(
    groups.flatMap(({ nodes, weight }) =>
      (set.isBalanced === true ? nodeShares(balancedShares(nodes, code)) : classicShares(nodes, code)).map(
        ([id, shards]) => [id, shards * weight] as const,
      ),
    ),
  );
  const used = active.filter(({ id }) => shares.has(id));
  const bytesOf = ({ id, capacityBytes = 0 }: Member): number =>
    capacityBytes > 0 ? capacityBytes : (capacityOf(id) ?? 0);
  const isKnown = used.length > 0 && used.every((member) => bytesOf(member) > 0);
  const nodes = used.map((member) => {
    const size = isKnown ? bytesOf(member) : member.weight;
    return { id: member.id, size, objects: size / (shares.get(member.id) ?? 0) };
  });
  const total = sum(nodes.map(({ size }) => size));
  const objects = Math.min(...nodes.map((node) => node.objects));
  const share = nodes.length === 0 ? 1 : Math.min(1, (objects * sum([...shares.values()])) / total);
  return {
    share,
    ...(isKnown ? { totalBytes: total, usableBytes: Math.round(share * total) } : {}),
    fullFirst: nodes.filter((node) => node.objects <= objects * 1.01).map(({ id }) => id),
    isUneven: share < evenShare,
    remedy:
      set.isBalanced === true
        ? 'add capacity beside the nodes that are full first, or drain them; if you have set weights, check them'
        : "once every process runs this version, 's3d admin node balance' fills the disks by their capacity",
  };
}

/** Estimates the shares of classic placement, which gives every host one shard before any host gets another one. */
function classicShares(nodes: readonly Member[], code: CodeShape): (readonly [number, number])[] {
  const hosts = [...Map.groupBy(nodes, ({ host }) => host).values()].map((disks) => ({ disks, shards: 0 }));
  let left = Math.min(code.data + code.parity, nodes.length);
  for (let round = 0; left > 0; round += 1) {
    const open = hosts.filter(({ disks }) => disks.length > round);
    const given = Math.min(left, open.length);
    const amounts = divide(
      given,
      open.map(({ disks }) => takerOf(sum(disks.map(({ weight }) => weight)))),
    );
    for (const [at, host] of open.entries()) host.shards += amounts[at] ?? 0;
    left -= given;
  }
  return hosts.flatMap(({ disks, shards }) => {
    const amounts = divide(
      shards,
      disks.map(({ weight }) => takerOf(weight)),
    );
    return disks.map(({ id }, at) => [id, amounts[at] ?? 0] as const);
  });
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}
