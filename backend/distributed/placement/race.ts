import type { Share } from './shares.ts';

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

const maxRounds = 30;
/** Relative error of the shares at which the speeds are good enough. The ring's own error is larger. */
const tolerableError = 0.01;
/** Ratio of two consecutive times in the numerical integration. */
const timeStep = 1.25;

/** Selects nodes so that each has its share in the long run, and no domain ever has more than its share rounded up. */
export class Race {
  readonly #all: Runner;
  readonly #speeds: ReadonlyMap<Runner, number>;

  constructor(shares: Share) {
    this.#all = runnerOf(shares);
    this.#speeds = findSpeeds(this.#all);
  }

  /** Returns the IDs of the selected nodes. The distances must be independent and have one exponential distribution. */
  winners(distanceOf: (node: number) => number): ReadonlySet<number> {
    const winners = new Set<number>();
    const run = (runner: Runner): { readonly node: number; readonly time: number }[] => {
      const { node } = runner.share;
      if (node !== undefined) {
        if (runner.fraction > 0) return [{ node, time: distanceOf(node) / (this.#speeds.get(runner) ?? 1) }];
        winners.add(node);
        return [];
      }
      const arrivals = runner.parts.flatMap(run).sort((a, b) => a.time - b.time);
      for (const arrival of arrivals.splice(0, runner.places)) winners.add(arrival.node);
      return runner.fraction > 0 ? arrivals.slice(0, 1) : [];
    };
    run(this.#all);
    return winners;
  }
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
