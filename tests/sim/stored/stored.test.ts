import { describe, expect, test } from 'vitest';
import type { Overrides } from '../settings.ts';
import { simulateSeed } from '../simulate_seed.ts';

const ms = 1000;

async function expectNoViolation(seeds: readonly number[], overrides: Overrides): Promise<void> {
  for (const seed of seeds) {
    const { violation } = await simulateSeed(seed, { overrides, real: 'stored' });
    expect(violation, `seed ${seed}`).toBeUndefined();
  }
}

/** Two of three replicas lack entries again and again, and no log keeps what was applied, so many snapshots are sent. */
const manySnapshots: Overrides = {
  ...{ events: 2000, size: 3, retainedEntries: 0, tick: 5 * ms, electionTicks: 7, heartbeatTicks: 2 },
  disk: { applyDelay: ms, syncDelay: ms, hang: 0 },
  faults: { partition: 200 * ms, duration: 200 * ms },
  workload: { thinkTime: ms, clients: 4, valueBytes: 1000 },
};

describe('the real log and state machine in simulated histories', () => {
  test('three seeds break no promise', async () => {
    await expectNoViolation([1, 2, 3], { events: 3000 });
  });

  test('a seed gives the same trace each time', async () => {
    const trace = async () => (await simulateSeed(3, { overrides: { events: 3000 }, real: 'stored' })).hash;
    expect(await trace()).toBe(await trace());
  });

  test('a full disk leaves no gap in the log', async () => {
    await expectNoViolation([28, 29], {
      events: 3000,
      disk: { full: 0.03 },
      workload: { valueBytes: 200, thinkTime: ms },
    });
  });

  test('a follower that takes long to install a snapshot needs no second one', async () => {
    await expectNoViolation([1, 2], {
      ...manySnapshots,
      disk: { ...manySnapshots.disk, installDelay: 300 * ms },
    });
  });
});
