import { expect, it, vi } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { Bandwidth } from './bandwidth.ts';

it('holds for all processes together, and gives the share of one that stops to the others', async () => {
  const clock = new ManualClock();
  const state = new MemoryState();
  vi.spyOn(state, 'timeMs').mockImplementation(() => clock.nowMs());
  let limit = 1000;
  let running = 3;
  let movedBytes = 0;
  const transfers = [0, 1, 2].map(async (index) => {
    const bandwidth = new Bandwidth({ remote: 'far', bytesPerSecond: async () => limit, state, clock });
    for (; index < running; movedBytes += 100) await bandwidth.take(100);
  });
  async function settledRate(): Promise<number> {
    for (let second = 0; second < 15; second++) await clock.advance(1000);
    movedBytes = 0;
    await clock.advance(30_000);
    return movedBytes / 30;
  }
  expect(await settledRate()).toBeCloseTo(1000, -2);
  running = 1;
  expect(await settledRate()).toBeCloseTo(1000, -2);
  limit = 2000;
  expect(await settledRate()).toBeCloseTo(2000, -2);
  running = 0;
  await Promise.all([clock.advance(1000), ...transfers]);
});
