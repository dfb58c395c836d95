import { groupBySet } from './erasure_sets.ts';
import { domainLevels, domainOf, type NodePlace } from './failure_domains.ts';

interface Node extends NodePlace {
  readonly id: number;
  readonly set?: number | undefined;
}

/**
 * Chooses the erasure sets of new nodes. A node that names its set keeps it. The others first fill the sets that lack
 * nodes, then form new sets, each in as many zones, racks and hosts as possible. The order of the nodes doesn't
 * matter.
 * @param cluster `members` are the nodes in the cluster; `closed` are sets that must not be filled
 * @returns the set of each new node, by node ID
 */
export function assignSets(
  added: readonly Node[],
  cluster: { readonly size: number; readonly members: readonly Node[]; readonly closed: ReadonlySet<number> },
): ReadonlyMap<number, number> {
  const assigned = new Map(added.flatMap(({ id, set }) => (set === undefined ? [] : [[id, set] as const])));
  const waiting = new Set(added.filter(({ set }) => set === undefined).sort((a, b) => a.id - b.id));
  const fill = (set: number, nodes: Node[]): void => {
    while (nodes.length < cluster.size) {
      const node = bestAddition([...waiting], nodes);
      if (node === undefined) return;
      waiting.delete(node);
      nodes.push(node);
      assigned.set(node.id, set);
    }
  };
  const existing = groupBySet([...cluster.members, ...added]);
  for (const { id, nodes } of existing) if (!cluster.closed.has(id)) fill(id, [...nodes]);
  const taken = new Set(existing.map(({ id }) => id));
  for (let id = 0; waiting.size > 0; id += 1) if (!taken.has(id)) fill(id, []);
  return assigned;
}

/**
 * Returns a node of the zone that occurs least in the set, and in it of such a rack and host. Among equal domains it
 * prefers the one with the most waiting nodes, which would otherwise end up together in the last set.
 */
function bestAddition(waiting: readonly Node[], set: readonly Node[]): Node | undefined {
  let best = waiting;
  for (const level of domainLevels) {
    const candidates = [...Map.groupBy(best, (node) => domainOf(node, level))].map(([domain, nodes]) => ({
      nodes,
      inSet: set.filter((other) => domainOf(other, level) === domain).length,
    }));
    best = candidates.sort((a, b) => a.inSet - b.inSet || b.nodes.length - a.nodes.length)[0]?.nodes ?? [];
  }
  return best[0];
}
