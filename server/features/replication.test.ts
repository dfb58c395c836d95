import { expect, test } from 'vitest';
import type { ComparisonStatus } from '../../backend/replication/control.ts';
import { replicationWarnings } from './replication.ts';

test('health warns of an old queue and of failed versions, but not of a short delay', () => {
  const recent = { oldestAgeMs: 60_000, failed: 0 };
  expect(replicationWarnings([recent])).toEqual([]);
  expect(replicationWarnings([{ oldestAgeMs: 20 * 60_000, failed: 2 }, recent])).toEqual([
    expect.stringMatching(/^replication is 20.* behind/),
    expect.stringContaining('2 versions has failed'),
  ]);
});

test('health warns of a destination that may lack its copies, although nothing waits', () => {
  expect(replicationWarnings([{ oldestAgeMs: 0, failed: 0, isUnconfirmed: true }])).toHaveLength(1);
});

test('health warns of differences, and of comparisons that are overdue or fail', () => {
  const calm = { intervalMs: 1, sampleShare: 0, isRunning: false, isOverdue: false, isFailing: false };
  const last = { beganMs: 0, endedMs: 0, compared: 9, sampled: 0, waiting: 1, deleted: 1, examples: [] };
  const warningsOf = (comparison: ComparisonStatus): string[] =>
    replicationWarnings([{ oldestAgeMs: 0, failed: 0, comparison }]);
  expect(warningsOf({ ...calm, verdict: 'equal', last: { ...last, differences: 0 } })).toEqual([]);
  expect([
    ...warningsOf({ ...calm, verdict: 'different', last: { ...last, differences: 2 } }),
    ...warningsOf({ ...calm, verdict: 'unknown', isOverdue: true, isFailing: true }),
  ]).toEqual([
    expect.stringContaining('2 differences'),
    expect.stringContaining("can't be compared"),
    expect.stringContaining('is overdue'),
  ]);
});
