import { expect, it, vi } from 'vitest';
import { Job } from '../../../base/async/job.ts';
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

it('keeps a share of a batch while its job yields to clients', () => {
  const job = new Job({ name: 'repair', scope: 'store', unit: 'objects', pauseRisk: '' });
  vi.spyOn(job, 'atOnce').mockImplementation((most) => Math.ceil(most / 64));
  const batches = new BatchSizer({ ...repairLimits, clock: new ManualClock(), job });
  const queue = Array.from({ length: 100 }, () => ({ bytes: 2 ** 20 }));
  const sizes = [1 / 4, 1 / 4, 1 / 4, 1 / 4, 0].map((leastShare) => {
    const count = batches.take(queue, { leastShare }).length;
    batches.record({ count, done: count, ms: 2500 });
    return count;
  });
  expect(sizes).toEqual([4, 8, 16, 16, 1]);
});
