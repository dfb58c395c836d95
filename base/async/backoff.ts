/** Limits of a pause that doubles. */
export interface Backoff {
  readonly firstMs: number;
  readonly maxMs: number;
}

/** Returns the pause after `earlier` pauses in a row: `firstMs` after none, and twice as long after each. Callers add jitter. */
export function backoffMs(earlier: number, { firstMs, maxMs }: Backoff): number {
  // Without a limit the power would become infinite, and its product with a first pause of 0 would be NaN.
  return Math.min(firstMs * 2 ** Math.min(earlier, 64), maxMs);
}
