import { expect, test } from 'vitest';
import { Report } from '../../differential/report.ts';
import { playRound } from '../../differential/round.ts';

test.each([
  { phase: 'new', disks: 1, seeds: [1, 2, 3, 4, 5, 6, 7] },
  { phase: 'moving', disks: 4, seeds: [8, 9, 10, 11, 12, 13, 14] },
] as const)('a $phase store on $disks disks answers as MinIO does', async (round) => {
  const report = new Report();
  await playRound(round, report);
  expect(report.failures()).toEqual([]);
  expect(report.requests).toBeGreaterThan(300);
});
