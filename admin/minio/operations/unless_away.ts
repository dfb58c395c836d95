import { BackendError } from '../../../backend/errors.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { UnavailableError } from '../../../s3db/errors.ts';

/**
 * Returns the result of a read from the database, or undefined if that is unavailable or takes longer than `ms`. The
 * state of the drives matters most during such an outage, so the answer goes on without this figure.
 */
export function unlessAway<T>(reading: Promise<T>, ms: number): Promise<T | undefined> {
  const known = reading.catch((error: unknown) => {
    const isAway = error instanceof BackendError && error.code === 'ServiceUnavailable';
    if (isAway || error instanceof UnavailableError) return undefined;
    throw error;
  });
  return withTimeout(known, { ms, late: () => undefined });
}
