import type { CodeShape } from '../erasure/codec.ts';
import { FailureDomains, withCompleteLevels, type NodePlace } from './failure_domains.ts';
import { Ring, type RingMember } from './placement.ts';
import { Race } from './race.ts';
import { shareShards, type Share } from './shares.ts';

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
  readonly #weights: ReadonlyMap<number, number>;

  constructor(members: readonly BalancedMember[], code: CodeShape) {
    super(members.map(({ id, host }) => ({ id, host })));
    // Rounding errors must not depend on the order of the input.
    this.#race = new Race(
      balancedShares(
        members.toSorted((a, b) => a.id - b.id),
        code,
      ),
    );
    this.#weights = new Map(members.map(({ id, weight = 1 }) => [id, weight]));
  }

  /** Returns the K + M members that store the shards, and then the substitutes, of which heavy ones tend to be first. */
  override orderAt(position: number): readonly RingMember[] {
    const met = this.walk(position);
    const distances = new Map(met.map(({ member, distance }) => [member.id, distance]));
    const winners = this.#race.winners((id) => distances.get(id) ?? Infinity);
    const timeOf = ({ id }: RingMember): number => (distances.get(id) ?? 0) / (this.#weights.get(id) ?? 1);
    const order = this.hostByHost(met);
    return [
      ...order.filter(({ id }) => winners.has(id)),
      ...order.filter(({ id }) => !winners.has(id)).sort((a, b) => timeOf(a) - timeOf(b)),
    ];
  }
}
