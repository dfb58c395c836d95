import { expect, onTestFinished, test, vi } from 'vitest';
import { growsLinearly } from './growth.ts';

test.each([
  ['linear', (length: number) => 2 * length, true],
  ['quadratic', (length: number) => length ** 2 / 500, false],
])('recognizes %s work, although CPU time advances only in ticks', async (_, microsecondsOf, isLinear) => {
  const tick = 4000;
  let spent = 0;
  const usage = vi
    .spyOn(process, 'threadCpuUsage')
    .mockImplementation((before) => ({ user: spent - (spent % tick) - (before?.user ?? 0), system: 0 }));
  onTestFinished(() => usage.mockRestore());
  const work = (length: number): number => (spent += microsecondsOf(length));
  expect(await growsLinearly((length) => length, { length: 8000, work })).toBe(isLinear);
});
