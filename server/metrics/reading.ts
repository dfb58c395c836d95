import { withTimeout } from '../../base/async/waiting.ts';

/** Time after which a scrape goes on without a value. Prometheus waits 10 s for the whole scrape by default. */
const defaultWaitMs = 3000;

interface ReadingOptions<T> {
  /** Returns for how long a result is reused, so that an expensive one is read rarely. Default: not at all. */
  readonly keepMs?: (result: T) => number;
  readonly waitMs?: number;
}

/**
 * Returns a function that reads a value for scrapes, from a disk or database that may hang. Only one read runs at a time,
 * and all callers share it. They get undefined if it fails or is late; `/health` and the log have the reason.
 */
export function sharedReading<T>(
  read: () => Promise<T>,
  { keepMs = () => 0, waitMs = defaultWaitMs }: ReadingOptions<T> = {},
): () => Promise<T | undefined> {
  let latest: Promise<T | undefined> | undefined;
  let expiresMs = 0;
  return () => {
    if (latest !== undefined && performance.now() < expiresMs) return latest;
    expiresMs = Infinity;
    const reading = (async () => read())().then(
      (result) => {
        expiresMs = performance.now() + keepMs(result);
        // A result that came too late for this scrape may still serve the next one.
        latest = Promise.resolve(result);
        return result;
      },
      () => {
        expiresMs = 0;
        return undefined;
      },
    );
    latest = withTimeout(reading, { ms: waitMs, late: () => undefined });
    return latest;
  };
}

/** Returns for how long a result with this many rows is reused. Small results are cheap enough to read each time. */
export function keepMsOfRows(rows: number): number {
  return rows < 1000 ? 0 : 60_000;
}
