import { expect, it } from 'vitest';
import { firstLap, lastLap, urgencyOf } from './urgency.ts';

const none = new Set<number>();

it('puts the least protected content first, and balancing last', () => {
  const outage = { down: new Set([0, 1]), lost: new Set([0]), leaving: new Set([2]) };
  const urgencies = [
    { placement: [0, 5, 6], parity: 1 },
    { placement: [0, 1, 5, 6, 7], parity: 3 },
    { placement: [0, 4, 5, 6, 7], parity: 3 },
    { placement: [2, 4, 5, 6, 7], parity: 3 },
    { placement: [1, 4, 5, 6, 7], parity: 3 },
  ].map((content) => urgencyOf(content, outage));
  expect(urgencies).toEqual([...new Set(urgencies)].sort((a, b) => b - a));
  expect([urgencies[1], urgencies[4]]).toEqual([firstLap(outage), lastLap]);
});

it('needs one lap while no shard must leave its node', () => {
  expect(firstLap({ down: new Set([0]), lost: none, leaving: none })).toBe(lastLap);
});
