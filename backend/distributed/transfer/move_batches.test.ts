import { expect, it } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { MoveBatches } from './move_batches.ts';

it('lets batches grow until they take two seconds, and shrink when the moves get slow', async () => {
  const clock = new ManualClock();
  const batches = new MoveBatches({ clock });
  const queue = Array.from({ length: 1000 }, () => ({ bytes: 1 }));
  const sizes = [];
  for (const msEach of [25, 25, 25, 25, 25, 200, 200]) {
    sizes.push(await batches.next(queue, ({ length }) => clock.advance(length * msEach).then(() => length)));
  }
  expect(sizes).toEqual([4, 16, 64, 80, 80, 80, 10]);
});
