import type { FailureDomains } from '../placement/failure_domains.ts';
import type { Order } from '../placement/order.ts';
import { keepIndexes } from '../placement/placement.ts';
import type { ShardNode } from '../ports.ts';

/** Nodes that a write can choose from. */
export interface WriteCandidates {
  /** Members that accept new shards, in order of preference for this content. The first K + M should store it. */
  readonly order: Order<ShardNode>;
  /** All members, in any order. */
  readonly members: readonly ShardNode[];
  readonly domains: FailureDomains;
  readonly isFull: (node: ShardNode) => boolean;
}

/**
 * Chooses the nodes of one write, each at most once. Substitutes keep the limits of the failure domains where that is
 * possible. Nodes that are known to be full come last; they are still tried, because they may have room again.
 */
export class WriteTargets {
  /** Node for the first attempt to store each shard. Undefined if none is available. */
  readonly first: readonly (ShardNode | undefined)[];
  readonly #candidates: WriteCandidates;
  readonly #usable: Order<ShardNode>;
  readonly #used = new Set<ShardNode>();

  /** `isUsable` is called at most once for each node, and must refuse those that are down. */
  constructor(
    candidates: WriteCandidates,
    { shards, isUsable }: { readonly shards: number; readonly isUsable: (node: ShardNode) => boolean },
  ) {
    const { order, isFull } = candidates;
    this.#candidates = candidates;
    const preferred = order.first(shards);
    const usable = preferred.filter(isUsable);
    this.#usable = order.filter((node) =>
      preferred.includes(node) ? usable.includes(node) : isUsable(node),
    );
    const own = usable.filter((node) => !isFull(node));
    for (const node of own) this.#used.add(node);
    const staying = own.map(({ id }) => id);
    const chosen = [...own, ...this.#take(this.#usable, { staying, count: shards - own.length })];
    this.first = keepIndexes(
      Array.from({ length: shards }, (_, index) => preferred[index]?.id ?? null),
      chosen.map(({ id }) => id),
    ).map((id) => chosen.find((node) => node.id === id));
  }

  /** Returns a node that is up for a shard whose node has failed. `staying` are the nodes of the other shards. */
  substitute(staying: readonly (number | null)[]): ShardNode | undefined {
    const up = this.#usable.filter((node) => node.state() === 'up');
    return this.#take(up, { staying, count: 1 })[0];
  }

  #take(
    from: Order<ShardNode>,
    { staying, count }: { readonly staying: readonly (number | null)[]; readonly count: number },
  ): ShardNode[] {
    const { members, domains, isFull } = this.#candidates;
    const taken: ShardNode[] = [];
    for (const areFull of [false, true]) {
      if (taken.length === count) break;
      const fits = (node: ShardNode): boolean => !this.#used.has(node) && isFull(node) === areFull;
      taken.push(
        ...domains.choose({
          staying: [...staying, ...taken.map(({ id }) => id)],
          candidates: from.filter(fits),
          possible: () =>
            members.filter((node) => node.emptying !== true && node.state() !== 'down' && fits(node)),
          count: count - taken.length,
        }),
      );
    }
    for (const node of taken) this.#used.add(node);
    return taken;
  }
}
