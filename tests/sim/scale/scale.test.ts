import { describe, expect, it } from 'vitest';
import { Random } from '../random.ts';
import { balanceOf, movedShare } from './balance.ts';
import { contentIdAt, PlannedCluster } from './cluster.ts';
import { fatalGroups, lossByFormula, lossBySimulation } from './loss.ts';
import { rebuild } from './rebuilding.ts';

const shape = { disks: 18, disksPerHost: 2, data: 4, parity: 2, hasSets: false };
const speeds = {
  diskBytesPerSecond: 1,
  hostBytesPerSecond: Infinity,
  cpuPerByte: 0,
  decision: 100,
  replacement: 5000,
  pass: 0,
};

function sampleOf(cluster: PlannedCluster, count: number) {
  const random = new Random(1);
  return Array.from({ length: count }, () => cluster.write(contentIdAt(random.float())));
}

describe('the simulation of a large cluster', () => {
  it('tells the imbalance of a placement from that of its sample', () => {
    const random = new Random(1);
    const [content] = sampleOf(new PlannedCluster(shape), 1);
    const drawn = (disk: () => number) =>
      balanceOf(Array.from({ length: 100_000 }, () => ({ ...content!, placement: [disk()] }))).deviation;
    expect(drawn(() => random.below(1000))).toBeLessThan(0.04);
    expect(drawn(() => random.below(500) + (random.chance(0.6) ? 500 : 0))).toBeCloseTo(0.2, 1);
  });

  it('finds that growth moves about the share of the new disks, and no change moves nothing', () => {
    const small = new PlannedCluster(shape);
    const sample = sampleOf(small, 1000);
    expect(movedShare(sample, small)).toBe(0);
    expect(movedShare(sample, new PlannedCluster({ ...shape, disks: 24 }, small))).toBeCloseTo(0.25, 1);
  });

  it('rebuilds what has no spare shard first', () => {
    const cluster = new PlannedCluster(shape);
    const rebuilt = rebuild(cluster, sampleOf(cluster, 500), { lost: [0, 2], speeds, shardBytes: 1 });
    const times = (left: number) =>
      rebuilt.filter(({ spare }) => spare === left).map(({ seconds }) => seconds);
    expect(Math.min(...times(0))).toBe(101);
    expect(Math.max(...times(0))).toBeLessThan(Math.min(...times(1)));
  });

  it('fills the replacement of a disk in an erasure set at the speed of that disk', () => {
    const cluster = new PlannedCluster({ ...shape, hasSets: true });
    const sample = sampleOf(cluster, 500);
    const rebuilt = rebuild(cluster, sample, { lost: [0], speeds, shardBytes: 1 });
    expect(Math.max(...rebuilt.map(({ seconds }) => seconds))).toBe(5000 + rebuilt.length);
    expect(fatalGroups(cluster, sample)).toBeCloseTo(3 * 20);
  });

  it('agrees with the formula where its assumptions hold', () => {
    const risk = { annualFailures: 0.02, years: 10 };
    const repair = { groups: 1000, parity: 2, seconds: [86_400], random: new Random(1) };
    // 1,000 groups, 3 orders, 0.2 failures, and twice 0.02 / 365.25.
    expect(lossByFormula(risk, { ...repair, seconds: 86_400 }) / 1.8e-6).toBeCloseTo(1, 2);
    expect(lossBySimulation(risk, { ...repair, urgentSeconds: Infinity }) / 1.8e-6).toBeCloseTo(1, 2);
    // Two of the failures are less than half the time apart in three of four cases.
    expect(lossBySimulation(risk, { ...repair, urgentSeconds: 43_200 }) / 1.8e-6).toBeCloseTo(0.75, 1);
  });
});
