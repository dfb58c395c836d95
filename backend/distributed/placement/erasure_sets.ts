import { Ring } from './placement.ts';

/** Virtual nodes of a set per unit of weight. The lowest weight, 0.05, gives 150. */
const virtualNodesPerWeight = 3000;

/** Set with enough active nodes for all shards of an object. Only these sets are on the ring. */
export interface CompleteSet<Node> {
  readonly id: number;
  readonly weight: number;
  readonly virtualNodes: number;
  /** Active nodes. There are more than the set size if the set has spare nodes. */
  readonly nodes: readonly Node[];
}

/** Returns the nodes of each set, sorted by the set's ID. Leaves out nodes without a set. */
export function groupBySet<Node extends { readonly set?: number | undefined }>(
  nodes: readonly Node[],
): { readonly id: number; readonly nodes: readonly Node[] }[] {
  return [...Map.groupBy(nodes, (node) => node.set)]
    .flatMap(([id, group]) => (id === undefined ? [] : [{ id, nodes: group }]))
    .sort((a, b) => a.id - b.id);
}

/**
 * Returns the complete sets among these active nodes. Each node stores a shard of every object of its set, so a set
 * weighs as much as its lightest node. Only the `size` heaviest nodes count: replacing a node by an equal one must not
 * move content between sets.
 */
export function completeSets<Node extends { readonly set?: number | undefined; readonly weight?: number }>(
  active: readonly Node[],
  size: number,
): CompleteSet<Node>[] {
  return groupBySet(active).flatMap(({ id, nodes }) => {
    const weight = nodes.map((node) => node.weight ?? 1).sort((a, b) => b - a)[size - 1];
    return weight === undefined ? [] : [{ id, nodes, weight, virtualNodes: virtualNodesOf(weight) }];
  });
}

/** Returns the ring whose members are the sets. The points of a set depend only on its ID and weight. */
export function ringOfSets(sets: readonly CompleteSet<unknown>[]): Ring {
  // Each set counts as a host of its own, so that sets are ordered just as they are met on the ring.
  const members = sets.map(({ id, weight }) => ({ id, weight, host: String(id) }));
  return new Ring(members, { kind: 'set', count: virtualNodesOf });
}

function virtualNodesOf(weight: number): number {
  return Math.round(weight * virtualNodesPerWeight);
}
