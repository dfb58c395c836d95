import { expect, it } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { BatchSizer, moveLimits, repairLimits } from './batch_sizer.ts';

it('lets batches grow until they take two seconds, and shrink when the moves get slow', async () => {
  const clock = new ManualClock();
  const batches = new BatchSizer({ ...moveLimits, clock });
  const queue = Array.from({ length: 1000 }, () => ({ bytes: 1 }));
  const sizes = [];
  for (const msEach of [25, 25, 25, 25, 25, 200, 200]) {
    sizes.push(await batches.next(queue, ({ length }) => clock.advance(length * msEach).then(() => length)));
  }
  expect(sizes).toEqual([4, 16, 64, 80, 80, 80, 10]);
});

it('lets batches of repairs grow only by what was repaired', () => {
  const batches = new BatchSizer({ ...repairLimits, clock: new ManualClock() });
  const queue = Array.from({ length: 1000 }, () => ({ bytes: 1 }));
  const sizes = [
    { done: 0, ms: 0 },
    { done: 4, ms: 10 },
    { done: 8, ms: 10 },
    { done: 16, ms: 1500 },
    { done: 0, ms: 3000 },
  ].map((ended) => {
    batches.record({ count: batches.take(queue).length, ...ended });
    return batches.take([...queue]).length;
  });
  expect(sizes).toEqual([4, 8, 16, 16, 5]);
});
