import { hash } from 'node:crypto';
import type { LeasedRun } from '../../backend/jobs/lease.ts';
import { LeasedLoop } from '../../backend/jobs/leased_loop.ts';
import { diskArchiveRow } from '../../backend/state/archive_rows.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { auditHaltedKey } from '../../backend/state/lineage.ts';
import { removeUnchanged } from '../../backend/state/state_rows.ts';
import { Job } from '../../base/async/job.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import type { Settings } from '../config/settings.ts';
import { decodeValues, valuesRow } from '../config/stored_values.ts';
import { Histories } from './histories.ts';
import type { ArchiverPorts } from './ports.ts';
import { runSession } from './run_session.ts';
import { Session } from './session.ts';

interface WorkerOptions extends ArchiverPorts {
  readonly settings: Pick<Settings, 'current' | 'onChange'>;
  readonly holder: string;
  /** Text that only this process has, and again after a restart, when it then needn't wait for its own lease. */
  readonly place: string;
  readonly isAlone: boolean;
  /** False with PostgreSQL. Then the worker only removes an archive from before the metadata was moved there. */
  readonly hasLog: boolean;
  /** Whether the metadata may be outdated. Its archive would then look like the newest state. Default: never. */
  readonly mustWait?: () => boolean;
}

/** The archive falls behind by about this much when its gateway dies. */
const leaseMs = 2500;
const pausesMs = { standby: 500, afterHandOver: 2 * leaseMs, off: 10 * 60_000 };

/** Writes the archive on the disks in the gateway that holds its lease, and removes it when it is turned off. */
export class ArchiveWorker {
  readonly job = new Job({
    name: 'archive',
    scope: 'store',
    unit: 'entries',
    neverPauses: "the metadata would lose its protection unnoticed; 'archive.disks=false' turns it off",
  });
  readonly #options: WorkerOptions;
  readonly #histories: Histories;
  readonly #loop: LeasedLoop;
  #pauseMs = pausesMs.standby;

  constructor(options: WorkerOptions) {
    const { state, holder, isAlone, place, logger, settings } = options;
    this.#options = options;
    this.#histories = new Histories(options);
    this.#loop = new LeasedLoop({
      name: 'the archive on the disks',
      failure: 'the archive on the disks was interrupted; will retry',
      key: stateKey('archive:lease'),
      randomBytes: (count) => hash('sha256', place, 'buffer').subarray(0, count),
      takesLeaseItself: true,
      jobs: [this.job],
      turn: (run) => this.#turn(run),
      pauseMs: () => this.#pauseMs,
      retryMs: leaseMs,
      leaseMs,
      state,
      holder,
      isAlone,
      logger,
    });
    settings.onChange(() => this.#loop.wake());
  }

  start(): void {
    this.#loop.start();
  }

  /** Copies the last changes, and releases the lease. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  async #turn(run: LeasedRun): Promise<void> {
    const { state, settings, logger, isAlone, hasLog, mustWait = () => false } = this.#options;
    const isOn = (): boolean => hasLog && settings.current.archive.disks;
    this.#pauseMs = pausesMs.standby;
    if (mustWait()) return;
    try {
      if (!isOn()) {
        await this.#remove(run.signal);
        return;
      }
      // This process may not have heard yet that the archive was turned off.
      if (!(await run.keep()) || (await this.#isTurnedOff())) return;
      const session = new Session(this.#options, this.#histories, await diskArchiveRow.read(state));
      const goesOn = (): boolean => isOn() && !mustWait();
      if (await runSession(session, { ...run, job: this.job, logger, isAlone, isOn: goesOn }))
        this.#pauseMs = pausesMs.afterHandOver;
    } catch (error) {
      // Other parts report a database that is away.
      if (!(error instanceof UnavailableError || error instanceof UnknownOutcomeError)) throw error;
      logger.debug({ err: error }, 'the archive on the disks waits for the database');
    }
  }

  /** Only the command removes an archive. A config file without the key may be that of one host among many. */
  async #remove(signal: AbortSignal): Promise<void> {
    const { state, disks } = this.#options;
    const found = await diskArchiveRow.find(state);
    if (found !== undefined && (await this.#isTurnedOff())) {
      const isRemoved = await removeUnchanged(state, { key: found.key, value: found.bytes });
      const { history } = found.row;
      // While deletion is halted, the archive may have a better state than the database. The sweep removes it later.
      if (!isRemoved || history === undefined || (await state.exists('state', auditHaltedKey))) return;
      const store = disks.history(history);
      for (const name of await store.list()) if (!signal.aborted) await store.delete(name);
      return;
    }
    if (found === undefined) await disks.sweep({ current: undefined, signal });
    this.#pauseMs = pausesMs.off;
  }

  async #isTurnedOff(): Promise<boolean> {
    if (!this.#options.hasLog) return true;
    return (
      decodeValues(await this.#options.state.get(valuesRow.table, valuesRow.key))['archive.disks'] === false
    );
  }
}
