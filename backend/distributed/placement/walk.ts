/** Number of positions on a ring. */
export const positions = 2 ** 48;

/** Points of a ring. Members and hosts are numbered from 0. */
export interface Points {
  /** Positions in ascending order. */
  readonly at: Float64Array;
  /** Member that owns each point. */
  readonly owners: Uint32Array;
  /** Host of each member. */
  readonly hosts: Uint32Array;
}

/** Member that a walk has met. */
export interface Met {
  readonly member: number;
  /** Distance from the start to the member's first point. */
  readonly distance: number;
  /** Number of members of the same host that were met earlier. */
  readonly rank: number;
}

/** Speed of each member. One without a speed takes no part. */
export interface Speeds {
  readonly of: readonly (number | undefined)[];
  readonly greatest: number;
}

/** Number of points that the first search for arrivals passes, on average. */
const firstPoints = 16;

/** Goes around a ring from one position, only as far as it is asked to. */
export class Walk {
  /** Members in the order in which they were met so far. */
  readonly met: Met[] = [];
  readonly #points: Points;
  readonly #start: number;
  readonly #isMet: Uint8Array;
  readonly #metOfHost: number[] = [];
  #next = 0;

  constructor(points: Points, start: number) {
    this.#points = points;
    this.#start = start;
    this.#isMet = new Uint8Array(points.hosts.length);
    for (let high = points.at.length; this.#next < high;) {
      const middle = (this.#next + high) >> 1;
      if ((points.at[middle] ?? 0) < start) this.#next = middle + 1;
      else high = middle;
    }
  }

  /** Returns the member that is met after `count` others, or undefined if there are no more. */
  after(count: number): Met | undefined {
    const { at, owners, hosts } = this.#points;
    while (this.met.length <= count && this.met.length < hosts.length) {
      if (this.#next === at.length) this.#next = 0;
      const point = this.#next++;
      const member = owners[point] ?? 0;
      if (this.#isMet[member] === 1) continue;
      this.#isMet[member] = 1;
      const host = hosts[member] ?? 0;
      const rank = this.#metOfHost[host] ?? 0;
      this.#metOfHost[host] = rank + 1;
      const ahead = (at[point] ?? 0) - this.#start;
      this.met.push({ member, distance: ahead < 0 ? ahead + positions : ahead, rank });
    }
    return this.met[count];
  }

  /**
   * Yields the members by the time that they need for their distance. A member that is not met yet needs at least as long
   * as the fastest would for the way so far. So the order of all who arrive before that is final.
   * @param tie compares members that arrive at the same time
   */
  *arrivals(speeds: Speeds, tie: (a: Met, b: Met) => number): Generator<Met, undefined> {
    const timeOf = ({ member, distance }: Met): number => distance / (speeds.of[member] ?? NaN);
    let way = (firstPoints * positions) / this.#points.at.length;
    for (let from = 0; from < Infinity; way *= 2) {
      let passed = 0;
      while ((this.after(passed)?.distance ?? Infinity) < way) passed += 1;
      const to = passed === this.#isMet.length ? Infinity : way / speeds.greatest;
      const earliest = from;
      const arriving = this.met.filter((met) => timeOf(met) >= earliest && timeOf(met) < to);
      yield* arriving.sort((a, b) => timeOf(a) - timeOf(b) || tie(a, b));
      from = to;
    }
  }
}
