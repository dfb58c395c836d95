import type { Worker } from 'node:worker_threads';
import { sharedReading } from '../metrics/reading.ts';
import type { Family } from '../metrics/registry.ts';
import type { FromThread, ToThread } from './thread_messages.ts';

/** Time for which a scrape waits for a thread. */
const waitMs = 1000;

/**
 * Returns a function that asks a gateway thread for its metrics. If the thread is too busy to answer, its last answer counts,
 * so that the sums of counters don't fall.
 */
export function threadMetrics(worker: Worker): () => Promise<readonly Family[]> {
  let latest: readonly Family[] = [];
  let onAnswer: (() => void) | undefined;
  worker.on('message', (message: FromThread) => {
    if (message.type !== 'metrics') return;
    latest = message.families;
    onAnswer?.();
  });
  const ask = sharedReading(
    () =>
      new Promise<void>((resolve) => {
        onAnswer = resolve;
        worker.postMessage({ type: 'metrics' } satisfies ToThread);
      }),
    { waitMs },
  );
  return async () => {
    await ask();
    return latest;
  };
}
