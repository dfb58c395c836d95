import { expect, test } from 'vitest';
import { clockObstacles } from './clock_skew.ts';

const minute = 60_000;

test('a gateway whose clock is far off says so, unless only one peer thinks it is', () => {
  expect(clockObstacles(new Map())).toEqual([]);
  expect(
    clockObstacles(
      new Map([
        ['a', 90 * minute],
        ['b', 0],
        ['c', 1000],
      ]),
    ),
  ).toEqual([]);
  expect(
    clockObstacles(
      new Map([
        ['a', -90 * minute],
        ['b', -90 * minute],
        ['c', 0],
      ]),
    ),
  ).toEqual(["this machine's clock is 90 minutes ahead: set it by NTP"]);
});
