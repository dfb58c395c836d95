import { expect, test } from 'vitest';
import { ClientPriority } from './client_priority.ts';

test.each([
  { demand: 'none', ageMs: 0, tookMs: 0 },
  { demand: 'low', ageMs: 0, tookMs: 150 },
  { demand: 'high', ageMs: 0, tookMs: 1000 },
  { demand: 'high', ageMs: 30_000, tookMs: 500 },
  { demand: 'high', ageMs: 60_000, tookMs: 0 },
] as const)('yields to clients, but less as versions wait: %o', async ({ demand, ageMs, tookMs }) => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, sleep: async (ms: number) => void (nowMs += ms) };
  const priority = new ClientPriority(clock, { demand: () => demand, turn: () => undefined });
  for (let sent = 0; sent <= 10; sent++) await priority.makeWay(ageMs, new AbortController().signal);
  expect(nowMs).toBe(tookMs);
});
