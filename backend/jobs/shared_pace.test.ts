import { expect, it, vi } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { SharedPace } from './shared_pace.ts';
import { MemoryState } from '../testing/memory_state.ts';

it('divides the rate among the holders of partitions, without those that are gone', async () => {
  const [clock, state] = [new ManualClock(), new MemoryState()];
  const renew = (name: string): Promise<void> =>
    state.set('state', Buffer.from(`partition-lease/${name}`), Buffer.from(String(clock.monotonicMs())));
  const pace = new SharedPace({ perSecond: 600, jobs: ['repair', 'rebalance'], state, clock });
  let done = 0;
  void (async () => {
    for (; ; done += 50) await pace.take(50);
  })();
  const rateWith = async (...renewed: string[]): Promise<number> => {
    let before = 0;
    for (let second = 0; second < 30; second += 1) {
      if (second === 20) before = done;
      await Promise.all(renewed.map(renew));
      for (let step = 0; step < 4; step += 1) await clock.advance(250);
    }
    return (done - before) / 10;
  };
  expect(await rateWith('repair/1', 'repair/2', 'rebalance/1', 'gc/1')).toBeCloseTo(200, -1.5);
  expect(await rateWith('repair/1')).toBeCloseTo(600, -1.5);
});

it('reads nothing without a limit', async () => {
  const scan = vi.fn();
  await new SharedPace({ perSecond: () => Infinity, jobs: ['repair'], state: { scan } }).take(1e9);
  expect(scan).not.toHaveBeenCalled();
});
