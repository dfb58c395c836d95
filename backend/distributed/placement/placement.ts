import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';

import { Order } from './order.ts';
import { positions, Walk, type Points } from './walk.ts';

/** Properties of a shard node that affect placement. */
export interface RingMember {
  readonly id: number;
  /** Name of the host. Nodes on the same host fail together. */
  readonly host: string;
  /** Relative share of the shards: weight 2 gets about twice as many as weight 1. Above 0 (default 1). */
  readonly weight?: number;
}

/** Number of points on the ring per unit of weight. */
const virtualNodes = 512;
const maxVirtualNodes = 65_536;
const bytesPerPoint = 6;
const pointsPerDigest = Math.floor(32 / bytesPerPoint);

/** Rule for the points of a ring's members. Changing a rule would move stored content. */
interface PointRule {
  /** Kind of the members. It is part of what is hashed, so rings of different kinds are independent. */
  readonly kind: 'node' | 'set';
  readonly count: (weight: number) => number;
}

const nodePoints: PointRule = {
  kind: 'node',
  count: (weight) => Math.min(Math.max(Math.round(weight * virtualNodes), 1), maxVirtualNodes),
};

/**
 * Consistent hashing ring. Each member owns many points among 2^48 positions. Content belongs to the members that are
 * met first when walking from the content's own position. The same members give the same order on every machine. When a
 * member joins or leaves, only about its share of the content moves.
 * (Karger et al., "Consistent Hashing and Random Trees", STOC 1997.)
 */
export class Ring {
  readonly members: readonly RingMember[];
  /** The number of a member is its index in `members`. */
  readonly #points: Points;
  /** Number of hosts that have a first member, a second one, and so on. */
  readonly #hostsByRank: number[] = [];

  /** @throws RangeError for a weight that is not above 0, or a duplicate ID */
  constructor(members: readonly RingMember[], rule = nodePoints) {
    // Sort the members, so that the order of the input doesn't matter when two of them own the same position.
    this.members = [...members].sort((a, b) => a.id - b.id);
    if (new Set(members.map((member) => member.id)).size !== members.length) {
      throw new RangeError('duplicate node ID');
    }
    const points: { readonly at: number; readonly owner: number }[] = [];
    this.members.forEach((member, owner) => {
      const weight = member.weight ?? 1;
      if (!(weight > 0)) throw new RangeError(`weight of node ${member.id} must be above 0, not ${weight}`);
      const count = rule.count(weight);
      for (let n = 0; n < count; n += 1) points.push({ at: 0, owner });
      const first = points.length - count;
      let digest = Buffer.alloc(0);
      for (let n = 0; n < count; n += 1) {
        const within = n % pointsPerDigest;
        if (within === 0) {
          digest = createHash('sha256').update(`ring 1, ${rule.kind} ${member.id}, point ${n}`).digest();
        }
        points[first + n] = { at: digest.readUIntBE(within * bytesPerPoint, bytesPerPoint), owner };
      }
    });
    points.sort((a, b) => a.at - b.at || a.owner - b.owner);
    const hosts = new Uint32Array(members.length);
    const byHost = Map.groupBy(this.members.keys(), (member) => this.members[member]?.host);
    for (const [host, ofHost] of [...byHost.values()].entries()) {
      for (const [rank, member] of ofHost.entries()) {
        hosts[member] = host;
        this.#hostsByRank[rank] = (this.#hostsByRank[rank] ?? 0) + 1;
      }
    }
    this.#points = {
      at: Float64Array.from(points, (point) => point.at),
      owners: Uint32Array.from(points, (point) => point.owner),
      hosts,
    };
  }

  /** Number of points on the ring. */
  get virtualNodes(): number {
    return this.#points.at.length;
  }

  /** Yields every `step`th range between two points: its last position, its share of the ring and its owner's ID. */
  *ranges(step = 1): Generator<{ readonly end: number; readonly share: number; readonly owner: number }> {
    const { at: points, owners } = this.#points;
    for (let at = 0; at < points.length; at += step) {
      const end = points[at] ?? 0;
      const start = points[at - 1] ?? (points.at(-1) ?? 0) - positions;
      yield { end, share: (end - start) / positions, owner: this.members[owners[at] ?? 0]?.id ?? 0 };
    }
  }

  /**
   * Returns all members in order of preference for this content. They are sorted as met on the ring, except that the
   * second node of a host comes after the first nodes of all hosts, and so on. The first K + M members store the
   * shards; the next ones replace failed nodes.
   */
  order(contentId: Uint8Array): Order<RingMember> {
    const bytes = Buffer.from(contentId.buffer, contentId.byteOffset, contentId.byteLength);
    return this.orderAt(bytes.readUIntBE(0, bytesPerPoint));
  }

  /** Returns the order of the members for content at this position of the ring. */
  orderAt(position: number): Order<RingMember> {
    const numbers = this.preferred(new Walk(this.#points, position));
    return new Order(numbers.map((member) => this.members[member] ?? assert.fail('a point has no owner')));
  }

  /** Yields the numbers of the members in order of preference. */
  protected *preferred(walk: Walk): Generator<number, undefined> {
    const byRank: number[][] = [];
    let passed = 0;
    for (const [rank, hosts] of this.#hostsByRank.entries()) {
      for (let nth = 0; nth < hosts;) {
        const member = byRank[rank]?.[nth];
        if (member === undefined) {
          const met = walk.after(passed++) ?? assert.fail('a member has no point');
          (byRank[met.rank] ??= []).push(met.member);
        } else {
          nth += 1;
          yield member;
        }
      }
    }
  }
}

/**
 * Returns a placement on the nodes `chosen` (in order of preference) that moves as few shards as possible from
 * `previous`. A node that stays keeps its shard index; new nodes take the free indexes in order. Null where there are
 * too few nodes.
 */
export function keepIndexes(
  previous: readonly (number | null)[],
  chosen: readonly number[],
): (number | null)[] {
  const staying = new Set(previous.filter((node) => node !== null && chosen.includes(node)));
  const joining = chosen.filter((node) => !staying.has(node)).values();
  return previous.map((node) => (node !== null && staying.has(node) ? node : (joining.next().value ?? null)));
}
