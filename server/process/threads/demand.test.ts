import { expect, test } from 'vitest';
import { Demand } from './demand.ts';

const busy = { busy: 0.9, running: 0.8, requests: 500 };
const idle = { busy: 0.02, running: 0.02, requests: 0 };

test.each([
  ['clients keep a thread busy', [busy], 8, true],
  ['one connection does', [busy], 1, false],
  ['background jobs do', [{ ...busy, requests: 0 }], 8, false],
  ['the thread lacks a processor', [{ ...busy, running: 0.15 }], 8, false],
  ['another thread has time', [busy, idle], 8, false],
  ['connections near their limit', [idle], 600, true],
])('%s', (_, loads, connections, expected) => {
  const demand = new Demand(1000);
  expect([1, 2, 3].map(() => demand.needsMore(loads, connections)).at(-1)).toBe(expected);
});

test('short bursts need no thread', () => {
  const demand = new Demand(1000);
  expect([busy, busy, idle, busy, busy].some((load) => demand.needsMore([load], 8))).toBe(false);
});
