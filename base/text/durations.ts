/** Milliseconds in each unit of a duration in the config, the largest first. */
export const unitsMs: Readonly<Record<string, number>> = {
  d: 86_400_000,
  h: 3_600_000,
  m: 60_000,
  s: 1000,
  ms: 1,
};

/** Formats milliseconds as a duration of the config, in the largest unit that divides them, such as `90m`. */
export function durationText(ms: number): string {
  const [unit, unitMs] = Object.entries(unitsMs).find(([, one]) => ms >= one && ms % one === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}

/** Formats a latency, such as `2.5 ms` or `1.2 s`. */
export function readableMs(ms: number): string {
  return ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms >= 100 ? 0 : 1)} ms`;
}

/** Returns a duration in its two largest units, such as `3d 4h`. */
export function readableSeconds(seconds: number): string {
  const amounts = [
    [seconds / 86_400, 'd'],
    [(seconds / 3600) % 24, 'h'],
    [(seconds / 60) % 60, 'm'],
    [seconds % 60, 's'],
  ] as const;
  const first = amounts.findIndex(([amount]) => amount >= 1);
  if (first < 0) return '0s';
  return amounts
    .slice(first, first + 2)
    .filter(([amount]) => amount >= 1)
    .map(([amount, unit]) => `${Math.floor(amount)}${unit}`)
    .join(' ');
}

/** Formats an estimate for a sentence, rounded up, such as `5 minutes`. */
export function readableDuration(seconds: number): string {
  if (seconds < 120) return `${Math.ceil(seconds)} seconds`;
  if (seconds < 7200) return `${Math.ceil(seconds / 60)} minutes`;
  return `${Math.ceil(seconds / 3600)} hours`;
}
