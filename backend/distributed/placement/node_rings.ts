import type { CodeShape } from '../erasure/codec.ts';
import type { ShardNode } from '../ports.ts';
import { BalancedRing } from './balanced_ring.ts';
import { Ring } from './placement.ts';

/** Orders nodes by preference for given content. Rebuilds the hash rings only when the nodes have changed. */
export class NodeRings {
  #signature = '';
  /** Rings by erasure code. Classic placement has one ring for all codes. */
  readonly #rings = new Map<string, Ring>();

  /** Returns the nodes in order of preference for the content. */
  order(
    nodes: readonly ShardNode[],
    content: CodeShape & { readonly contentId: Uint8Array },
  ): readonly ShardNode[] {
    const signature = signatureOf(nodes);
    if (this.#signature !== signature) this.#rings.clear();
    this.#signature = signature;
    const isBalanced = nodes[0]?.isBalanced === true;
    const key = isBalanced ? `${content.data} ${content.parity}` : '';
    const ring = this.#rings.get(key) ?? (isBalanced ? new BalancedRing(nodes, content) : new Ring(nodes));
    this.#rings.set(key, ring);
    const byId = new Map(nodes.map((node) => [node.id, node]));
    return ring.order(content.contentId).flatMap((member) => byId.get(member.id) ?? []);
  }
}

/** Returns a text with all properties of the nodes that affect their order on the hash ring. */
export function signatureOf(nodes: readonly ShardNode[]): string {
  return nodes
    .map(({ id, host, weight = 1, isBalanced, zone = '', rack = '' }) =>
      isBalanced === true ? `${id} ${host} ${weight} in ${zone}/${rack}` : `${id} ${host} ${weight}`,
    )
    .join('\n');
}
