import type { Clock } from '../../base/time/clock.ts';
import type { OnReindex, ReindexProgress } from '../../shards/store/shard_replay.ts';

/** A shorter rebuild isn't reported, so the process waits for it and starts with all its nodes. */
const firstReportMs = 2000;
const reportMs = 10_000;

/** Returns a function that reports the progress of a long rebuild of an index in words, every few seconds. */
export function reindexReporter(options: {
  readonly clock: Clock;
  readonly report: (text: string, progress: ReindexProgress) => void;
}): OnReindex {
  const { clock, report } = options;
  let first: { readonly atMs: number; readonly done: number } | undefined;
  let dueAfterMs = firstReportMs;
  return (progress) => {
    const { done, total } = progress;
    first ??= { atMs: clock.monotonicMs(), done };
    const elapsedMs = clock.monotonicMs() - first.atMs;
    if (elapsedMs < dueAfterMs) return;
    dueAfterMs = elapsedMs + reportMs;
    const minutes = Math.ceil((elapsedMs / (done - first.done) / 60_000) * (total - done));
    report(
      `its index is being rebuilt; ${done} of ${total} segments are read, about ${minutes} min left`,
      progress,
    );
  };
}
