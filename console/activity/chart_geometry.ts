/** Values that hold for a span of time. Null is a value that isn't known. */
export interface Point {
  readonly startMs: number;
  readonly endMs: number;
  readonly values: readonly (number | null)[];
  readonly note?: string | undefined;
}

/** Returns a round number at or above the peak, whose half is round too. */
export function axisTop(peak: number, base: 1000 | 1024): number {
  if (peak <= 2) return 2;
  const unit = base ** Math.floor(Math.log(peak) / Math.log(base));
  const steps = [1, 2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600];
  return unit * (steps.find((step) => step * unit >= peak) ?? base);
}

/** Returns the index of the point at a time, or else of the nearest one; -1 if there is none. */
export function nearestPoint(points: readonly Point[], timeMs: number): number {
  const distances = points.map(({ startMs, endMs }) => Math.max(0, startMs - timeMs, timeMs - endMs));
  return distances.lastIndexOf(Math.min(...distances));
}

/** Returns SVG paths for one line in a square of 100 units. They break off where nothing is known. */
export function stepPaths(
  points: readonly Point[],
  frame: { readonly fromMs: number; readonly toMs: number; readonly top: number; readonly line: number },
): { readonly outline: string; readonly area: string } {
  const { fromMs, toMs, top, line } = frame;
  const x = (timeMs: number): number => rounded(Math.max(0, ((timeMs - fromMs) / (toMs - fromMs)) * 100));
  let [outline, area] = ['', ''];
  let lastEndMs: number | undefined;
  for (const { startMs, endMs, values } of points) {
    const value = values[line] ?? null;
    if (value === null) continue;
    const y = rounded(100 - (value / top) * 100);
    outline += `${startMs === lastEndMs ? 'V' : `M${x(startMs)} `}${y}H${x(endMs)}`;
    area += `M${x(startMs)} 100V${y}H${x(endMs)}V100Z`;
    lastEndMs = endMs;
  }
  return { outline, area };
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100;
}
