import type { Job } from '../../../base/async/job.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { LeasedRun, LeaseOptions } from '../../jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../../jobs/leased_loop.ts';
import type { NodeLineage } from './node_lineage.ts';
import type { OrphanAudit } from './orphan_audit.ts';
import type { RemovalQueue } from './removal_queue.ts';
import type { RetiredSweep } from './retired_sweep.ts';
import { stateKey } from '../../state/keys.ts';

export interface AuditWorkerOptions extends Pick<LeaseOptions, 'isAlone'> {
  readonly audit: Pick<OrphanAudit, 'auditIfDue' | 'job'>;
  readonly sweep: Pick<RetiredSweep, 'sweep' | 'job'>;
  readonly removals: Pick<RemovalQueue, 'drain' | 'job'>;
  readonly lineage: Pick<NodeLineage, 'follow'>;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Time between two runs in milliseconds (default 15 s). */
  readonly intervalMs?: number;
  /** Length of the lease in milliseconds (default 30 s). */
  readonly leaseMs?: number;
  /** Called with each job before it starts. */
  readonly onJob?: ((job: Job) => void) | undefined;
}

const turnMs = 5000;

/**
 * Keeps the nodes' lineage marks up to date and deletes shards of deleted content, old copies of moved shards, and
 * orphans. Only one process of the cluster does this at a time. The three jobs run side by side in short turns, so that
 * none waits for the backlog of another.
 */
export class AuditWorker {
  readonly #loop: LeasedLoop;
  /** Whether the last turn of a job has ended before its work. */
  #hasMore = false;

  private constructor(options: AuditWorkerOptions) {
    const { audit, sweep, removals, lineage, leaseMs = 30_000, intervalMs = 15_000 } = options;
    const jobs = [removals.job, sweep.job, audit.job];
    for (const job of jobs) options.onJob?.(job);
    this.#loop = new LeasedLoop({
      ...options,
      jobs,
      name: 'the audit worker',
      key: stateKey('audit-lease'),
      leaseMs,
      pauseMs: () => (this.#hasMore ? 0 : intervalMs),
      heldElsewhereMs: intervalMs,
      retryMs: intervalMs,
      failure: 'the search for unneeded shards failed; will retry',
      turn: async (run) => {
        this.#hasMore = false;
        await lineage.follow();
        const turn = (): LeasedRun => this.#turnOf(run, options);
        const outcomes = await Promise.allSettled([
          leasedRound(removals.job, turn(), (round) => removals.drain(round)),
          leasedRound(sweep.job, turn(), (round) => sweep.sweep(round)),
          audit.auditIfDue(turn()),
        ]);
        for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
      },
    });
  }

  /** Starts the worker. */
  static open(options: AuditWorkerOptions): AuditWorker {
    const worker = new AuditWorker(options);
    worker.#loop.start();
    return worker;
  }

  /** Stops after the current step and releases the lease. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  /** Returns a run that ends `turnMs` after its first step, so that each turn achieves something. */
  #turnOf({ signal, keep }: LeasedRun, { clock, lineage }: AuditWorkerOptions): LeasedRun {
    let untilMs: number | undefined;
    return {
      signal,
      keep: async () => {
        untilMs ??= clock.monotonicMs() + turnMs;
        if (clock.monotonicMs() >= untilMs) {
          this.#hasMore = true;
          return false;
        }
        await lineage.follow();
        return keep();
      },
    };
  }
}
