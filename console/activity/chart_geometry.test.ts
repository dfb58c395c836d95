import { expect, test } from 'vitest';
import { axisTop, nearestPoint, stepPaths } from './chart_geometry.ts';

const point = (startMs: number, value: number | null) => ({ startMs, endMs: startMs + 10, values: [value] });
const points = [point(0, 1), point(10, 0), point(20, null), point(30, 2), point(80, 2)];

test('a line goes through zero, and breaks off where nothing is known', () => {
  expect(stepPaths(points, { fromMs: 0, toMs: 100, top: 2, line: 0 }).outline).toBe(
    'M0 50H10V100H20M30 0H40M80 0H90',
  );
});

test('the pointer finds the nearest point', () => {
  expect([5, 50, 70, 500].map((timeMs) => nearestPoint(points, timeMs))).toEqual([0, 3, 4, 4]);
  expect(nearestPoint([], 0)).toBe(-1);
});

test('an axis ends at a round number', () => {
  expect([0, 3, 61, 700, 1001].map((peak) => axisTop(peak, 1000))).toEqual([2, 4, 100, 1000, 2000]);
  expect([1010, 5 * 1024 ** 2].map((peak) => axisTop(peak, 1024))).toEqual([1024, 6 * 1024 ** 2]);
});
