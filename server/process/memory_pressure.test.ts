import { expect, it, onTestFinished, vi } from 'vitest';
import { collectUnderPressure } from './memory_pressure.ts';

it('collects only near the budget, and again only after growth', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let bytes = 0;
  const collect = vi.fn();
  onTestFinished(collectUnderPressure(1000, { collect, residentBytes: () => bytes }));
  const collections = [790, 810, 830, 850, 500, 810].map((resident) => {
    bytes = resident;
    vi.advanceTimersByTime(10_000);
    return collect.mock.calls.length;
  });
  expect(collections).toEqual([0, 1, 1, 2, 2, 3]);
});
