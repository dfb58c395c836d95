import type { Job } from '../../../base/job.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/clock.ts';
import type { GlobalState } from '../../global_state.ts';
import { LeasedLoop, leasedRound } from '../../leased_loop.ts';
import type { NodeLineage } from './node_lineage.ts';
import type { OrphanAudit } from './orphan_audit.ts';
import type { RemovalQueue } from './removal_queue.ts';
import type { RetiredSweep } from './retired_sweep.ts';

export interface AuditWorkerOptions {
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

const leaseKey = Buffer.from('audit-lease');

/**
 * Keeps the nodes' lineage marks up to date and deletes shards of deleted content, old copies of moved shards, and
 * orphans. Only one process of
 * the cluster does this at a time.
 */
export class AuditWorker {
  readonly #loop: LeasedLoop;

  private constructor(options: AuditWorkerOptions) {
    const { audit, sweep, removals, lineage, leaseMs = 30_000, intervalMs = 15_000 } = options;
    const jobs = [removals.job, sweep.job, audit.job];
    for (const job of jobs) options.onJob?.(job);
    this.#loop = new LeasedLoop({
      ...options,
      jobs,
      name: 'the audit worker',
      key: leaseKey,
      leaseMs,
      pauseMs: intervalMs,
      failure: 'the search for unneeded shards failed; will retry',
      turn: async ({ signal, keep }) => {
        // An audit may take hours, so update the marks while it runs.
        const run = {
          signal,
          keep: async (): Promise<boolean> => {
            await lineage.follow();
            return keep();
          },
        };
        await lineage.follow();
        await leasedRound(removals.job, run, (round) => removals.drain(round));
        await leasedRound(sweep.job, run, (round) => sweep.sweep(round));
        await audit.auditIfDue(run);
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
}
