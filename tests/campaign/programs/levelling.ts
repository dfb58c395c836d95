/** Decides whether a figure levels off. */

export interface Point {
  readonly atMs: number;
  readonly value: number;
}

/** How much a figure may rise: a share of its early value, or an amount, whichever is more. */
export interface Tolerance {
  readonly share: number;
  readonly amount: number;
}

export type Judgement =
  | { readonly verdict: 'too short to judge' }
  | {
      readonly verdict: 'levels off' | 'grows';
      readonly early: number;
      readonly late: number;
      /** The highest late value that would have passed. */
      readonly limit: number;
    };

/** In less time, a slow leak can't be told from caches that fill and a heap that finds its size. */
const shortestMs = 30 * 60_000;
const fewestPointsInQuarter = 20;

/**
 * Compares the medians of the second and the last quarter of a stretch. The first quarter is left for warming up. Medians
 * ignore peaks and the cycles of garbage collection.
 * @param points in order of time, all from one process under a steady load: a restart between them would hide a leak
 */
export function judgeLevel(points: readonly Point[], { share, amount }: Tolerance): Judgement {
  const beginMs = points[0]?.atMs ?? 0;
  const lengthMs = (points.at(-1)?.atMs ?? 0) - beginMs;
  const quarter = (number: number): Point[] =>
    points.filter(({ atMs }) => Math.ceil((4 * (atMs - beginMs)) / lengthMs) === number);
  const [second, last] = [quarter(2), quarter(4)];
  if (lengthMs < shortestMs || Math.min(second.length, last.length) < fewestPointsInQuarter)
    return { verdict: 'too short to judge' };
  const [early, late] = [median(second), median(last)];
  const limit = early + Math.max(share * early, amount);
  return { verdict: late <= limit ? 'levels off' : 'grows', early, late, limit };
}

function median(points: readonly Point[]): number {
  return points.map(({ value }) => value).sort((a, b) => a - b)[points.length >> 1] ?? NaN;
}

/** The tolerances of the campaign. In a run of two hours, they apply to a rise within half an hour. */
export const tolerances = {
  memoryMiB: { share: 0.05, amount: 0 },
  descriptors: { share: 0, amount: 5 },
  threads: { share: 0, amount: 1 },
  rows: { share: 0.05, amount: 0 },
} as const satisfies Record<string, Tolerance>;
