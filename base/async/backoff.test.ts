import { expect, test } from 'vitest';
import { backoffMs } from './backoff.ts';

test('doubles from the first pause to the longest, however many there were', () => {
  const pauses = [0, 1, 2, 3, 5000].map((earlier) => backoffMs(earlier, { firstMs: 50, maxMs: 300 }));
  expect(pauses).toEqual([50, 100, 200, 300, 300]);
  expect(backoffMs(5000, { firstMs: 0, maxMs: 300 })).toBe(0);
});
