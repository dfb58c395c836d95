import { expect, test } from 'vitest';
import { daysUntilFull } from './forecast.ts';
import { dayMs } from './source.ts';

function forecast(days: number, used: (day: number) => number | null, freeBytes: number | null = 1000) {
  const times = Array.from({ length: days * 4 + 1 }, (_, at) => at / 4);
  return daysUntilFull(
    times.map((day) => ({ atMs: day * dayMs, storedBytes: 0, usedBytes: used(day), freeBytes })),
  );
}

test('steady growth gives a forecast, also with gaps, and only the last month counts', () => {
  expect(forecast(3, (day) => day * 96)).toBe(11);
  expect(forecast(10, (day) => (day > 2 && day < 6 ? null : day * 96))).toBe(11);
  expect(forecast(90, (day) => (day < 59 ? 1e9 : day * 96))).toBe(11);
});

test('there is none for a short time, no growth, a single upload, or unknown free space', () => {
  expect(forecast(2, (day) => day * 100)).toBeNull();
  expect(forecast(10, () => 500)).toBeNull();
  expect(forecast(10, (day) => 5000 - day)).toBeNull();
  expect(forecast(10, (day) => (day < 5 ? 0 : 5000))).toBeNull();
  expect(forecast(10, (day) => day * 100, null)).toBeNull();
  expect(forecast(10, (day) => day, 1e9)).toBeNull();
});
