/** Median, least and greatest of several values. */
export interface Spread {
  readonly median: number;
  /** Median with least and greatest, such as `1.05 (0.98 to 1.10)`. */
  readonly text: string;
}

export function spreadOf(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (index: number): number => sorted[index] ?? NaN;
  const half = sorted.length / 2;
  const median = (at(Math.ceil(half) - 1) + at(Math.floor(half))) / 2;
  return {
    median,
    text: `${median.toFixed(2)} (${at(0).toFixed(2)} to ${at(sorted.length - 1).toFixed(2)})`,
  };
}
