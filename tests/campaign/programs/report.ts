import { judgeLevel, tolerances, type Judgement } from './levelling.ts';
import type { Usage } from './usage.ts';

export interface Sample extends Usage {
  readonly atMs: number;
}

type Figure = keyof Usage;

interface Figures {
  readonly empty: Usage;
  readonly samples: readonly Sample[];
  readonly judgements: ReadonlyMap<Figure, Judgement>;
  readonly emptied: Usage;
  readonly limits: Partial<Usage>;
}

/** Judges each figure that must level off. */
export function judgeSamples(samples: readonly Sample[]): Map<Figure, Judgement> {
  const names = Object.keys(tolerances) as (keyof typeof tolerances)[];
  return new Map(
    names.map((name) => {
      const points = samples.map((sample) => ({ atMs: sample.atMs, value: sample[name] }));
      return [name, judgeLevel(points, tolerances[name])];
    }),
  );
}

/** Returns the lines of a table with a row for each figure. */
export function usageTable({ empty, samples, judgements, emptied, limits }: Figures): string[] {
  const line = (name: string, cells: readonly (number | string)[], remark = ''): string => {
    const texts = cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(0) : cell).padStart(9));
    return `${name.padEnd(12)}${texts.join('')}  ${remark}`.trimEnd();
  };
  const rows = (Object.keys(empty) as Figure[]).map((name) => {
    const values = samples.map((sample) => sample[name]);
    const cells = [empty[name], Math.min(...values), Math.max(...values), emptied[name], limits[name] ?? ''];
    return line(name, cells, describe(judgements.get(name)));
  });
  return [line('', ['empty', 'lowest', 'highest', 'emptied', 'limit']), ...rows];
}

function describe(judgement: Judgement | undefined): string | undefined {
  if (judgement === undefined || judgement.verdict === 'too short to judge') return judgement?.verdict;
  const { verdict, early, late, limit } = judgement;
  return `${verdict}: from ${early.toFixed(0)} to ${late.toFixed(0)}, at most ${limit.toFixed(0)}`;
}
