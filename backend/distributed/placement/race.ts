import type { Share } from './shares.ts';
import type { Met, Speeds, Walk } from './walk.ts';

/**
 * Node or failure domain in the race for the shards of an object. The race rounds each share to a whole number of
 * shards: a domain always gets its share rounded down, and competes for one more if the share has a fraction.
 *
 * A node arrives at a random time, which is exponentially distributed with its speed as the rate. The first `places`
 * parts of a domain to arrive win. The next one arrives for the whole domain, in the race one level up.
 */
interface Runner {
  readonly share: Share;
  readonly parts: readonly Runner[];
  /** Number of shards that the domain always gets, but none of its parts always does. */
  readonly places: number;
  /** Probability with which it should win its additional shard. At 0, it doesn't compete. */
  readonly fraction: number;
}

/** Node that competes. */
interface Entrant {
  /** Decides between nodes that arrive at the same time. */
  readonly position: number;
  /** Domains that it is in, the smallest first. */
  readonly domains: readonly Runner[];
}

const maxRounds = 30;
/** Relative error of the shares at which the speeds are good enough. The ring's own error is larger. */
const tolerableError = 0.01;
/** Ratio of two consecutive times in the numerical integration. */
const timeStep = 1.25;

/** Selects nodes so that each has its share in the long run, and no domain ever has more than its share rounded up. */
export class Race {
  /** Nodes that always win, and those that compete, by their numbers on the ring. */
  readonly #sure: number[] = [];
  readonly #entrants: Entrant[] = [];
  readonly #speeds: Speeds;
  /** Number of winners, with the sure ones. */
  readonly #places: number;

  /** @param ids IDs of the nodes, by their numbers on the ring */
  constructor(shares: Share, ids: readonly number[]) {
    const all = runnerOf(shares);
    const speeds = findSpeeds(all);
    const numbers = new Map(ids.map((id, number) => [id, number]));
    const speedOf = ids.map((): number | undefined => undefined);
    let position = 0;
    const enter = (runner: Runner, domains: readonly Runner[]): void => {
      for (const part of runner.parts) enter(part, [runner, ...domains]);
      const number = numbers.get(runner.share.node ?? -1);
      if (number === undefined) return;
      speedOf[number] = speeds.get(runner);
      if (runner.fraction > 0) this.#entrants[number] = { position: position++, domains };
      else this.#sure.push(number);
    };
    enter(all, []);
    this.#speeds = { of: speedOf, greatest: Math.max(...speeds.values()) };
    this.#places = placesIn(all);
  }

  /** Returns the numbers of the selected nodes. The walk's distances must be independent and have one exponential distribution. */
  winners(walk: Walk): ReadonlySet<number> {
    const winners = new Set(this.#sure);
    if (winners.size === this.#places) return winners;
    const arrived = new Map<Runner, number>();
    const positionOf = ({ member }: Met): number => this.#entrants[member]?.position ?? 0;
    for (const { member } of walk.arrivals(this.#speeds, (a, b) => positionOf(a) - positionOf(b))) {
      for (const domain of this.#entrants[member]?.domains ?? []) {
        const earlier = arrived.get(domain) ?? 0;
        arrived.set(domain, earlier + 1);
        if (earlier < domain.places) winners.add(member);
        if (earlier !== domain.places || domain.fraction === 0) break;
      }
      if (winners.size === this.#places) break;
    }
    return winners;
  }
}

function placesIn({ share, parts, places, fraction }: Runner): number {
  if (share.node !== undefined) return fraction > 0 ? 0 : 1;
  return parts.reduce((sum, part) => sum + placesIn(part), places);
}

function runnerOf(share: Share): Runner {
  const sure = Math.floor(share.shards);
  return {
    share,
    parts: share.parts.map(runnerOf),
    places: share.parts.reduce((rest, part) => rest - Math.floor(part.shards), sure),
    fraction: share.shards - sure,
  };
}

/**
 * Returns the speeds with which the nodes win as often as they should. Speeds in proportion to the shares would give
 * the light nodes too much, because a heavy node can win only once.
 */
function findSpeeds(all: Runner): ReadonlyMap<Runner, number> {
  const nodesOf = (runner: Runner): Runner[] =>
    runner.share.node === undefined ? runner.parts.flatMap(nodesOf) : [runner];
  const nodes = nodesOf(all).filter(({ fraction }) => fraction > 0);
  const speeds = new Map(nodes.map((node) => [node, -Math.log1p(-node.fraction)]));
  const odds = (chance: number): number => chance / Math.max(1 - chance, 1e-3);
  for (let round = 0; round < maxRounds && nodes.length > 0; round += 1) {
    const chances = winningChances(all, speeds);
    if ([...chances].every(([node, chance]) => Math.abs(chance / node.fraction - 1) < tolerableError)) break;
    for (const [node, chance] of chances) {
      // A full correction would overshoot, because the rivals are corrected too.
      const factor = Math.min(Math.max((odds(node.fraction) / odds(chance)) ** 0.6, 1 / 3), 3);
      speeds.set(node, (speeds.get(node) ?? 1) * factor);
    }
  }
  return speeds;
}

/** Returns the probability that each node wins, by integrating over the time of its arrival. */
function winningChances(all: Runner, speeds: ReadonlyMap<Runner, number>): ReadonlyMap<Runner, number> {
  const chances = new Map<Runner, number>();
  const sum = [...speeds.values()].reduce((a, b) => a + b);
  const end = 12 / Math.min(...speeds.values());
  for (let from = 0, to = 0.05 / sum; from < end; from = to, to *= timeStep) {
    const time = from === 0 ? to / 2 : Math.sqrt(from * to);
    /** Returns the probability that the runner has arrived, and a function that takes its chance if it arrives now. */
    const visit = (runner: Runner): { readonly arrived: number; credit(chance: number): void } => {
      const speed = speeds.get(runner);
      if (speed !== undefined) {
        const arrivesNow = Math.exp(-speed * from) - Math.exp(-speed * to);
        return {
          arrived: -Math.expm1(-speed * time),
          credit: (chance) => chances.set(runner, (chances.get(runner) ?? 0) + arrivesNow * chance),
        };
      }
      const { places, fraction } = runner;
      const parts = runner.parts.map(visit);
      const arrived = parts.map((part) => part.arrived);
      const before = arrivalCounts(arrived, places);
      const after = arrivalCounts(arrived.toReversed(), places).reverse();
      return {
        arrived: fraction === 0 ? 0 : 1 - (after[0] ?? []).reduce((a, b) => a + b),
        credit: (chance) => {
          for (const [at, part] of parts.entries()) {
            let wins = 0;
            for (let i = 0; i <= places; i += 1) {
              for (let j = 0; i + j <= places; j += 1) {
                const likelihood = (before[at]?.[i] ?? 0) * (after[at + 1]?.[j] ?? 0);
                if (i + j < places) wins += likelihood;
                else if (fraction > 0) wins += likelihood * chance;
              }
            }
            part.credit(wins);
          }
        },
      };
    };
    visit(all).credit(0);
  }
  return chances;
}

/** Returns for the first 0, 1, 2 ... runners the probabilities that exactly 0 to `most` of them have arrived. */
function arrivalCounts(arrived: readonly number[], most: number): number[][] {
  let counts = Array.from({ length: most + 1 }, (_, count): number => (count === 0 ? 1 : 0));
  const all = [counts];
  for (const chance of arrived) {
    counts = counts.map((exactly, count, old) => exactly * (1 - chance) + (old[count - 1] ?? 0) * chance);
    all.push(counts);
  }
  return all;
}
