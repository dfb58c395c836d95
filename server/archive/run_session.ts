import type { LeasedRun } from '../../backend/jobs/lease.ts';
import type { Job } from '../../base/async/job.ts';
import type { Logger } from '../../base/logger.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { isBusy, runTasks, type Task } from '../../s3db/backup/archive/schedule.ts';
import type { Session } from './session.ts';

interface RunOptions extends LeasedRun {
  readonly job: Job;
  readonly logger: Logger;
  /** Whether the store has no other gateway as a rule. */
  readonly isAlone: boolean;
  readonly isOn: () => boolean;
}

/** Time from the start of one read of the log to that of the next. */
const intervalMs = 1000;
const tickMs = 250;
/** Time for which a step must fail before it is reported. An election takes less. */
const patienceMs = 10_000;
/** Time for which copying must fail before another gateway gets a chance, which may reach more disks. */
const handOverMs = 30_000;

/**
 * Runs the steps of a session until the process stops, the lease is lost, or the archive is turned off.
 * @returns whether another gateway should take over
 * @throws ArchiveRefusedError
 */
export async function runSession(session: Session, options: RunOptions): Promise<boolean> {
  const { job, logger, isAlone } = options;
  const ended = new AbortController();
  const failures = new Map<Task, { readonly sinceMs: number; readonly message: string }>();
  const failsFor = (task: Task, ms: number): boolean =>
    performance.now() - (failures.get(task)?.sinceMs ?? Infinity) > ms;
  const watched = (task: Task): Task => ({
    ...task,
    step: async (signal) => {
      try {
        const pauseMs = await task.step(signal);
        failures.delete(task);
        return pauseMs;
      } catch (error) {
        job.failed(error);
        failures.set(task, {
          sinceMs: failures.get(task)?.sinceMs ?? performance.now(),
          message: messageOf(error),
        });
        throw error;
      }
    },
  });
  const copy: Task = {
    name: 'copying the log',
    maxBackoffMs: intervalMs,
    step: async () => {
      const startMs = performance.now();
      const copied = await job.round(() => session.copy());
      job.did(copied.entries);
      return isBusy(copied) ? 0 : Math.max(0, startMs + intervalMs - performance.now());
    },
  };
  const maintain: Task = {
    name: 'taking a base or pruning',
    maxBackoffMs: 30_000,
    step: (signal) => session.maintain(signal).then(() => tickMs),
  };
  const mustHandOver = (): boolean => !isAlone && failsFor(copy, handOverMs);
  const report: Task = {
    name: 'reporting the position',
    maxBackoffMs: intervalMs,
    step: async () => {
      const failing = [copy, maintain].find((task) => failsFor(task, patienceMs));
      if (!options.isOn() || mustHandOver()) ended.abort();
      else await session.report(failing && failures.get(failing)?.message);
      return tickMs;
    },
  };
  const renew: Task = {
    name: 'renewing the lease',
    maxBackoffMs: tickMs,
    step: async () => {
      if (!(await options.keep())) ended.abort();
      return tickMs;
    },
  };
  await runTasks([copy, maintain, report, renew].map(watched), {
    intervalMs: tickMs,
    signal: AbortSignal.any([options.signal, ended.signal]),
    report: (line) => logger.info({}, `archive on the disks: ${line}`),
  });
  if (options.signal.aborted) {
    try {
      await session.copy({ all: true });
      await session.report();
    } catch (error) {
      // That is usual when all hosts stop together. The replicas have these changes.
      logger.info(
        { err: error },
        'the archive on the disks gets the last changes from the next gateway that runs',
      );
    }
  }
  return mustHandOver();
}
