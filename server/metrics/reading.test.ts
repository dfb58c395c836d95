import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { keepMsOfRows, sharedReading } from './reading.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

test('reads a small result each time, and keeps a large one for a minute even if it came late', async () => {
  const late = Promise.withResolvers<number>();
  const read = vi.fn<() => Promise<number>>();
  read.mockResolvedValueOnce(1).mockRejectedValueOnce(new Error('no leader'));
  read.mockReturnValueOnce(late.promise).mockResolvedValueOnce(2);
  const reading = sharedReading(read, { keepMs: keepMsOfRows });
  expect(await Promise.all([reading(), reading()])).toEqual([1, 1]);
  expect(await reading()).toBeUndefined();
  const waiting = reading();
  await vi.advanceTimersByTimeAsync(3000);
  expect([await waiting, await reading()]).toEqual([undefined, undefined]);
  late.resolve(5000);
  await vi.advanceTimersByTimeAsync(59_000);
  expect(await reading()).toBe(5000);
  await vi.advanceTimersByTimeAsync(1000);
  expect(await reading()).toBe(2);
});
