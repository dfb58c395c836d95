import type { CodeShape } from '../erasure/codec.ts';
import { holdersOf, perList } from './member_lists.ts';

/** Kinds of failure domains above the node, the largest first. A zone has racks, and a rack has hosts. */
export const domainLevels = ['zone', 'rack', 'host'] as const;
export type DomainLevel = (typeof domainLevels)[number];

/** Place of a node. */
export interface NodePlace {
  readonly host: string;
  readonly zone?: string | undefined;
  readonly rack?: string | undefined;
}

/** Properties of a member that its failure domains follow from. `ShardNode` has them. */
export interface DomainNode extends NodePlace {
  readonly id: number;
  readonly set?: number | undefined;
  /** Whether the node accepts no new shards. The shards that it has still count. */
  readonly emptying?: boolean;
}

/**
 * Number of domains of each level that may fail, whichever they are, with content still readable. The levels are
 * alternatives. `rack` and `zone` are absent unless every active member has one. All are -1 for content that can't be read.
 */
export interface Tolerance {
  readonly node: number;
  readonly host: number;
  readonly rack?: number;
  readonly zone?: number;
}

export type DomainLimits = Readonly<Record<DomainLevel, number>>;
type Placement = readonly (number | null)[];

/** Number of candidates beyond the limits after which a search looks at all hosts. */
const longSearch = 12;

/** Returns a key that is equal for the nodes of one domain. Racks of the same name in two zones are two racks. */
export function domainOf({ zone, rack, host }: NodePlace, level: DomainLevel): string {
  if (level === 'zone') return zone ?? '';
  return level === 'rack' ? `${zone ?? ''}\n${rack ?? ''}` : `${zone ?? ''}\n${rack ?? ''}\n${host}`;
}

/**
 * Returns the nodes without their zones unless every active node has one, and likewise for racks. A node without a zone
 * could be in any, so nothing could be promised. And shards don't move while an operator names the zones one by one.
 */
export function withCompleteLevels<Node extends DomainNode>(nodes: readonly Node[]): Node[] {
  const isComplete = (level: DomainLevel): boolean =>
    nodes.every((node) => node.emptying === true || node[level] !== undefined);
  const dropped = {
    ...(isComplete('zone') ? {} : { zone: undefined }),
    ...(isComplete('rack') ? {} : { rack: undefined }),
  };
  return nodes.map((node) => ({ ...node, ...dropped }));
}

/**
 * Failure domains of the free ring or of one erasure set, for one erasure code. It goes by the members alone, not by
 * which of them are up or full. docs/internals/placement.md explains the limits.
 */
export class FailureDomains {
  /** Most shards of one object that a domain of each level should have. */
  readonly limits: DomainLimits;
  /** What may fail for content within the limits. This is the protection that the members allow. */
  readonly allowed: Tolerance;
  readonly #code: CodeShape;
  readonly #levels: readonly DomainLevel[];
  readonly #domains: ReadonlyMap<number, Readonly<Record<DomainLevel, string>>>;

  /** @param members all members of the free ring, or of one erasure set */
  constructor(members: readonly DomainNode[], { data, parity }: CodeShape) {
    const nodes = withCompleteLevels(members);
    this.#code = { data, parity };
    this.#levels = domainLevels.filter((level) => level === 'host' || nodes.some((node) => node[level]));
    this.#domains = new Map(
      nodes.map((node) => [
        node.id,
        { zone: domainOf(node, 'zone'), rack: domainOf(node, 'rack'), host: domainOf(node, 'host') },
      ]),
    );
    const active = nodes.filter((node) => node.emptying !== true);
    const shards = Math.min(data + parity, active.length);
    const spare = shards - data;
    this.limits = findLimits(active, { shards, spare });
    this.allowed = this.#tolerance(spare, (level) => Math.floor(spare / this.limits[level]));
  }

  /** Returns what may fail for content on these nodes. Pass null for a shard that is missing or can't be reached. */
  toleranceOf(placement: Placement): Tolerance {
    const holders = placement.filter((id) => id !== null && this.#domains.has(id));
    const spare = holders.length - this.#code.data;
    return this.#tolerance(spare, (level) => {
      let lost = 0;
      const largestFirst = [...this.#count(holders, level).values()].sort((a, b) => b - a);
      return largestFirst.findIndex((shards) => (lost += shards) > spare);
    });
  }

  /** Returns whether content on these nodes survives fewer failures, on any level, than the members allow. */
  isLessProtected(placement: Placement): boolean {
    if (placement.length === 0) return false;
    const real = this.toleranceOf(placement);
    return (['node', ...this.#levels] as const).some(
      (level) => (real[level] ?? 0) < (this.allowed[level] ?? 0),
    );
  }

  /**
   * Picks nodes for `count` shards beside those on `staying`: the first candidates that keep all limits, and after them
   * those that exceed the limits least. Returns fewer only if there are too few candidates. To move as few shards as
   * possible, pass no `staying` and put the present holders first among the candidates.
   */
  choose<Node extends { readonly id: number }>(wanted: {
    readonly staying: Placement;
    /** Read once for each shard, and only as far as needed. */
    readonly candidates: Iterable<Node>;
    readonly count: number;
    /**
     * Returns all candidates in any order, and perhaps more nodes. It doesn't change the result. But if none keeps the
     * limits, as while a zone is down, it tells when no later candidate can be better.
     */
    readonly possible?: () => readonly { readonly id: number }[];
  }): Node[] {
    let hosts: readonly number[] | undefined;
    const taken = [...wanted.staying];
    const chosen: Node[] = [];
    while (chosen.length < wanted.count) {
      const excessOf = this.#excessBeside(taken);
      let best: { readonly node: Node; readonly excess: number } | undefined;
      let rated = 0;
      let least = 0;
      for (const node of wanted.candidates) {
        if (taken.includes(node.id)) continue;
        const excess = excessOf(node.id);
        if (best === undefined || excess < best.excess) best = { node, excess };
        if (++rated === longSearch && wanted.possible !== undefined) {
          hosts ??= this.#onePerHost(wanted.possible());
          least = Math.min(...hosts.map(excessOf));
        }
        if (best.excess <= least) break;
      }
      if (best === undefined) break;
      taken.push(best.node.id);
      chosen.push(best.node);
    }
    return chosen;
  }

  /** Returns the ID of one node of each host. All nodes of a host get the same rating. */
  #onePerHost(nodes: readonly { readonly id: number }[]): number[] {
    const ids = new Map<string | undefined, number>();
    for (const { id } of nodes) ids.set(this.#domains.get(id)?.host, id);
    return [...ids.values()];
  }

  /**
   * Returns a function that rates one more shard on a node: 0 within the limits, and more the worse it is. Worst is a
   * domain with more than M shards, because it can't fail at all, and of these a small one, because it fails more often.
   */
  #excessBeside(taken: Placement): (id: number) => number {
    const counts = this.#levels.map((level) => ({ level, shards: this.#count(taken, level) }));
    const base = taken.length + 2;
    return (id) => {
      const domains = this.#domains.get(id);
      if (domains === undefined) return Infinity;
      let fatal = 0;
      let lesser = 0;
      for (const [rank, { level, shards }] of counts.entries()) {
        const after = (shards.get(domains[level]) ?? 0) + 1;
        const limit = this.limits[level];
        fatal += Math.max(0, after - Math.max(limit, this.#code.parity)) * base ** rank;
        lesser = lesser * base + Math.max(0, after - limit);
      }
      return fatal * base ** counts.length + lesser;
    };
  }

  #count(placement: Placement, level: DomainLevel): Map<string, number> {
    const counts = new Map<string, number>();
    for (const id of placement) {
      const domain = id === null ? undefined : this.#domains.get(id)?.[level];
      if (domain !== undefined) counts.set(domain, (counts.get(domain) ?? 0) + 1);
    }
    return counts;
  }

  #tolerance(spare: number, of: (level: DomainLevel) => number): Tolerance {
    const levels = this.#levels.map((level) => [level, spare < 0 ? -1 : of(level)] as const);
    return { node: Math.max(spare, -1), host: -1, ...Object.fromEntries(levels) };
  }
}

const properties = ['id', 'host', 'zone', 'rack', 'set', 'emptying'] as const;
/** Results of `domainsFor` for the members that it saw last. A new list often has the same members. */
let known = { members: [] as readonly DomainNode[], domains: new Map<string, FailureDomains>() };
const knownDomains = perList((members: readonly DomainNode[]) => {
  const isKnown =
    members.length === known.members.length &&
    members.every((node, at) => properties.every((name) => node[name] === known.members[at]?.[name]));
  if (!isKnown) known = { members: members.map((node) => ({ ...node })), domains: new Map() };
  return known.domains;
});

/** Returns the failure domains that apply to content: those of the free ring, or of the erasure set that it is in. */
export function domainsFor(
  members: readonly DomainNode[],
  content: CodeShape & { readonly placement: Placement },
): FailureDomains {
  const byKey = knownDomains(members);
  const hasSets = members[0]?.set !== undefined;
  const set = hasSets ? holdersOf(members, content.placement)[0]?.set : undefined;
  const key = `${set} ${content.data} ${content.parity}`;
  const domains =
    byKey.get(key) ??
    new FailureDomains(
      members.filter((node) => node.set === set),
      content,
    );
  byKey.set(key, domains);
  return domains;
}

/** Returns the failure domains that apply to new shards on these nodes, which are all in one erasure set or in none. */
export function domainsAmong(
  members: readonly DomainNode[],
  { data, parity, nodes }: CodeShape & { readonly nodes: Iterable<DomainNode> },
): FailureDomains {
  const [first] = nodes;
  return domainsFor(members, { data, parity, placement: [first?.id ?? null] });
}

/**
 * Returns for each level the highest limit with which as many domains may fail as with the lowest possible one. A limit
 * restricts the other levels, so the levels that can survive a failure go first, the largest first.
 */
function findLimits(
  nodes: readonly NodePlace[],
  { shards, spare }: { readonly shards: number; readonly spare: number },
): DomainLimits {
  const limits = { zone: shards, rack: shards, host: shards };
  const fits = (level: DomainLevel, limit: number): boolean =>
    mostShards(nodes, { ...limits, [level]: limit }) >= shards;
  const surviving = domainLevels.filter((level) => fits(level, spare));
  const others = domainLevels.filter((level) => !surviving.includes(level)).reverse();
  for (const level of [...surviving, ...others]) {
    let least = 1;
    while (!fits(level, least)) least += 1;
    limits[level] = least > spare ? least : Math.floor(spare / Math.floor(spare / least));
  }
  return limits;
}

/** Returns how many shards of one object these nodes can take within the limits of the levels from `depth` on. */
function mostShards(nodes: readonly NodePlace[], limits: DomainLimits, depth = 0): number {
  const level = domainLevels[depth];
  if (level === undefined) return nodes.length;
  let shards = 0;
  for (const domain of Map.groupBy(nodes, (node) => domainOf(node, level)).values()) {
    shards += Math.min(limits[level], mostShards(domain, limits, depth + 1));
  }
  return shards;
}
