import { expect, it } from 'vitest';
import { PassPace } from './pass_pace.ts';
import { ManualClock } from '../testing/manual_clock.ts';

/** Returns the seconds that a pass of 200 steps takes from `firstStep` on. The interval is 1,000 s. */
async function secondsOf(totalWork: number, firstStep = 0): Promise<number> {
  const clock = new ManualClock();
  const pace = new PassPace({ intervalMs: 1_000_000, floorPerSecond: 100, clock });
  const startMs = clock.monotonicMs();
  const pass = { endMs: 0 };
  void (async () => {
    for (let step = firstStep + 1; step <= 200; step += 1)
      await pace.take(totalWork / 200, { share: step / 200 });
    pass.endMs = clock.monotonicMs();
  })();
  while (pass.endMs === 0) await clock.advance(1000);
  return (pass.endMs - startMs) / 1000;
}

it('ends a large pass in half of its interval', async () => {
  expect(await secondsOf(200_000)).toBeCloseTo(505, -2);
});

it('is never slower than the floor', async () => {
  expect(await secondsOf(2000)).toBeLessThanOrEqual(21);
});

it('finds the rate again when a pass is resumed', async () => {
  expect(await secondsOf(200_000, 100)).toBeCloseTo(255, -2);
});
