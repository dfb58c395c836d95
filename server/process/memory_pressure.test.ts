import { expect, it, onTestFinished, vi } from 'vitest';
import { native } from '../../base/runtime/native.ts';
import type { MemoryPlan } from '../config/memory.ts';
import { collectUnderPressure, keepMemoryBudget } from './memory_pressure.ts';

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

it.skipIf(native === undefined)(
  'returns free memory to the system although the process is never idle (needs glibc)',
  () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(process, 'cpuUsage').mockImplementation(() => ({ user: 1000 * performance.now(), system: 0 }));
    const trim = vi.spyOn(native!, 'trimHeap');
    onTestFinished(keepMemoryBudget({ budgetBytes: 2 ** 40, poolBytes: 2 ** 30 } as MemoryPlan));
    vi.advanceTimersByTime(60_000);
    expect(trim).toHaveBeenCalledTimes(2);
  },
);
