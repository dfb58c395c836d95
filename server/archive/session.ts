import { beforeCopy } from '../../backend/state/archive_hold.ts';
import { diskArchiveRow, type DiskArchiveReport } from '../../backend/state/archive_rows.ts';
import { ArchiveRefusedError } from '../../s3db/backup/archive/archive_store.ts';
import { essential } from '../../s3db/database.ts';
import type { Histories, History } from './histories.ts';
import type { ArchiverPorts } from './ports.ts';
import { Upkeep } from './upkeep.ts';

/** Time for which routine entries wait while nothing else changes. */
const idleMs = 5 * 60_000;
/** Pauses between reports: while all is idle, and after a change or while the archive falls behind. */
const reportMs = { idle: 10_000, busy: 1500 };
const usualLagMs = 2000;
const upkeepMs = { least: 10_000, perFile: 10 };
const sweepMs = 5 * 60_000;

const nothingYet = { index: 0, untilMs: 0 };

/**
 * The steps of a gateway while it holds the lease. One `copy`, one `maintain` and one `report` may run at the same time.
 * Each throws ArchiveRefusedError if the history has ended, after which a new session must begin.
 */
export class Session {
  readonly #ports: ArchiverPorts;
  readonly #histories: Histories;
  /** The row as this session found or last wrote it. */
  #row: DiskArchiveReport | undefined;
  #open: { readonly history: History; readonly upkeep: Upkeep } | undefined;
  #obstacle: string | undefined;
  #position: Pick<DiskArchiveReport, keyof typeof nothingYet>;
  /** Times of the monotonic clock. `covered` is the moment of `#position`. */
  readonly #atMs: Record<'covered' | 'report' | 'upkeep' | 'sweep', number>;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(ports: ArchiverPorts, histories: Histories, row: DiskArchiveReport | undefined) {
    const { clock } = ports;
    this.#ports = ports;
    this.#histories = histories;
    this.#row = row;
    const { index, untilMs } = row ?? nothingYet;
    this.#position = { index, untilMs };
    const lagMs = row === undefined ? 0 : row.lagMs + Math.max(0, clock.nowMs() - row.atMs);
    const nowMs = clock.monotonicMs();
    this.#atMs = { covered: nowMs - lagMs, report: -Infinity, upkeep: -Infinity, sweep: -Infinity };
  }

  /** Copies the entries that are committed now; routine ones only with `all`. Resolves with their number and size. */
  async copy({ all = false } = {}): Promise<{ readonly entries: number; readonly bytes: number }> {
    const { state, clock } = this.#ports;
    const open = (this.#open ??= await this.#begin());
    if (open === undefined || open.upkeep.hasYielded) return { entries: 0, bytes: 0 };
    const { archiver } = open.history;
    const confirm = await beforeCopy(state);
    const startMs = clock.monotonicMs();
    const copied = await archiver.copyLog(all ? 0 : this.#isAsleep ? Infinity : idleMs);
    const { covered, restorableUntilMs } = archiver;
    if (covered !== undefined && restorableUntilMs !== undefined && open.upkeep.damage === undefined) {
      this.#position = { index: covered.last, untilMs: covered.untilMs };
      this.#atMs.covered = startMs;
      await confirm();
    }
    return copied;
  }

  /** Takes a base, merges and deletes, if that is due. */
  async maintain(signal: AbortSignal): Promise<void> {
    if (this.#open === undefined) return;
    const { history, upkeep } = this.#open;
    const { clock, disks } = this.#ports;
    const isUrgent = !upkeep.hasYielded && (history.archiver.needsBase || upkeep.spare === undefined);
    if (!isUrgent && this.#isAsleep) return;
    if (!isUrgent && this.#since('upkeep') < Math.max(upkeepMs.least, upkeepMs.perFile * upkeep.count))
      return;
    await upkeep.run(signal);
    this.#atMs.upkeep = clock.monotonicMs();
    if (this.#since('sweep') < sweepMs || this.#row?.state === 'starting' || upkeep.damage !== undefined)
      return;
    await disks.sweep({ current: history.id, signal });
    this.#atMs.sweep = clock.monotonicMs();
  }

  /**
   * Writes the row if there is news, or if it is due.
   * @param failure what keeps failing
   */
  async report(failure?: string): Promise<void> {
    await this.#write((before) => {
      const next = this.#describe(failure);
      const hasNews = (['state', 'index', 'problem', 'spare'] as const).some(
        (field) => next[field] !== before?.[field],
      );
      if (!hasNews && this.#isAsleep) return undefined;
      const isLate = next.state === 'running' && next.lagMs > usualLagMs;
      const pauseMs = isLate || before?.isIdle !== true ? reportMs.busy : reportMs.idle;
      return hasNews || this.#since('report') >= pauseMs
        ? { ...next, isIdle: !hasNews && !isLate }
        : undefined;
    });
  }

  get #isAsleep(): boolean {
    return this.#ports.state.sleep?.isAsleep === true;
  }

  async #begin(): Promise<{ readonly history: History; readonly upkeep: Upkeep } | undefined> {
    const history = await this.#histories.open(this.#row);
    if (typeof history === 'string') {
      this.#obstacle = history;
      return undefined;
    }
    this.#obstacle = undefined;
    if (history.id !== this.#row?.history) {
      this.#position = nothingYet;
      this.#atMs.covered = this.#ports.clock.monotonicMs();
      // The row names the history before it has a file, so no sweep takes its files for leftovers.
      await this.#write(() => ({
        ...this.#describe(undefined),
        history: history.id,
        database: history.files.database,
      }));
    }
    return { history, upkeep: new Upkeep(this.#ports, history) };
  }

  #describe(failure: string | undefined): DiskArchiveReport {
    const upkeep = this.#open?.upkeep;
    return {
      ...this.#position,
      state: this.#state(),
      problem: this.#obstacle ?? upkeep?.damage ?? failure,
      history: this.#row?.history,
      database: this.#row?.database,
      isIdle: false,
      atMs: Math.floor(this.#ports.clock.nowMs()),
      lagMs: Math.round(this.#since('covered')),
      bytes: upkeep?.bytes ?? this.#row?.bytes ?? 0,
      spare: upkeep?.spare,
    };
  }

  #state(): DiskArchiveReport['state'] {
    if (this.#obstacle !== undefined) return 'waiting';
    if (this.#open?.upkeep.hasYielded === true) return 'yielded';
    return this.#position.untilMs === 0 ? 'starting' : 'running';
  }

  /** Changes the row, one call after the other, unless it has come to name another history. */
  #write(change: (before: DiskArchiveReport | undefined) => DiskArchiveReport | undefined): Promise<void> {
    const { state, clock, logger } = this.#ports;
    const writing = this.#writing.then(async () => {
      const to = change(this.#row);
      if (to === undefined) return;
      const from = await diskArchiveRow.find(state);
      if (from?.row.history !== this.#row?.history)
        throw new ArchiveRefusedError('another gateway has ended its history, or the database was replaced');
      if (!(await diskArchiveRow.replace(state, { from, to, conditions: [essential] })))
        throw new Error('another gateway writes the archive too');
      if (to.problem !== undefined && this.#row?.problem === undefined)
        logger.warn({ reason: to.problem }, 'the archive on the disks does not work');
      this.#row = to;
      this.#atMs.report = clock.monotonicMs();
    });
    this.#writing = Promise.allSettled([writing]);
    return writing;
  }

  #since(event: 'covered' | 'report' | 'upkeep' | 'sweep'): number {
    return this.#ports.clock.monotonicMs() - this.#atMs[event];
  }
}
