import { describe, expect, it } from 'vitest';
import { billRows, cpuRows, type Pair, rateRows, tableHead, type Targets, threadRows } from './comparison.ts';
import type { Cell, Figures } from './measure.ts';

function cellOf(value: number): Cell {
  const threads = [
    { name: 'main', share: 0.4 },
    { name: 'pool', share: 0.3 },
    { name: 'pool', share: 0.29 },
    { name: 'idle', share: 0.01 },
  ];
  const bill = new Map([
    ['copies', 0.25],
    ['hashes', 0.749],
    ['GC', 0.001],
  ]);
  return { perSecond: value, cpuMs: value, threads, diskBytes: value << 15, bill };
}

function figures(value: number): Figures {
  return { cells: { put4m: cellOf(value), head: cellOf(value) }, memoryMiB: value };
}

describe('the table of a comparison', () => {
  const rounds: Pair[] = [
    [figures(300), figures(200)],
    [figures(100), figures(100)],
    [figures(40), figures(20)],
  ];

  it('has medians of what was measured, and the median of the ratios within their spread', () => {
    expect(rateRows(rounds, {}).map((row) => row.trim().split(/ {2,}/))).toEqual([
      ['PUT 4 MiB, MiB/s', '400', '400', '1.50 (1.00 to 2.00)'],
      ['HEAD, 1/s', '100', '100', '1.50 (1.00 to 2.00)'],
      ['peak memory, MiB', '100', '100', '1.50 (1.00 to 2.00)'],
    ]);
  });

  it('says which targets are met: at least for rates, at most for memory and CPU time', () => {
    const verdicts = (targets: Targets): (string | undefined)[] =>
      rateRows(rounds, targets).flatMap((row) => /[<>]= .*$/.exec(row)?.[0] ?? []);
    expect(verdicts({ put4m: 1.5, head: 1.55, memory: 1.5 })).toEqual([
      '>= 1.5  met',
      '>= 1.55  MISSED',
      '<= 1.5  met',
    ]);
    expect(verdicts({ put4m: 0.5, memory: 0.5 })).toEqual(['>= 0.5  met', '<= 0.5  MISSED']);
    expect(cpuRows(rounds, 1.15)[0]).toContain('<= 1.15  MISSED');
  });

  it('judges the busiest single thread, and adds up threads of the same name', () => {
    expect(threadRows(rounds, 50)[0]).toBe(
      '  PUT 4 MiB    busiest thread 40.0% <= 50  met; pool (2) 59%, main 40%',
    );
  });

  it('says how many times its size a cold object read from the disks', () => {
    const cold = (value: number): Figures => ({ cells: { cold4m: cellOf(value) }, memoryMiB: 1 });
    expect(rateRows([[cold(160), cold(128)]], {})[1]).toMatch(/cold 4 MiB, read\/size +1\.25 +1\.00 /);
  });

  it('divides the CPU time into kinds of work, and leaves the smallest out', () => {
    const rows = billRows(rounds).map((row) => row.trim().split(/ {2,}/).slice(0, 2).join(': '));
    expect(rows.slice(0, 4)).toEqual(['PUT 4 MiB, CPU µs', 'hashes: 74900', 'copies: 25000', 'HEAD, CPU µs']);
  });

  it('has its columns below their names', () => {
    const [row] = rateRows(rounds, { put4m: 1 });
    expect(tableHead('s3d', 'MinIO').indexOf('target')).toBe(row?.indexOf('>='));
    expect(tableHead('s3d', 'MinIO').indexOf('ratio')).toBe(row?.indexOf('1.50'));
  });
});
