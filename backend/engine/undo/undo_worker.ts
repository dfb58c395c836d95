import { Job } from '../../../base/async/job.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { essential } from '../../../s3db/database.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import type { ReadRow } from '../../state/row.ts';
import type { EngineContext } from '../context.ts';
import { EngineJob, mayWork } from '../engine_job.ts';
import { undoJobs, type UndoJob } from '../rows/undo_rows.ts';
import { sumOfCounts, undoPages } from './undo_run.ts';

const pauseMs = 5000;
/** After this time, other jobs get a turn. */
const turnMs = 10_000;
const maxProblems = 10;

/** Runs the undo jobs. Their progress is in their rows, so any gateway goes on after a restart. */
export class UndoWorker extends EngineJob {
  readonly #context: EngineContext;

  constructor(context: EngineContext, leaseMs: number) {
    super(context, {
      key: 'engine:undo:lease',
      leaseMs,
      name: 'the undo worker',
      job: new Job({
        name: 'undo',
        scope: 'store',
        unit: 'objects',
        // Somebody is waiting for their data.
        isRepair: true,
        pauseRisk: 'a running undo keeps all that is deleted in its bucket, even when the disks are full',
      }),
      turn: (run) => this.#turn(run),
      takesLeaseItself: true,
      pauseMs,
      failure: 'could not go on with an undo; will retry',
    });
    this.#context = context;
  }

  async #turn(run: LeasedRun): Promise<boolean> {
    for await (const job of undoJobs.scan(this.#context.state)) {
      if (job.row.state !== 'running') continue;
      if (!(await mayWork(run))) return false;
      await this.#advance(job, run);
    }
    return true;
  }

  async #advance(found: ReadRow<UndoJob>, run: LeasedRun): Promise<void> {
    const { state, monotonicMs, logger } = this.#context;
    const rows = undoJobs.withKey(found.key);
    const endMs = monotonicMs() + turnMs;
    let from: Pick<ReadRow<UndoJob>, 'bytes' | 'row'> = found;
    // It fails if the job was cancelled.
    const save = async (change: Partial<UndoJob>): Promise<boolean> => {
      const to = { ...from.row, ...change };
      if (!(await rows.replace(state, { from, to, conditions: [essential] }))) return false;
      from = { bytes: rows.encode(to), row: to };
      return true;
    };
    const { signal } = run;
    for await (const page of undoPages(this.#context, { order: found.row, after: found.row.after, signal })) {
      const { after, counts } = page;
      // Reads that a stop of the process has ended are no failure. The page is done again all the same.
      const obstacle = signal.aborted ? undefined : page.obstacle;
      const isSaved = await save({
        after,
        counts: sumOfCounts(from.row.counts, counts),
        problems: [...from.row.problems, ...page.problems].slice(0, maxProblems),
        waiting: obstacle === undefined ? undefined : messageOf(obstacle),
      });
      this.job.did(counts.restored + counts.reverted + counts.retagged + counts.removed);
      if (obstacle !== undefined) this.job.failed(obstacle);
      if (!isSaved || obstacle !== undefined || !(await mayWork(run))) return;
      // A key with very many versions is finished in one turn, because it can't be resumed in its middle.
      if (monotonicMs() > endMs && after !== found.row.after) {
        this.wake();
        return;
      }
    }
    if (await save({ state: 'finished' }))
      logger.info({ bucket: found.row.target, ...from.row.counts }, 'an undo has ended');
  }
}
