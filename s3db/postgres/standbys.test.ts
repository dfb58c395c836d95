import { expect, test } from 'vitest';
import { countStandbys } from './standbys.ts';

test.each([
  ['', 0, 0],
  ['*', 1, 3],
  ['gone', 1, 0],
  ['gone, A', 1, 1],
  ['2 (a, gone)', 2, 1],
  ['FIRST 1 ("db-2")', 1, 1],
  ['any 3(a,"DB-2","x, ""(y)""")', 3, 3],
])('"%s" needs %i standbys, and %i are present', (setting, needed, present) => {
  expect(countStandbys(setting, ['a', 'db-2', 'x, "(y)"'])).toEqual({ needed, present });
});
