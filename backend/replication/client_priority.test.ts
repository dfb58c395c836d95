import { expect, test } from 'vitest';
import { ClientPriority } from './client_priority.ts';

test.each([
  { isContended: false, ageMs: 0, tookMs: 0 },
  { isContended: true, ageMs: 0, tookMs: 500 },
  { isContended: true, ageMs: 30_000, tookMs: 250 },
  { isContended: true, ageMs: 60_000, tookMs: 0 },
])('yields to clients, but less as versions wait: %o', async ({ isContended, ageMs, tookMs }) => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, sleep: async (ms: number) => void (nowMs += ms) };
  const priority = new ClientPriority(clock, () => isContended);
  for (let sent = 0; sent <= 10; sent++) await priority.makeWay(ageMs, new AbortController().signal);
  expect(nowMs).toBe(tookMs);
});
