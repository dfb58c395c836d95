import { setImmediate as nextTurn } from 'node:timers/promises';
import { awaitArchived, beforeCopy } from '../state/archive_hold.ts';
import { diskArchiveRow, type DiskArchiveReport } from '../state/archive_rows.ts';
import type { GlobalState } from '../state/global_state.ts';

/** Writes the report of an archive on the disks. By default, it runs. */
export function reportArchive(state: GlobalState, report: Partial<DiskArchiveReport> = {}): Promise<void> {
  return diskArchiveRow.write(state, {
    state: 'running',
    index: 1,
    isIdle: false,
    untilMs: 1,
    atMs: 1,
    lagMs: 0,
    bytes: 1,
    ...report,
  });
}

/** A clock for waits that should take no time. */
export const hastyClock = {
  nowMs: (): number => 0,
  monotonicMs: (): number => 0,
  after: (_: number, callback: () => void): (() => void) => {
    const turn = setImmediate(callback);
    return () => clearImmediate(turn);
  },
};

/** Reports an archive that runs, and leaves a request to it unanswered from now on. */
export async function stallArchive(state: GlobalState): Promise<void> {
  await reportArchive(state);
  await awaitArchived(state, { newestMs: Infinity, signal: new AbortController().signal, clock: hastyClock });
}

/** Answers all requests to the archive while the work runs. */
export async function whileArchiving<T>(state: GlobalState, work: () => Promise<T>): Promise<T> {
  const answer = async (): Promise<void> => (await beforeCopy(state))();
  await answer();
  const result = work();
  const ended = Promise.allSettled([result]);
  while ((await Promise.race([ended, nextTurn()])) === undefined) await answer();
  return result;
}
