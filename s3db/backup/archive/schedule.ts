import { backoffMs } from '../../../base/async/backoff.ts';
import { sleep } from '../../../base/time/clock.ts';
import { ArchiveRefusedError } from './archive_store.ts';
import type { Archiver } from './archiver.ts';
import { timeText } from './catalog.ts';

interface ScheduleOptions {
  /** Pause between two reads of the log. */
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  readonly report: (line: string) => void;
}

export interface Task {
  readonly name: string;
  /** Longest pause after repeated failures. */
  readonly maxBackoffMs: number;
  /** Resolves with the pause before the next step. */
  readonly step: (signal: AbortSignal) => Promise<number>;
}

/** Number of intervals after which a segment is written although the log has not grown. */
const idleIntervals = 10;
/** After this many entries or bytes there is no pause, because a replica keeps only about ten times as many. */
const busyEntries = 1000;
const busyBytes = 1.5 * 1024 * 1024;
const pruneIntervalMs = 10 * 60_000;
const reportIntervalMs = 60_000;

/** Brings the archive up to date, with a new base if one is due. */
export async function archiveOnce(archiver: Archiver): Promise<void> {
  await archiver.copyLog();
  if (archiver.needsBase) {
    await archiver.takeBase();
    // The log covers a millisecond only when it is over.
    await sleep(2);
    await archiver.copyLog();
  }
  await archiver.prune();
}

/**
 * Archives until the signal aborts. Failures are reported and retried. Bases have a task of their own, because the log
 * could be compacted in the time that a large one takes.
 * @throws ArchiveRefusedError
 */
export function archiveContinuously(
  archiver: Archiver,
  given: ScheduleOptions,
  more: readonly Task[] = [],
): Promise<void> {
  return runTasks([logTask(archiver, given), baseTask(archiver, given), ...more], given);
}

/**
 * Repeats each task until the signal aborts or one is refused. Other failures are reported and retried.
 * @throws ArchiveRefusedError
 */
export async function runTasks(tasks: readonly Task[], given: ScheduleOptions): Promise<void> {
  const ended = new AbortController();
  const options = { ...given, signal: AbortSignal.any([given.signal, ended.signal]) };
  const running = tasks.map((task) => repeat(task, options).finally(() => ended.abort()));
  await Promise.allSettled(running);
  await Promise.all(running);
}

/** Returns whether the log grows so fast that it must be read again without a pause. */
export function isBusy(copied: { readonly entries: number; readonly bytes: number }): boolean {
  return copied.entries >= busyEntries || copied.bytes >= busyBytes;
}

function logTask(archiver: Archiver, { intervalMs, report }: ScheduleOptions): Task {
  let isAnnounced = false;
  const step = async (): Promise<number> => {
    const copied = await archiver.copyLog(idleIntervals * intervalMs);
    const untilMs = archiver.restorableUntilMs;
    if (!isAnnounced && untilMs !== undefined) {
      isAnnounced = true;
      report(`the archive is up to date at ${timeText(untilMs)}`);
    }
    return isBusy(copied) ? 0 : intervalMs;
  };
  return { name: 'copying the log', maxBackoffMs: intervalMs, step };
}

function baseTask(archiver: Archiver, { intervalMs }: ScheduleOptions): Task {
  let prunedMs = performance.now();
  const step = async (signal: AbortSignal): Promise<number> => {
    const { needsBase } = archiver;
    try {
      if (needsBase) await archiver.takeBase(signal);
    } finally {
      // A base that failed for lack of space may fit afterwards.
      if (needsBase || performance.now() - prunedMs >= pruneIntervalMs) {
        await archiver.prune(signal);
        prunedMs = performance.now();
      }
    }
    return intervalMs;
  };
  return { name: 'taking a base or pruning', maxBackoffMs: 5 * 60_000, step };
}

async function repeat(task: Task, { intervalMs, signal, report }: ScheduleOptions): Promise<void> {
  const isStopped = (): boolean => signal.aborted;
  let failures = 0;
  let reportedMs = 0;
  while (!isStopped()) {
    let pauseMs: number;
    try {
      pauseMs = await task.step(signal);
      if (failures > 0) report(`${task.name} works again`);
      failures = 0;
    } catch (error) {
      if (error instanceof ArchiveRefusedError || !(error instanceof Error)) throw error;
      if (isStopped()) return;
      if (failures === 0 || performance.now() - reportedMs >= reportIntervalMs) {
        report(`warning: ${task.name} failed and will be retried: ${error.message}`);
        reportedMs = performance.now();
      }
      pauseMs = backoffMs(failures++, { firstMs: intervalMs, maxMs: task.maxBackoffMs });
    }
    await sleep(pauseMs, { signal });
  }
}
