import { describe, expect, it } from 'vitest';
import { type Figures, tableHead, tableRows } from './comparison.ts';

const figures = (value: number): Figures => ({
  putLarge: value,
  getLarge: value,
  putSmall: value,
  getSmall: value,
  head: value,
  list: value,
  besideUploads: value,
  memory: value,
  cpuPerMiB: value,
  cpuPerSmall: value,
});

describe('the table of a comparison', () => {
  const rounds = [
    { s3d: figures(300), peer: figures(200) },
    { s3d: figures(100), peer: figures(100) },
    { s3d: figures(40), peer: figures(20) },
  ];

  it('has medians, and the median of the ratios within their spread', () => {
    const [first] = tableRows(rounds, {});
    expect(first?.split(/ {2,}/)).toEqual(['', 'PUT 4 MiB, MiB/s', '100', '100', '1.50 (1.00 to 2.00)']);
  });

  it('says which targets are met: at least for rates, at most for memory', () => {
    const verdicts = (targets: Partial<Figures>): (string | undefined)[] =>
      tableRows(rounds, targets).flatMap((row) => /[<>]= .*$/.exec(row)?.[0] ?? []);
    expect(verdicts({ putLarge: 1.5, getLarge: 1.6, memory: 1.5 })).toEqual([
      '>= 1.5  met',
      '>= 1.6  MISSED',
      '<= 1.5  met',
    ]);
    expect(verdicts({ putLarge: 0.5, memory: 0.5 })).toEqual(['>= 0.5  met', '<= 0.5  MISSED']);
  });

  it('has its columns below their names', () => {
    const [row] = tableRows(rounds, { putLarge: 1 });
    expect(tableHead('MinIO').indexOf('target')).toBe(row?.indexOf('>='));
    expect(tableHead('MinIO').indexOf('s3d to MinIO')).toBe(row?.indexOf('1.50'));
  });
});
