import assert from 'node:assert/strict';

import type { CodeShape } from '../erasure/codec.ts';
import type { ShardNode } from '../ports.ts';
import { BalancedRing } from './balanced_ring.ts';
import { perList } from './member_lists.ts';
import type { Order } from './order.ts';
import { Ring } from './placement.ts';

/** Orders nodes by preference for given content. Rebuilds the hash rings only when the nodes have changed. */
export class NodeRings {
  /** Rings of the last nodes by erasure code. Classic placement has one ring for all codes. */
  #last = { signature: '', rings: new Map<string, Ring>() };
  readonly #ringsOf = perList((nodes: readonly ShardNode[]) => {
    const signature = signatureOf(nodes);
    if (this.#last.signature !== signature) this.#last = { signature, rings: new Map() };
    return { rings: this.#last.rings, byId: new Map(nodes.map((node) => [node.id, node])) };
  });

  /** Returns the nodes in order of preference for the content. */
  order(
    nodes: readonly ShardNode[],
    content: CodeShape & { readonly contentId: Uint8Array },
  ): Order<ShardNode> {
    const { rings, byId } = this.#ringsOf(nodes);
    const isBalanced = nodes[0]?.isBalanced === true;
    const key = isBalanced ? `${content.data} ${content.parity}` : '';
    const ring = rings.get(key) ?? (isBalanced ? new BalancedRing(nodes, content) : new Ring(nodes));
    rings.set(key, ring);
    return ring.order(content.contentId).map(({ id }) => byId.get(id) ?? assert.fail('a node left its ring'));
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
