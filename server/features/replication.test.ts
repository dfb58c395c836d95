import { expect, test } from 'vitest';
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
