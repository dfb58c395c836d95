import { domainLevels, domainOf, type DomainLimits, type NodePlace } from './failure_domains.ts';

interface WeightedNode extends NodePlace {
  readonly id: number;
  readonly weight?: number;
}

/** Mean number of an object's shards that a node, a failure domain or the whole cluster gets. */
export interface Share {
  readonly shards: number;
  /** ID of the node. Undefined for everything larger. */
  readonly node?: number;
  /** Shares of what it consists of. Their sum is `shards`. */
  readonly parts: readonly Share[];
}

/** Something that takes shards in proportion to its weight until it reaches a limit. */
export interface Taker {
  /** Returns the shards that it takes if each unit of weight is offered this many. */
  readonly takes: (perWeight: number) => number;
}

interface Domain extends Taker {
  readonly node?: number;
  readonly parts: readonly Domain[];
}

/**
 * Divides the shards of an object among the nodes in proportion to their weights, as far as the limits allow. What a
 * node or domain can't take goes to the others (max-min fairness).
 */
export function shareShards(nodes: readonly WeightedNode[], limits: DomainLimits, shards: number): Share {
  const partsOf = (some: readonly WeightedNode[], depth: number): Domain[] => {
    const level = domainLevels[depth];
    if (level === undefined) {
      return some.map(({ id, weight = 1 }) => ({ node: id, parts: [], ...takerOf(weight) }));
    }
    return [...Map.groupBy(some, (node) => domainOf(node, level)).values()].map((ofDomain) => {
      const parts = partsOf(ofDomain, depth + 1);
      return { parts, takes: (perWeight) => Math.min(limits[level], takenBy(parts, perWeight)) };
    });
  };
  return shareOf({ parts: partsOf(nodes, 0) }, Math.min(shards, nodes.length));
}

/** Returns the share of each node, by its ID. */
export function nodeShares({ node, shards, parts }: Share): (readonly [id: number, shards: number])[] {
  return node === undefined ? parts.flatMap(nodeShares) : [[node, shards]];
}

/** Returns something with this weight that takes at most one shard. */
export function takerOf(weight: number): Taker {
  return { takes: (perWeight) => Math.min(1, perWeight * weight) };
}

/** Returns how many of the shards each taker gets if all are offered the same for each unit of their weight. */
export function divide(shards: number, takers: readonly Taker[]): number[] {
  // Bisection of the logarithm is precise for weights of any size.
  let [low, high] = [-64, 64];
  for (let step = 0; step < 56; step += 1) {
    const middle = (low + high) / 2;
    if (takenBy(takers, 2 ** middle) < shards) low = middle;
    else high = middle;
  }
  return takers.map(({ takes }) => takes(2 ** high));
}

function shareOf({ node, parts }: Omit<Domain, 'takes'>, shards: number): Share {
  if (node !== undefined) return { node, shards: snap(shards), parts: [] };
  const amounts = divide(shards, parts);
  const shares = parts.map((part, at) => shareOf(part, amounts[at] ?? 0));
  return { shards: snap(shares.reduce((sum, share) => sum + share.shards, 0)), parts: shares };
}

function takenBy(takers: readonly Taker[], perWeight: number): number {
  return takers.reduce((sum, { takes }) => sum + takes(perWeight), 0);
}

/** Removes the rounding error from a whole number. Else a domain at its limit could get one shard more. */
function snap(shards: number): number {
  return Math.abs(shards - Math.round(shards)) < 1e-9 ? Math.round(shards) : shards;
}
