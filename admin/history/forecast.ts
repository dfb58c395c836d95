import { dayMs, type Capacity } from './source.ts';

export const trendDays = 30;
const minDays = 3;
const minSamples = 8;
/** Share of the variance that a straight line must explain. A single large upload explains at most 0.75. */
const minFit = 0.8;
const maxDays = 3650;

/**
 * Returns the days until the free space is used up, by a least-squares line through the used space of the last month.
 * Returns null if the samples are too few or don't grow steadily. The free space isn't fitted, because it jumps with
 * each new disk.
 */
export function daysUntilFull(samples: readonly Capacity[]): number | null {
  const now = samples.at(-1);
  if (now === undefined || now.freeBytes === null) return null;
  const points = samples.flatMap(({ atMs, usedBytes }) => {
    const day = (atMs - now.atMs) / dayMs;
    return usedBytes === null || day < -trendDays ? [] : [{ day, usedBytes }];
  });
  if (points.length < minSamples || (points[0]?.day ?? 0) > -minDays) return null;
  const mean = (of: (point: (typeof points)[number]) => number): number =>
    points.reduce((sum, point) => sum + of(point), 0) / points.length;
  const [meanDay, meanBytes] = [mean(({ day }) => day), mean(({ usedBytes }) => usedBytes)];
  const covariance = mean(({ day, usedBytes }) => (day - meanDay) * (usedBytes - meanBytes));
  const bytesPerDay = covariance / mean(({ day }) => (day - meanDay) ** 2);
  if (bytesPerDay <= 0) return null;
  const fit = (bytesPerDay * covariance) / mean(({ usedBytes }) => (usedBytes - meanBytes) ** 2);
  const days = Math.ceil(now.freeBytes / bytesPerDay);
  return fit < minFit || days > maxDays ? null : days;
}
