import type { Job } from '../../base/async/job.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { Lease, type LeasedRun, type LeaseOptions } from './lease.ts';

export interface LeasedLoopOptions extends LeaseOptions {
  /** Name of the work, for the error message after the loop was closed. */
  readonly name: string;
  /** Does one run. Resolves with false if it could not complete its work. */
  readonly turn: (run: LeasedRun) => Promise<unknown>;
  /**
   * Does a part of the work while another process holds the lease and asks for help. It takes that part with
   * `PartitionLeases`. Its `keep` resolves with false when help is no longer wanted.
   * @returns whether it has done something, in which case it is called again without a pause
   */
  readonly help?: (run: LeasedRun) => Promise<boolean>;
  /**
   * Pause after a run and between two attempts to get the lease. A function computes it from the duration of the run.
   */
  readonly pauseMs: number | ((runMs: number) => number);
  /**
   * Pause while another process holds the lease. Default: `pauseMs`. A longer one saves requests, but the work stops for
   * longer when that process is gone.
   */
  readonly heldElsewhereMs?: number;
  /** Pause after a run that failed. Default: `pauseMs`. */
  readonly retryMs?: number;
  /** Log message for a run that failed. */
  readonly failure: string;
  /** Returns the time until the next regular run may start. `runNow` ignores it. Default: 0. */
  readonly dueInMs?: () => Promise<number>;
  /**
   * Whether a run starts without the lease and calls `keep` before the part that needs it. Default: false, the lease is
   * taken before the run.
   */
  readonly takesLeaseItself?: boolean;
  /** Jobs that run under this lease. `turn` does each of them with `leasedRound`. */
  readonly jobs?: readonly Job[];
  readonly clock?: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/**
 * Background work that one process of the cluster leads: the one that holds the lease. It runs regularly after `start`,
 * and on request. Runs never overlap. The holder does the work alone, unless it asks the others for help.
 */
export class LeasedLoop {
  readonly #options: LeasedLoopOptions;
  readonly #lease: Lease;
  readonly #loop: WorkLoop;
  /** Resolves when the current run has ended, even if it fails. */
  #running: Promise<void> = Promise.resolve();
  /** Result of the run that starts when the current one has ended. All who ask for a run until then share it. */
  #next: Promise<boolean> | undefined;
  /** Whether another process held the lease when the last run asked for it. */
  #isHeldElsewhere = false;

  constructor(options: LeasedLoopOptions) {
    const {
      name,
      pauseMs,
      heldElsewhereMs,
      retryMs,
      failure,
      dueInMs,
      clock = systemClock,
      logger,
    } = options;
    const pauseAfter = typeof pauseMs === 'number' ? () => pauseMs : pauseMs;
    this.#options = options;
    this.#lease = new Lease(options);
    this.#loop = new WorkLoop({
      name,
      jobs: options.jobs,
      turn: async () => {
        const waitMs = (await dueInMs?.()) ?? 0;
        if (waitMs > 0) return waitMs;
        const startMs = clock.monotonicMs();
        await this.runNow();
        if (this.#isHeldElsewhere && (await this.#help())) return 0;
        if (this.#isHeldElsewhere && heldElsewhereMs !== undefined) return heldElsewhereMs;
        return pauseAfter(clock.monotonicMs() - startMs);
      },
      failed: (error) => {
        logger.warn({ err: error }, failure);
        return retryMs ?? pauseAfter(0);
      },
      clock,
    });
  }

  start(): void {
    this.#loop.start();
  }

  /** Reports that there may be work. Ends the current pause, or skips the one after the current run. */
  wake(): void {
    this.#loop.wake();
  }

  /**
   * Asks the other processes to `help`, or ends that. It takes effect with the holder's next `keep`, and they notice it
   * when they next try to get the lease. Only a backlog is worth it, because each partition costs two writes.
   */
  askForHelp(wantsHelp: boolean): void {
    this.#lease.askForHelp(wantsHelp);
  }

  /**
   * Does one run as soon as the current one has ended.
   * @returns whether the work was done. False if another process holds the lease, if the loop is closed, or if the run
   *   could not complete its work.
   */
  runNow(): Promise<boolean> {
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      const run = this.#run();
      this.#running = run.then(nothing, nothing);
      return run;
    });
    return this.#next;
  }

  /** Waits until the current run has ended, then releases the lease. */
  async close(): Promise<void> {
    await this.#loop.close();
    await this.#running;
    await this.#lease.release();
  }

  async #help(): Promise<boolean> {
    const { help, leaseMs, clock = systemClock } = this.#options;
    const { signal } = this.#loop;
    if (help === undefined || signal.aborted || !this.#lease.isHelpWanted) return false;
    let checkedMs = clock.monotonicMs();
    let isWanted = true;
    const keep = async (): Promise<boolean> => {
      if (!isWanted || clock.monotonicMs() - checkedMs < leaseMs / 10) return isWanted;
      checkedMs = clock.monotonicMs();
      // If the holder is gone, this takes the lease, and the next run continues the holder's work.
      if (await this.#lease.keep()) this.wake();
      isWanted = this.#lease.isHelpWanted;
      return isWanted;
    };
    return help({ signal, keep });
  }

  async #run(): Promise<boolean> {
    const { turn, takesLeaseItself = false, jobs = [] } = this.#options;
    const { signal } = this.#loop;
    const keep = async (): Promise<boolean> => {
      const isMine = await this.#lease.keep().catch((error: unknown) => {
        for (const job of jobs) {
          job.lease = 'failed';
          job.failed(error);
        }
        throw error;
      });
      this.#isHeldElsewhere = !isMine;
      for (const job of jobs) job.lease = isMine ? 'mine' : 'elsewhere';
      return isMine;
    };
    if (takesLeaseItself) for (const job of jobs) job.lease = 'mine';
    if (signal.aborted || !(takesLeaseItself || (await keep()))) return false;
    return (await turn({ signal, keep })) !== false;
  }
}

/**
 * Does one round of a job under a lease. To the work, a pause looks like the loss of the lease, so it ends at its next
 * `keep`. The lease itself stays, because other jobs may share it. `keep` also waits for the job's turn beside clients.
 * @returns false if the job is paused, and otherwise the result of the work
 */
export async function leasedRound<T>(
  job: Job,
  run: LeasedRun,
  work: (run: LeasedRun) => Promise<T>,
): Promise<T | false> {
  if (job.isPaused) return false;
  // Work that has skipped a step must not go on with the next one, however short the pause was.
  let wasPaused = false;
  const keep = async (): Promise<boolean> => {
    await job.turn(run.signal);
    return !(wasPaused ||= job.isPaused) && run.keep();
  };
  return job.round(() => work({ signal: run.signal, keep }));
}

function nothing(): void {
  // Whoever asked for the run handles its result.
}
