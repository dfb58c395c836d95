import { expect, it } from 'vitest';
import { failureLines, machineTolerance } from './machine_choice.ts';

/** Each digit is a folder on the file system with that number. */
function plan(shards: string, databases: string) {
  const folders = (devices: string, name: string) =>
    devices
      .split('')
      .map((device, at) => ({ path: `/${name}${at}`, realPath: `/${name}${at}`, device: Number(device) }));
  return { disks: folders(shards, 'd'), dbDisks: folders(databases, 'db'), code: { data: 2, parity: 2 } };
}

it.each([
  ['1234', '567', 1, 2],
  ['1234', '555', 0, 2],
  ['1234', '556', 0, 2],
  ['1123', '567', 1, 1],
  ['1112', '567', 0, 0],
  ['1111', '111', 1, 2],
])(
  'with shards on the disks %s and databases on %s, %i may fail, and %i without a loss',
  (a, b, reads, loss) => {
    expect(machineTolerance(plan(a, b))).toMatchObject({ disksForReads: reads, disksWithoutLoss: loss });
    expect(failureLines(plan(a, b))[1]?.includes('the store stops')).toBe(reads === 0);
  },
);
