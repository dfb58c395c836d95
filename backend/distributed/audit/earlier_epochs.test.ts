import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger as logger } from '../../../base/testing/quiet_logger.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { epochKey, Epochs } from '../epochs.ts';
import { endEarlierEpochs } from './earlier_epochs.ts';

test('only the epochs of a predecessor end, and only once the members have changed', async () => {
  const [state, clock] = [new MemoryState(), new ManualClock()];
  const begin = (holder: string) => Epochs.open({ state, clock, logger, holder, randomBytes }).acquire();
  const earlier = [await begin('gateway-1'), await begin('gateway-2')];
  await clock.advance(1);
  const predecessors = { holders: ['gateway-1'], untilMs: clock.nowMs() };
  const all = [...earlier, await begin('gateway-1')];
  const live = () => Promise.all(all.map(({ epoch }) => state.exists('state', epochKey(epoch))));

  expect(await endEarlierEpochs(state, { ...predecessors, membersVersion: 0 })).toBe(1);
  expect(await live()).toEqual([true, true, true]);
  expect(await endEarlierEpochs(state, { ...predecessors, membersVersion: 1 })).toBe(0);
  expect(await live()).toEqual([false, true, true]);
});
