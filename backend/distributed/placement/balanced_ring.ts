import assert from 'node:assert/strict';

import type { CodeShape } from '../erasure/codec.ts';
import { FailureDomains, withCompleteLevels, type NodePlace } from './failure_domains.ts';
import { Ring, type RingMember } from './placement.ts';
import { Race } from './race.ts';
import { shareShards, type Share } from './shares.ts';
import type { Met, Speeds, Walk } from './walk.ts';

type BalancedMember = RingMember & NodePlace;

/** Returns the shares that balanced placement gives these active nodes of the free ring or of one erasure set. */
export function balancedShares(nodes: readonly BalancedMember[], code: CodeShape): Share {
  const { limits } = new FailureDomains(nodes, code);
  return shareShards(withCompleteLevels(nodes), limits, code.data + code.parity);
}

/**
 * Ring that gives each node its share by weight within the limits of the failure domains, for one erasure code. All
 * nodes have the points of weight 1, and their distances from the content's position decide a `Race`. So a change of
 * the members moves little. Equal hosts whose nodes have weight 1 get the same shards as on the plain `Ring`.
 */
export class BalancedRing extends Ring {
  readonly #race: Race;
  readonly #weights: Speeds;

  constructor(members: readonly BalancedMember[], code: CodeShape) {
    super(members.map(({ id, host }) => ({ id, host })));
    // Rounding errors must not depend on the order of the input.
    const sorted = members.toSorted((a, b) => a.id - b.id);
    this.#race = new Race(
      balancedShares(sorted, code),
      sorted.map(({ id }) => id),
    );
    const weights = sorted.map(({ weight = 1 }) => weight);
    this.#weights = { of: weights, greatest: Math.max(...weights) };
  }

  /** Yields the K + M members that store the shards, and then the substitutes, of which heavy ones tend to be first. */
  protected override *preferred(walk: Walk): Generator<number, undefined> {
    const winners = this.#race.winners(walk);
    const byRank = (a: Met, b: Met): number => a.rank - b.rank;
    const first: Met[] = [];
    for (let passed = 0; first.length < winners.size; passed += 1) {
      const met = walk.after(passed) ?? assert.fail('a winner is not on the ring');
      if (winners.has(met.member)) first.push(met);
    }
    for (const { member } of first.sort(byRank)) yield member;
    for (const { member } of walk.arrivals(this.#weights, byRank)) if (!winners.has(member)) yield member;
  }
}
