import { expect, test } from 'vitest';
import { isBaseDue, surplusFiles, type SizedCatalog } from './budget.ts';
import { baseName, catalogOf, partName, segmentName } from './catalog.ts';

type File = readonly [name: string, mib: number];

const at = (index: number) => ({ chain: 1, index, timeMs: index + 1 });
const base = (index: number): [File, File] => [
  [baseName(at(index)), 0],
  [partName(at(index), 0), 100],
];
const log = (after: number, mib = 100): File => [
  segmentName({ chain: 1, after, last: after + 10, untilMs: after + 10 }),
  mib,
];

function sized(files: readonly File[]): SizedCatalog {
  const sizes = new Map(files.map(([name, mib]) => [name, mib * 1024 ** 2]));
  return { ...catalogOf([...sizes.keys()]), sizes };
}

test('a base is due when the log has three times its size', () => {
  expect([299, 300].map((mib) => isBaseDue(sized([...base(0), log(0, mib)])))).toEqual([false, true]);
});

test('the oldest times of the window go when the archive is too large', () => {
  const files = [0, 10, 20, 30].flatMap((index) => [...base(index), log(index, 300)]);
  expect(surplusFiles(sized(files), { cutoffMs: 0, nowMs: 50 })).toEqual(
    files.slice(0, 3).map(([name]) => name),
  );
});

test('nothing goes for a base that the log has not reached, nor the parts of one under way', () => {
  const files = [...base(0), log(0), ...base(20), base(30)[1]];
  expect(surplusFiles(sized(files), { cutoffMs: Infinity, nowMs: 50 })).toEqual([]);
});
