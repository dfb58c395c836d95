import { expect, test } from 'vitest';
import { withWriteObstacle } from './write_readiness.ts';

test.each([
  { isFull: false, isFailing: false, obstacle: undefined },
  { isFull: true, isFailing: false, obstacle: "the disk of the database's leader is full" },
  { isFull: false, isFailing: true, obstacle: "the gateway's writes fail; its log has the reason" },
])("the leader's write obstacle is $obstacle", ({ isFull, isFailing, obstacle }) => {
  const databases = [
    { id: 1, role: 'follower', up: true },
    { id: 2, role: 'leader', up: true, disk: { freeBytes: undefined, isFull } },
  ] as const;
  expect(withWriteObstacle(databases, isFailing).map((db) => db.write_obstacle)).toEqual([
    undefined,
    obstacle,
  ]);
});
