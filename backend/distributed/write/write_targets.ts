import type { FailureDomains } from '../placement/failure_domains.ts';
import { keepIndexes } from '../placement/placement.ts';
import type { ShardNode } from '../ports.ts';

/** Nodes that a write can choose from. */
export interface WriteCandidates {
  /** Members that accept new shards, in order of preference for this content. The first K + M should store it. */
  readonly order: readonly ShardNode[];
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
  readonly #unused: Set<ShardNode>;

  constructor(
    candidates: WriteCandidates,
    { shards, isUsable }: { readonly shards: number; readonly isUsable: (node: ShardNode) => boolean },
  ) {
    const { order, isFull } = candidates;
    this.#candidates = candidates;
    this.#unused = new Set(order.filter(isUsable));
    const own = order.slice(0, shards).filter((node) => this.#unused.has(node) && !isFull(node));
    for (const node of own) this.#unused.delete(node);
    const staying = own.map(({ id }) => id);
    const chosen = [...own, ...this.#take(staying, shards - own.length)];
    this.first = keepIndexes(
      Array.from({ length: shards }, (_, index) => order[index]?.id ?? null),
      chosen.map(({ id }) => id),
    ).map((id) => chosen.find((node) => node.id === id));
  }

  /** Returns a node that is up for a shard whose node has failed. `staying` are the nodes of the other shards. */
  substitute(staying: readonly (number | null)[]): ShardNode | undefined {
    for (const node of this.#unused) if (node.state() !== 'up') this.#unused.delete(node);
    return this.#take(staying, 1)[0];
  }

  #take(staying: readonly (number | null)[], count: number): ShardNode[] {
    const { domains, isFull } = this.#candidates;
    const taken: ShardNode[] = [];
    for (const areFull of [false, true]) {
      if (taken.length === count) break;
      taken.push(
        ...domains.choose({
          staying: [...staying, ...taken.map(({ id }) => id)],
          candidates: [...this.#unused].filter((node) => isFull(node) === areFull),
          count: count - taken.length,
        }),
      );
    }
    for (const node of taken) this.#unused.delete(node);
    return taken;
  }
}
