import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { Job } from '../../../base/async/job.ts';
import { essential } from '../../../s3db/database.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { EngineContext } from '../../engine/context.ts';
import { EngineJob, mayWork } from '../../engine/engine_job.ts';
import { movesAtOnce } from '../../engine/tiers/mover.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { isAbsenceCertain, scanPages, type Row } from '../../state/state_rows.ts';
import { isFenced } from '../epochs.ts';
import { finishRecoding } from '../members/code_changes.ts';
import type { MemberRegistry } from '../members/member_registry.ts';
import type { StoreCodes } from '../members/members.ts';
import { undoEntries } from '../../engine/rows/undo_rows.ts';
import { movedRow, recodeRow, type RecodePass, type RecodeRow } from './recode_row.ts';
import { isSmallVersion, RecodeSteps, type Outcome, type StepOptions } from './recode_steps.ts';
import { formerFilesRow, isMigrating, recodedFilesRow } from '../former_files.ts';

/** These two don't shrink beside clients, or a pass would never catch up with one that appends keys. */
const rowsPerPage = 256;
const readsAtOnce = 32;
/** The move of a small version mostly waits for syncs, which concurrent moves share. Others are limited to `movesAtOnce`. */
const smallMovesAtOnce = 64;
/** No row of a page begins after this time, so that the progress is stored often enough. */
const pageMs = 5000;
/** After a page, the job pauses for as long as the page took, up to this time. */
const pagePauseMs = 250;
const idleMs = 10_000;
const fenceMs = 2000;
/** Pause when the disks can't take copies. The mover refuses to try again sooner. */
const waitMs = 30_000;
/** Pause after a pass that left something, for each row that it read, and the longest one. */
const restMs = { perRow: 10, most: 3_600_000 };
/** Heads and index entries in table `versions` begin with lower bytes, and all bucket names with higher ones. */
const beforeBuckets = Uint8Array.of(2);
const keptRows = { table: 'state', prefix: undoEntries.key } as const;
const untilMigrated =
  "a bucket is being migrated, and may have objects that only MinIO's files on the first disk hold; see 's3d admin migrate status'";

interface RecoderOptions extends StepOptions {
  readonly members: Pick<MemberRegistry, 'refresh' | 'change'>;
}

interface Turn {
  readonly steps: RecodeSteps;
  readonly run: LeasedRun;
}

/** Gives old objects the store's code, on request. Each turn does one page of a pass. README.md says when it is done. */
export class Recoder extends EngineJob {
  readonly #context: EngineContext;
  readonly #options: RecoderOptions;
  #hasMore = false;
  /** The job keeps its lease while it rests, or else each gateway would repeat the pass in turn. */
  #rest: { readonly untilMs: number; readonly row: Uint8Array } | undefined;

  constructor(context: EngineContext, options: RecoderOptions) {
    super(context, {
      key: 'recode-lease',
      leaseMs: 30_000,
      name: 'the recoder',
      job: new Job({
        name: 'recode',
        scope: 'store',
        unit: 'versions',
        makeDue: () => (this.#rest = undefined),
      }),
      turn: (run) => this.#turn(run),
      // Without a request, no gateway needs the lease.
      takesLeaseItself: true,
      pauseMs: (runMs) => {
        if (!this.#hasMore || this.job.isPaused) return idleMs;
        return this.#rest === undefined ? Math.min(runMs, pagePauseMs) : fenceMs;
      },
      failure: 'could not recode objects; will retry',
    });
    this.#context = context;
    this.#options = options;
  }

  /** Asks that all objects get the current code. A request that is under way keeps its progress, and stops resting. */
  async request({ sinceVersion }: StoreCodes): Promise<void> {
    const isStored = await recodeRow.update(this.#context.state, {
      attempts: 8,
      conditions: [essential],
      change: (row) =>
        row?.sinceVersion === sinceVersion && !row.isDone
          ? { ...row, left: undefined, waiting: undefined }
          : { sinceVersion, isDone: false, versions: 0, bytes: 0 },
    });
    if (!isStored) throw new UnavailableError('the progress of recoding keeps changing; try again');
    this.job.runNow();
  }

  async #turn(run: LeasedRun): Promise<boolean> {
    const { state, monotonicMs } = this.#context;
    this.#hasMore = false;
    const from = await recodeRow.find(state);
    if (from === undefined || from.row.isDone) return true;
    const { codes } = await this.#options.members.refresh();
    if (codes?.sinceVersion !== from.row.sinceVersion) return true;
    if (!(await mayWork(run))) return false;
    const rest = this.#rest;
    if (rest === undefined || monotonicMs() >= rest.untilMs || Buffer.compare(rest.row, from.bytes) !== 0) {
      this.#rest = undefined;
      const steps = new RecodeSteps(this.#context, {
        ...this.#options,
        codes,
        hasFiles: (await formerFilesRow.read(state)) !== undefined,
        run: { ...run, job: this.job },
      });
      const to = await this.#advance(from.row, { steps, run });
      // If another gateway came first, the next turn goes on from its progress.
      if (Buffer.compare(recodeRow.encode(to), from.bytes) !== 0)
        await recodeRow.replace(state, { from, to, conditions: [essential] });
    }
    this.#hasMore = true;
    return true;
  }

  async #advance(row: RecodeRow, turn: Turn): Promise<RecodeRow> {
    if (row.pass !== undefined) return this.#page(row, row.pass, turn);
    const { state } = this.#context;
    const fenced = (await isFenced(state, row.sinceVersion)) && !(await turn.steps.isFormerCodeStaged());
    if (!fenced && row.left === 0) {
      const waiting =
        'writes that began with a former code may still finish; this usually takes two minutes, and up to 45 after a crash';
      return this.#resting({ ...row, waiting }, fenceMs);
    }
    const moved = (await movedRow.read(state))?.token;
    // Uploads become versions, and versions are then kept for undo. In this order, what moves on is still met.
    return this.#page(
      row,
      { isFenced: fenced, table: 'multipart', moved, checked: 0, hasFound: false, left: 0 },
      turn,
    );
  }

  async #page(before: RecodeRow, begun: RecodePass, { steps, run }: Turn): Promise<RecodeRow> {
    const { state, monotonicMs } = this.#context;
    const { table, after: startAfter = beforeBuckets } = begun;
    const rows = table === 'kept' ? keptRows : { table, prefix: new Uint8Array(0) };
    const { items, next } = await state.scan({ ...rows, startAfter, limit: rowsPerPage });
    const fine = new Set<Row>();
    let endMs = monotonicMs() + pageMs;
    await mapConcurrently(table === 'multipart' ? [] : items, readsAtOnce, async (item) => {
      if (monotonicMs() <= endMs && (await steps.isFine(table, item))) fine.add(item);
    });
    endMs = monotonicMs() + pageMs;
    let largeMoves = 0;
    const outcomes: Outcome[] = await mapConcurrently(
      items,
      () => (largeMoves < this.job.atOnce(movesAtOnce) ? this.job.atOnce(smallMovesAtOnce) : 0),
      async (item) => {
        if (fine.has(item)) return { is: 'fine' } as const;
        if (monotonicMs() > endMs) return { is: 'later' } as const;
        const large = table !== 'multipart' && isSmallVersion(table, item) ? 0 : 1;
        largeMoves += large;
        const outcome = await steps.handle(table, item);
        largeMoves -= large;
        if (outcome.is === 'later') endMs = -Infinity;
        if (outcome.is === 'recoded') this.job.did(1);
        return outcome;
      },
    );
    const stop = outcomes.findIndex(({ is }) => is === 'later');
    const handled = stop < 0 ? outcomes : outcomes.slice(0, stop);
    const row = withOutcomes(before, outcomes);
    const pass = {
      ...begun,
      after: stop < 0 ? next : (items[stop - 1]?.key ?? startAfter),
      checked: begun.checked + handled.length,
      hasFound: begun.hasFound || outcomes.some(({ is }) => is !== 'fine' && is !== 'later'),
      left: begun.left + handled.filter(({ is }) => is === 'left').length,
    };
    if (row.waiting !== undefined) return this.#resting({ ...row, pass }, waitMs);
    if (pass.after !== undefined) return { ...row, pass };
    if (table === 'multipart') return { ...row, pass: { ...pass, table: 'versions' } };
    if (table === 'versions' && (await state.scan({ ...keptRows, limit: 1 })).items.length > 0)
      return { ...row, pass: { ...pass, table: 'kept' } };
    return this.#endPass(row, pass, run);
  }

  async #endPass(before: RecodeRow, pass: RecodePass, { signal }: LeasedRun): Promise<RecodeRow> {
    const { state, logger } = this.#context;
    const { left } = pass;
    const row = { ...before, pass: undefined, left, problem: left === 0 ? undefined : before.problem };
    if (left > 0) {
      if (left !== before.left)
        logger.warn({ left, example: row.problem }, 'some objects could not be recoded; will retry');
      return this.#resting(row, Math.min(waitMs + restMs.perRow * pass.checked, restMs.most));
    }
    if (pass.hasFound || !pass.isFenced) return row;
    const { token = new Uint8Array(0) } = (await movedRow.read(state)) ?? {};
    if (Buffer.compare(token, pass.moved ?? new Uint8Array(0)) !== 0) return row;
    if (!(await isAbsenceCertain(state, signal)))
      return this.#resting({ ...row, waiting: "the metadata's files have not passed their check" }, waitMs);
    if ((await formerFilesRow.read(state)) !== undefined) {
      if (await hasMigratingBucket(state)) return this.#resting({ ...row, waiting: untilMigrated }, waitMs);
      const endedMs = state.timeMs();
      if (endedMs === undefined) return row;
      const operations = [formerFilesRow.delete(), recodedFilesRow.put({ endedMs })];
      await state.batch({ conditions: [essential], operations });
    }
    await this.#options.members.change((set) => finishRecoding(set, row.sinceVersion));
    logger.info({ versions: row.versions, bytes: row.bytes }, 'recoding has ended');
    return { ...row, isDone: true };
  }

  #resting(row: RecodeRow, ms: number): RecodeRow {
    this.#rest = { untilMs: this.#context.monotonicMs() + ms, row: recodeRow.encode(row) };
    return row;
  }
}

async function hasMigratingBucket(state: GlobalState): Promise<boolean> {
  for await (const { items } of scanPages(state, {
    table: 'buckets',
    prefix: new Uint8Array(0),
    limit: rowsPerPage,
  }))
    if (items.some(({ value }) => isMigrating(value))) return true;
  return false;
}

function withOutcomes(row: RecodeRow, outcomes: readonly Outcome[]): RecodeRow {
  let { versions, bytes, problem } = row;
  let waiting: string | undefined;
  for (const outcome of outcomes) {
    if (outcome.is === 'left')
      problem = outcome.why ?? problem ?? 'the disks could not take their copies a moment ago';
    if (outcome.is === 'later') waiting ??= outcome.why;
    if (outcome.is !== 'recoded') continue;
    versions += 1;
    bytes += outcome.sizeBytes;
  }
  return { ...row, versions, bytes, problem, waiting };
}
