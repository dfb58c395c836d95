import type { ContentLayout } from '../../../backend/distributed/locator.ts';
import type { Random } from '../random.ts';
import { contentIdAt, type PlannedCluster } from './cluster.ts';

const secondsPerYear = 365.25 * 86_400;
/** Steps in one range of the ring, between which two placements are compared. */
const stepsPerRange = 2;
const pointsPerDisk = 512;
const trials = 200_000;

export interface Risk {
  /** Share of the disks that fail in a year, each independently of the others. */
  readonly annualFailures: number;
  readonly years: number;
}

/** Returns the number of groups of M + 1 disks that could hold shards of one object, by the layout alone. */
export function possibleGroups({ shape, nodes }: PlannedCluster): number {
  const { data, parity, hasSets } = shape;
  if (!hasSets) return choose(nodes.length, parity + 1);
  const sets = [...Map.groupBy(nodes, ({ set }) => set).values()].filter(
    (set) => set.length >= data + parity,
  );
  return sets.length * choose(data + parity, parity + 1);
}

/**
 * Estimates the number of groups of M + 1 disks that do hold shards of one object, once there are objects all over the
 * ring. No sample has all of them. So this counts how many groups begin within a small step, and allows for groups that
 * occur more than once.
 */
export function fatalGroups(cluster: PlannedCluster, sample: readonly ContentLayout[]): number {
  const { data, parity } = cluster.shape;
  const steps = cluster.nodes.length * pointsPerDisk * stepsPerRange;
  let begun = 0;
  for (const { contentId, placement } of sample) {
    const next = cluster.write(contentIdAt(Buffer.from(contentId).readUIntBE(0, 6) / 2 ** 48 + 1 / steps));
    const staying = next.placement.filter((id) => placement.includes(id)).length;
    begun += choose(data + parity, parity + 1) - choose(staying, parity + 1);
  }
  const possible = possibleGroups(cluster);
  return possible * -Math.expm1(-((begun / sample.length) * steps) / possible);
}

/**
 * Returns the chance of losing an object by the usual formula: some disk of a group fails, and its other M disks fail
 * before the first is rebuilt as a whole.
 */
export function lossByFormula(
  risk: Risk,
  { groups, parity, seconds }: { readonly groups: number; readonly parity: number; readonly seconds: number },
): number {
  const inWindow = (risk.annualFailures * seconds) / secondsPerYear;
  return -Math.expm1(-groups * (parity + 1) * risk.annualFailures * risk.years * inWindow ** parity);
}

/**
 * Returns that chance by drawing the times of failures. Losses are too rare to wait for, so each trial has M further
 * failures before the group's first shard is rebuilt, and counts with the probability of that (importance sampling).
 */
export function lossBySimulation(
  risk: Risk,
  repair: {
    readonly groups: number;
    readonly parity: number;
    /** Times after which the contents of one failed disk were rebuilt. */
    readonly seconds: readonly number[];
    /** Time after which content that can lose no further shard is rebuilt ahead of the rest. */
    readonly urgentSeconds: number;
    readonly random: Random;
  },
): number {
  const { groups, parity, seconds, urgentSeconds, random } = repair;
  let expected = 0;
  for (let trial = 0; trial < trials; trial += 1) {
    const exposed = random.pick(seconds);
    const failures = [0, ...Array.from({ length: parity }, () => random.float() * exposed)];
    const [fatal = 0, before = 0] = failures.sort((a, b) => b - a);
    if (fatal - before < urgentSeconds)
      expected -= Math.log1p(-lossByFormula(risk, { groups, parity, seconds: exposed })) / trials;
  }
  return -Math.expm1(-expected);
}

function choose(n: number, k: number): number {
  return k === 0 ? 1 : (choose(n - 1, k - 1) * Math.max(n, 0)) / k;
}
