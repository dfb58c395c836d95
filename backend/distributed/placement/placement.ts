import { createHash } from 'node:crypto';

/** Properties of a shard node that affect placement. */
export interface RingMember {
  readonly id: number;
  /** Name of the host. Nodes on the same host fail together. */
  readonly host: string;
  /** Relative share of the shards: weight 2 gets about twice as many as weight 1. Above 0 (default 1). */
  readonly weight?: number;
}

/** Member with the distance from a position to its next point. */
interface MetMember {
  readonly member: RingMember;
  readonly distance: number;
}

/** Number of points on the ring per unit of weight. */
const virtualNodes = 512;
const maxVirtualNodes = 65_536;
const bytesPerPoint = 6;
const positions = 2 ** (8 * bytesPerPoint);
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
  readonly #points: Float64Array;
  /** Index in `members` of each point's owner. */
  readonly #owners: Uint32Array;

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
    this.#points = Float64Array.from(points, (point) => point.at);
    this.#owners = Uint32Array.from(points, (point) => point.owner);
  }

  /** Number of points on the ring. */
  get virtualNodes(): number {
    return this.#points.length;
  }

  /** Yields every `step`th range between two points: its last position, its share of the ring and its owner's ID. */
  *ranges(step = 1): Generator<{ readonly end: number; readonly share: number; readonly owner: number }> {
    for (let at = 0; at < this.#points.length; at += step) {
      const end = this.#points[at] ?? 0;
      const start = this.#points[at - 1] ?? (this.#points.at(-1) ?? 0) - positions;
      yield { end, share: (end - start) / positions, owner: this.members[this.#owners[at] ?? 0]?.id ?? 0 };
    }
  }

  /**
   * Returns all members in order of preference for this content. They are sorted as met on the ring, except that the
   * second node of a host comes after the first nodes of all hosts, and so on. The first K + M members store the
   * shards; the next ones replace failed nodes.
   */
  order(contentId: Uint8Array): readonly RingMember[] {
    const bytes = Buffer.from(contentId.buffer, contentId.byteOffset, contentId.byteLength);
    return this.orderAt(bytes.readUIntBE(0, bytesPerPoint));
  }

  /** Returns the order of the members for content at this position of the ring. */
  orderAt(position: number): readonly RingMember[] {
    return this.hostByHost(this.walk(position));
  }

  /** Sorts the members so that the second one of a host comes after the first ones of all hosts, and so on. */
  protected hostByHost(met: readonly MetMember[]): RingMember[] {
    const perHost = new Map<string, number>();
    const ranked = met.map(({ member }) => {
      const rank = perHost.get(member.host) ?? 0;
      perHost.set(member.host, rank + 1);
      return { member, rank };
    });
    return ranked.sort((a, b) => a.rank - b.rank).map((entry) => entry.member);
  }

  /** Returns the members in the order in which they are met from this position on. */
  protected walk(place: number): MetMember[] {
    let low = 0;
    let high = this.#points.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#points[middle] ?? 0) < place) low = middle + 1;
      else high = middle;
    }
    const seen = new Uint8Array(this.members.length);
    const met: MetMember[] = [];
    for (let step = 0; step < this.#owners.length && met.length < this.members.length; step += 1) {
      const at = (low + step) % this.#owners.length;
      const owner = this.#owners[at] ?? 0;
      const member = this.members[owner];
      if (member === undefined || seen[owner] === 1) continue;
      seen[owner] = 1;
      met.push({ member, distance: ((this.#points[at] ?? 0) - place + positions) % positions });
    }
    return met;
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
