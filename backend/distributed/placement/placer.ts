import assert from 'node:assert/strict';

import type { Clock } from '../../../base/time/clock.ts';
import type { Logger } from '../../../base/logger.ts';
import { writeQuorum } from '../erasure/codec.ts';
import type { ContentLayout } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { completeSets, ringOfSets, type CompleteSet } from './erasure_sets.ts';
import { domainsAmong } from './failure_domains.ts';
import { FreeSpace } from './free_space.ts';
import { holdersOf, perList, unchanging } from './member_lists.ts';
import { NodeRings } from './node_rings.ts';
import { Order } from './order.ts';
import type { Ring } from './placement.ts';

/** Content to be written. Its size is 0 if it isn't known yet. */
type NewContent = Pick<ContentLayout, 'contentId' | 'data' | 'parity' | 'sizeBytes'>;

const activeOf = perList((nodes: readonly ShardNode[]) =>
  unchanging(nodes.filter((node) => node.emptying !== true)),
);
const bySet = perList((nodes: readonly ShardNode[]) => {
  const sets = Map.groupBy(nodes, (node) => node.set);
  for (const ofSet of sets.values()) unchanging(ofSet);
  return sets;
});
const lastSurvivors = perList((nodes: readonly ShardNode[]) => ({ lost: '', nodes }));

/**
 * Chooses the nodes for content, on the free ring or in erasure sets. Each method takes all members and returns nodes
 * that accept new shards, in order of preference. With erasure sets they all belong to one set, so whichever of them a
 * caller picks, the content stays in one set.
 */
export class Placer {
  readonly #space: FreeSpace;
  /** Ring of the nodes of each set. The key of the free ring is undefined. */
  readonly #nodeRings = new Map<number | undefined, NodeRings>();
  #setRing: { readonly signature: string; readonly ring: Ring } | undefined;
  readonly #setsOf = perList((nodes: readonly ShardNode[]) => {
    const sets = completeSets(activeOf(nodes), nodes[0]?.setSize ?? 0);
    const signature = sets.map(({ id, weight }) => `${id} ${weight}`).join();
    if (this.#setRing?.signature !== signature) {
      this.#setRing = { signature, ring: ringOfSets(sets) };
      this.#nodeRings.clear();
    }
    for (const set of sets) unchanging(set.nodes);
    return { ring: this.#setRing.ring, byId: new Map(sets.map((set) => [set.id, set])) };
  });

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#space = new FreeSpace(options);
  }

  /** Returns the nodes for new content: of its home set, or of the next set if that one is down or full. */
  forWrite(nodes: readonly ShardNode[], content: NewContent): Order<ShardNode> {
    const sets = this.#setsFor(nodes, content.contentId);
    const { data, parity } = content;
    if (sets === undefined) {
      // The answers are for later writes; this one doesn't wait for them.
      void this.#space.refresh(nodes);
      return this.#order(nodes, content);
    }
    const areEnough = (some: readonly ShardNode[]): boolean => some.length >= writeQuorum(content);
    const isFit = (set: CompleteSet<ShardNode>): boolean => {
      void this.#space.refresh(set.nodes);
      const roomy = this.#withRoom(set.nodes, content);
      return roomy.length >= data + parity && areEnough(roomy.filter(isUp));
    };
    const chosen =
      sets.find(isFit) ??
      sets.find((set) => areEnough(this.#withRoom(set.nodes, content).filter(isUp))) ??
      sets.find((set) => areEnough(set.nodes.filter((node) => node.state() !== 'down'))) ??
      sets.at(0);
    return this.#order(chosen?.nodes ?? [], content);
  }

  /** Returns whether a node that `forWrite` returned is known to have no room for a shard of the content. */
  isFull(node: ShardNode, content: NewContent): boolean {
    return this.#space.isFull(node, content.sizeBytes / content.data);
  }

  /** Returns the nodes for rebuilt shards. They are in the set that has the other shards, which may not be the home set. */
  forRepair(nodes: readonly ShardNode[], content: ContentLayout): Order<ShardNode> {
    const [current = this.#setsFor(nodes, content.contentId)?.at(0)?.id] = setsOf(content.placement, nodes);
    return this.#order(bySet(nodes).get(current) ?? [], content);
  }

  /**
   * Returns the nodes that stored content should be on, without the `lost` ones. Content goes to its home set if that
   * can take all shards. Otherwise it stays in its set, unless that set has left the ring.
   */
  forRebalance(
    { nodes, lost }: { readonly nodes: readonly ShardNode[]; readonly lost: readonly number[] },
    content: ContentLayout,
  ): Order<ShardNode> {
    const alive = (some: readonly ShardNode[]): ShardNode[] => some.filter(({ id }) => !lost.includes(id));
    const sets = this.#setsFor(nodes, content.contentId);
    if (sets === undefined) return this.#orderWithout(lost, nodes, content);
    const takesAll = (set: CompleteSet<ShardNode>): boolean =>
      this.#withRoom(alive(set.nodes), content).length >= content.data + content.parity;
    const [home] = sets;
    if (home === undefined) return new Order([]);
    const [current] = setsOf(content.placement, nodes);
    const chosen = takesAll(home)
      ? home
      : (sets.find(({ id }) => id === current) ?? sets.find(takesAll) ?? home);
    return this.#orderWithout(lost, chosen.nodes, content);
  }

  /** Updates the free space that `forRebalance` goes by. The free ring doesn't need it. Never rejects. */
  refreshSpace(nodes: readonly ShardNode[]): Promise<void> {
    return this.#space.refresh(nodes.filter((node) => node.set !== undefined));
  }

  /** Returns the complete sets in order of preference; the first is the home set. Undefined on the free ring. */
  #setsFor(nodes: readonly ShardNode[], contentId: Uint8Array): Order<CompleteSet<ShardNode>> | undefined {
    if (nodes[0]?.setSize === undefined) return undefined;
    const { ring, byId } = this.#setsOf(nodes);
    return ring.order(contentId).map(({ id }) => byId.get(id) ?? assert.fail('a set left its ring'));
  }

  /** Orders the active nodes of one set, or of the free ring. */
  #order(nodes: readonly ShardNode[], content: NewContent): Order<ShardNode> {
    const set = nodes[0]?.set;
    const rings = this.#nodeRings.get(set) ?? new NodeRings();
    this.#nodeRings.set(set, rings);
    return rings.order(activeOf(nodes), content);
  }

  /** Like `#order`. With balanced placement the lost nodes keep their shares, so that only their own shards move. */
  #orderWithout(lost: readonly number[], nodes: readonly ShardNode[], content: NewContent): Order<ShardNode> {
    if (lost.length === 0 || nodes[0]?.isBalanced !== true) return this.#order(without(lost, nodes), content);
    const candidates = this.#order(nodes, content).filter(({ id }) => !lost.includes(id));
    const domains = domainsAmong(nodes, { ...content, nodes: candidates });
    const chosen = domains.choose({
      staying: [],
      candidates,
      count: content.data + content.parity,
      possible: () => activeOf(without(lost, nodes)),
    });
    return new Order(
      [chosen, candidates.filter((node) => !chosen.includes(node))].values().flatMap((some) => some),
    );
  }

  #withRoom(nodes: readonly ShardNode[], content: NewContent): ShardNode[] {
    return nodes.filter((node) => this.#space.hasRoom(node, content.sizeBytes / content.data));
  }
}

/** Returns the erasure sets of the members in a placement: one for a valid placement, none on the free ring. */
export function setsOf(
  placement: readonly (number | null)[],
  nodes: readonly ShardNode[],
): ReadonlySet<number> {
  return new Set(holdersOf(nodes, placement).flatMap(({ set }) => set ?? []));
}

/** Returns the nodes that are not lost, as the same list while the lost ones stay the same. */
function without(lost: readonly number[], nodes: readonly ShardNode[]): readonly ShardNode[] {
  const last = lastSurvivors(nodes);
  const name = lost.join();
  if (last.lost !== name) {
    last.lost = name;
    last.nodes = unchanging(nodes.filter(({ id }) => !lost.includes(id)));
  }
  return last.nodes;
}

export function isUp(node: ShardNode): boolean {
  return node.state() === 'up';
}
