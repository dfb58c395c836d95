import { withTimeout } from '../../base/async/waiting.ts';
import type { ChangeRows, EventReporter, ReportedEvent } from '../object_changes.ts';
import type { GlobalState } from '../state/global_state.ts';
import { isReadEvent } from './minio_rules.ts';

const readWaitMs = 250;
const maxWaitingReads = 2000;
const readsPerBatch = 64;

interface ReporterOptions {
  readonly state: Pick<GlobalState, 'batch'>;
  readonly rowsOf: (event: ReportedEvent) => Promise<ChangeRows>;
  readonly onLoss: (error: unknown, events: number) => void;
  /** Tells whether events of reads that are already answered may wait in memory. */
  readonly onBacklog: (isWaiting: boolean) => void;
}

/**
 * Returns a reporter that never rejects. Reads share one batch at a time, so that they can't crowd out writes. They wait
 * for it only briefly, and not at all while it is late.
 */
export function eventReporter({ state, rowsOf, onLoss, onBacklog }: ReporterOptions): EventReporter {
  const reads: { readonly event: ReportedEvent; readonly done: () => void }[] = [];
  let isLate = false;
  const write = async (events: readonly ReportedEvent[]): Promise<void> => {
    const operations = (await Promise.all(events.map(rowsOf))).flatMap((rows) => rows.operations);
    if (operations.length > 0) await state.batch({ conditions: [], operations });
  };
  const writeReads = async (): Promise<void> => {
    while (reads.length > 0) {
      const events = reads.slice(0, readsPerBatch).map(({ event }) => event);
      await write(events).catch((error: unknown) => onLoss(error, events.length));
      isLate = false;
      for (const { done } of reads.splice(0, events.length)) done();
    }
    onBacklog(false);
  };
  const late = (): void => {
    isLate = true;
    onBacklog(true);
  };
  return async (event) => {
    if (!isReadEvent(event.event)) await write([event]).catch((error: unknown) => onLoss(error, 1));
    else if (reads.length >= maxWaitingReads)
      onLoss(new Error('too many events of reads wait for the metadata'), 1);
    else {
      const written = new Promise<void>((done) => void reads.push({ event, done }));
      if (reads.length === 1) void writeReads();
      if (!isLate) await withTimeout(written, { ms: readWaitMs, late });
    }
  };
}
