import { expect, test } from 'vitest';
import { InFlight } from './in_flight.ts';

test('a value is handed out by one deletion only', () => {
  const calls = new InFlight<string>();
  calls.set(7, 'a');
  expect([calls.get(7), calls.size]).toEqual(['a', 1]);
  expect([calls.delete(7), calls.delete(7), calls.get(7), calls.size]).toEqual([
    'a',
    undefined,
    undefined,
    0,
  ]);
});

test('a loop sees the values in their order, and none that was deleted meanwhile', () => {
  const calls = new InFlight<number>();
  for (const id of [5, 6, 1, 2, 3]) calls.set(id, id);
  const seen = [];
  for (const id of calls.values()) {
    seen.push(calls.delete(id));
    calls.delete(id + 1);
  }
  expect(seen).toEqual([5, 1, 3]);
});
