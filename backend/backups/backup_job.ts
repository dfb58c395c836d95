import { createHash, randomBytes, type Hash } from 'node:crypto';
import type { LeasedRun } from '../jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../jobs/leased_loop.ts';
import { noteBackup } from '../state/backup_rows.ts';
import type { GlobalState } from '../state/global_state.ts';
import { stateKey } from '../state/keys.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { Job } from '../../base/async/job.ts';
import { abortable } from '../../base/async/waiting.ts';
import type { Logger } from '../../base/logger.ts';
import { essential } from '../../s3db/database.ts';
import { decodeBackup, type BackupHead } from '../../s3db/state/backup_file.ts';
import type { BackupName, BackupPlace } from './place.ts';
import { lastBackupMs, noSchedule, scheduleRow, type Schedule } from './schedule_row.ts';
import { reasonOfOutdated } from '../../s3db/backup/restore.ts';

interface BackupJobOptions {
  readonly state: GlobalState;
  readonly holder: string;
  /** Name of this host. Each host may have a folder of its own at the same path. */
  readonly host: string;
  readonly intervalMs: number;
  readonly keep: number;
  readonly source: (signal: AbortSignal) => AsyncIterable<Uint8Array>;
  readonly place: (signal: AbortSignal) => Promise<BackupPlace>;
  /** The store's clock. */
  readonly nowMs: () => number;
  /** The clock for names. People choose a backup by them, and the store's clock is behind after a stop or a restore. */
  readonly wallMs: () => number;
  readonly logger: Logger;
}

type Listed = Schedule['backups'][number];

const pollMs = 30_000;
const leaseMs = 180_000;
const retryMs = 300_000;
/** Time for which the job works before it gives way to clients and renews its lease. */
const stepMs = 1000;
/** Beyond these numbers, the oldest backups are forgotten, and their files stay. */
const mostListed = { verified: 500, others: 10 };

/** Makes a backup of the metadata in each interval, verifies it, and deletes the oldest. */
export class BackupJob {
  readonly job: Job;
  readonly loop: LeasedLoop;
  readonly #options: BackupJobOptions;
  /** Time at which an operator asked for a backup. */
  #askedMs = 0;
  #hasTried = false;

  constructor(options: BackupJobOptions) {
    const { state, holder, logger, nowMs } = options;
    this.#options = options;
    this.job = new Job({
      name: 'backup',
      scope: 'store',
      unit: 'bytes',
      pauseRisk: 'no backups of the metadata are made',
      makeDue: () => void (this.#askedMs = nowMs()),
    });
    this.loop = new LeasedLoop({
      name: 'the schedule of backups',
      state,
      holder,
      logger,
      randomBytes,
      leaseMs,
      key: stateKey('backup:lease'),
      jobs: [this.job],
      // An idle store writes nothing for the lease.
      takesLeaseItself: true,
      turn: async (leased) => {
        if (await this.#isDue(leased))
          await leasedRound(this.job, leased, (run) => abortable(run.signal, () => this.#attempt(run)));
      },
      pauseMs: pollMs,
      failure: 'a scheduled backup failed; will retry',
    });
  }

  async #isDue({ signal }: LeasedRun): Promise<boolean> {
    const { state, intervalMs, nowMs } = this.#options;
    const halt = await state.get('state', auditHaltedKey);
    // The newest file is what people restore, so it must not have a state that is known to be outdated.
    if (halt !== undefined && reasonOfOutdated(halt) !== undefined) return false;
    const schedule = await this.#read();
    // The metadata may be from a time at which the clock was ahead.
    const since = (timeMs: number): number => Math.abs(nowMs() - timeMs);
    if (this.#askedMs > schedule.triedMs) return true;
    // A backup that succeeded still holds the failure of the attempt before it, which a restore brings back.
    if (schedule.hasFailed && !this.#hasTried && halt !== undefined) return true;
    const isLacking =
      schedule.triedMs !== lastBackupMs(schedule) || !(await this.#isPlaceProven(schedule, signal));
    return since(schedule.triedMs) >= (isLacking ? Math.min(retryMs, intervalMs) : intervalMs);
  }

  /** The config may name another place than at the last backup, and a mistake in it must show soon. */
  #isPlaceProven({ backups }: Schedule, signal: AbortSignal): Promise<boolean> {
    return this.#options.place(signal).then(
      ({ location }) => backups.some((one) => one.isVerified && one.location === location),
      // The attempt that follows reports the error.
      () => false,
    );
  }

  async #attempt(run: LeasedRun): Promise<void> {
    if (!(await run.keep())) {
      // All gateways hear a request, and the holder of the lease follows it.
      this.#askedMs = 0;
      return;
    }
    if (!(await this.#isDue(run))) return;
    const startedMs = this.#options.nowMs();
    this.#askedMs = 0;
    this.#hasTried = true;
    await this.#change(() => ({ triedMs: startedMs }));
    try {
      const place = await this.#options.place(run.signal);
      await this.#removeParts(place);
      await this.#backUp(place, { run, startedMs });
      await this.#prune(place);
      await this.#change(() => ({ hasFailed: false }));
    } catch (error) {
      if (!run.signal.aborted) await this.#change(() => ({ hasFailed: true }));
      throw error;
    }
  }

  async #backUp(
    place: BackupPlace,
    { run, startedMs }: { readonly run: LeasedRun; readonly startedMs: number },
  ): Promise<void> {
    const { state, host, logger } = this.#options;
    const { location } = place;
    const time = new Date(this.#options.wallMs()).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const name = `metadata-${time}-${randomBytes(6).toString('hex')}.backup`;
    const listed = { location, host, name, versionId: undefined, startedMs, isVerified: false };
    await this.#change(({ backups }) => ({ backups: bounded([...backups, listed]) }));
    const { versionId, head } = await this.#writeVerified(place, { run, name });
    await noteBackup(state, { createdMs: Date.parse(head.logTime ?? head.created), index: head.index });
    await this.#change(({ backups }) => ({
      backups: backups.map((one) => (one.name === name ? { ...one, versionId, isVerified: true } : one)),
    }));
    logger.info({ location, backup: name }, 'a backup of the metadata is written and verified');
  }

  async #writeVerified(
    place: BackupPlace,
    { run, name }: { readonly run: LeasedRun; readonly name: string },
  ): Promise<BackupName & { readonly head: BackupHead }> {
    const [sent, found] = [createHash('sha256'), createHash('sha256')];
    let written: BackupName | undefined;
    try {
      written = await place.write(name, this.#paced(this.#options.source(run.signal), { run, sum: sent }));
      const head = await decodeBackup(this.#paced(place.read(written), { run, sum: found }));
      if (!sent.digest().equals(found.digest()))
        throw new Error(`${place.location} returns another backup than it was given`);
      return { ...written, head };
    } catch (error) {
      // Somebody who restores takes the newest file, so a bad one must not stay.
      await (written === undefined ? place.removeParts(name) : place.remove(written)).catch(this.#notRemoved);
      throw error;
    }
  }

  async *#paced(
    pieces: AsyncIterable<Uint8Array>,
    { run, sum }: { readonly run: LeasedRun; readonly sum: Hash },
  ): AsyncGenerator<Uint8Array> {
    let keptMs = performance.now();
    for await (const piece of pieces) {
      run.signal.throwIfAborted();
      if (performance.now() - keptMs > stepMs) {
        if (!(await run.keep())) throw new Error('the job was paused, or another gateway took it over');
        keptMs = performance.now();
      }
      sum.update(piece);
      this.job.did(piece.length);
      yield piece;
    }
  }

  /** A backup lists itself as not verified. So after a restore, such an entry may be the best backup there is. */
  async #removeParts(place: BackupPlace): Promise<void> {
    for (const { name, isVerified } of await this.#listedAt(place))
      if (!isVerified) await place.removeParts(name).catch(this.#notRemoved);
  }

  async #prune(place: BackupPlace): Promise<void> {
    const { state, keep, host } = this.#options;
    // After a restore, the operator may still want another backup, or this is a drill and they are the real store's.
    if (await state.exists('state', auditHaltedKey)) return;
    const backups = await this.#listedAt(place);
    const oldestKept = backups.filter(({ isVerified }) => isVerified).at(-keep);
    const failures: unknown[] = [];
    for (const old of oldestKept === undefined ? [] : backups.slice(0, backups.indexOf(oldestKept))) {
      try {
        if ((await place.remove(old)) || old.host === host)
          await this.#change((now) => ({ backups: now.backups.filter(({ name }) => name !== old.name) }));
      } catch (error) {
        // One backup that is locked must not keep all later ones.
        failures.push(error);
      }
    }
    if (failures.length > 0)
      throw new Error(`the backup is made, but an old one can't be deleted: ${String(failures[0])}`);
  }

  readonly #notRemoved = (error: unknown): void =>
    this.#options.logger.warn({ err: error }, 'could not remove an unfinished backup');

  async #listedAt({ location }: BackupPlace): Promise<Listed[]> {
    return (await this.#read()).backups.filter((one) => one.location === location);
  }

  async #read(): Promise<Schedule> {
    return (await scheduleRow.read(this.#options.state)) ?? noSchedule;
  }

  async #change(change: (schedule: Schedule) => Partial<Schedule>): Promise<void> {
    const isDone = await scheduleRow.update(this.#options.state, {
      change: (row = noSchedule) => ({ ...row, ...change(row) }),
      attempts: 5,
      conditions: [essential],
    });
    if (!isDone) throw new Error('another gateway makes a backup at the same time');
  }
}

function bounded(backups: readonly Listed[]): Listed[] {
  const kept = new Set([
    ...backups.filter(({ isVerified }) => isVerified).slice(-mostListed.verified),
    ...backups.filter(({ isVerified }) => !isVerified).slice(-mostListed.others),
  ]);
  return backups.filter((one) => kept.has(one));
}
