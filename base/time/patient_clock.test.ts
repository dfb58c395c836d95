import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { foregroundClock } from './clock.ts';
import { patient } from './patient_clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each([
  [1, 10_000],
  [0.125, 80_000],
])('at a pace of %f, ten seconds end after %i ms', (pace, ms) => {
  const late = vi.fn();
  patient(foregroundClock, () => pace).after(10_000, late);
  vi.advanceTimersByTime(ms - 1);
  expect(late).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(late).toHaveBeenCalledOnce();
});

test('a timer can be cancelled at any step', () => {
  const cancel = patient(foregroundClock, () => 1).after(10_000, () => undefined);
  vi.advanceTimersByTime(3500);
  cancel();
  expect(vi.getTimerCount()).toBe(0);
});
