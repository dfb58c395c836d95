import { backoffMs } from '../../base/async/backoff.ts';
import { ApiError } from '../api/http.ts';
import type { Transfer } from './transfer.ts';

/** Attempts without progress after which an upload fails. Their pauses add up to about ten minutes. */
const maxAttempts = 120;
const backoff = { firstMs: 500, maxMs: 5000 };

/** Runs a transfer, and repeats it with backoff after transient errors. */
export async function runWithRetries(
  transfer: Transfer,
  {
    signal,
    onRetry,
  }: { readonly signal: AbortSignal; readonly onRetry: (error: ApiError | undefined) => void },
): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    signal.throwIfAborted();
    const partsBefore = transfer.storedParts;
    try {
      await transfer.run(signal);
      return;
    } catch (error) {
      if (transfer.storedParts > partsBefore) attempt = 0;
      if (!(error instanceof ApiError && error.isTransient) || attempt >= maxAttempts) throw error;
      onRetry(error);
    }
    await new Promise((resolve) => setTimeout(resolve, backoffMs(attempt, backoff)));
    onRetry(undefined);
  }
}
