import { setMaxListeners } from 'node:events';
import { Job } from '../../base/async/job.ts';
import type { ScanPage } from '../../s3db/database.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import type { EngineWorker } from '../engine/engine.ts';
import type { Listing, MigrationSource } from '../engine/migration_source.ts';
import { findBucket } from '../engine/read_bucket.ts';
import type { LeasedRun } from '../jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../jobs/leased_loop.ts';
import { Adoptions } from './adoption.ts';
import { Checkpoints, OvertakenError, type Task, type Turn } from './checkpoints.ts';
import { hasAllArrived, MigrationControl } from './control.ts';
import { disksRemote, RemoteError } from '../remotes/remote.ts';
import { DamagedKeys } from './disks/damaged_keys.ts';
import { finishEmptied } from './disks/deleted_bucket.ts';
import { NoRoomError, type Room } from './disks/room.ts';
import { checkNotWaiting } from './disks/rows.ts';
import { DiskSchedule, type DiskParts } from './disks/schedule.ts';
import { hasBegun } from './progress.ts';
import { scanMerged } from './merged_listing.ts';
import { Pass } from './pass.ts';
import { checkNewRules } from './route_to_source.ts';
import { readHeldRules } from './held_rules.ts';
import { hasWork, migrationOf, migrationRows, workRows, type MigrationRow } from './rows.ts';
import { openTransfer } from './transfer.ts';
import { stateKey } from '../state/keys.ts';

const pollMs = 2000;
const leaseMs = 10_000;
/** Interval at which a running pass renews the lease and looks for a pause. */
const watchMs = 500;
/** After this time, the next checkpoint gives the other buckets their turn. */
const turnMs = 30_000;
/** Listings that wait for a source. The limit also ends the recursion if a remote's address leads to this store. */
const maxListings = 128;

/** The migrations of one engine. Every engine needs it to serve migrating buckets; one at a time copies. */
export class MigrationWorker implements EngineWorker {
  readonly job = new Job({ name: 'migration', scope: 'store', unit: 'versions' });
  readonly control: MigrationControl;
  readonly migrationSource: MigrationSource;
  readonly #context: EngineContext;
  readonly #adoptions: Adoptions;
  readonly #loop: LeasedLoop;
  readonly #room: Room | undefined;
  readonly #schedule: DiskSchedule | undefined;
  readonly #damaged: DamagedKeys | undefined;
  #listings = 0;

  /** @param disks given only if this process has MinIO's disks */
  constructor(context: EngineContext, disks?: DiskParts) {
    const { state, holder, logger, randomBytes } = context;
    this.#context = context;
    this.#room = disks?.room;
    this.#schedule = disks && new DiskSchedule(context, disks);
    this.#damaged = disks && new DamagedKeys(context, disks.room);
    if (disks !== undefined) disks.source.onDamage = this.#damaged?.report;
    this.#adoptions = new Adoptions(context);
    this.#loop = new LeasedLoop({
      name: 'the migration worker',
      jobs: [this.job],
      turn: (run) => leasedRound(this.job, run, (round) => this.#round(round)),
      // A store without migrations writes no lease.
      takesLeaseItself: true,
      pauseMs: pollMs,
      failure: 'a migration does not advance; will retry',
      key: stateKey('migration:lease'),
      state,
      leaseMs,
      holder,
      logger,
      randomBytes,
    });
    this.control = new MigrationControl(context, () => this.#loop.wake());
    this.migrationSource = {
      admit: (bucket, request) =>
        this.#adoptions.admit(bucket, request).catch(async (error: unknown) => {
          // After the end, the key needs nothing from the source, and the caller reads its rows again.
          if (!(await this.#needsNoSource(bucket, error))) throw error;
        }),
      checkAbsent: (name) => checkNotWaiting(state, name),
      heldRules: (bucket) => readHeldRules(state, bucket),
      checkReplication: (bucket, setting) => checkNewRules(context, bucket, setting),
      endWithBucket: async (bucket, signal) =>
        finishEmptied(await openTransfer(context, bucket, { signal, isUrgent: true })),
      scan: (bucket, listing) => this.#scan(bucket, listing),
    };
  }

  /** Returns the size of the largest key that could be copied from MinIO's disks now. */
  async roomBytes(): Promise<number> {
    return (await this.#room?.fittingBytes({ isUrgent: true })) ?? Infinity;
  }

  start(): void {
    this.#loop.start();
  }

  /** Gives each migration a turn. Resolves with false if another gateway is doing it. */
  runNow(): Promise<boolean> {
    return this.#loop.runNow();
  }

  async close(): Promise<void> {
    await Promise.all([this.#loop.close(), this.#adoptions.close(), this.#damaged?.close()]);
  }

  async #scan(bucket: LoadedBucket, listing: Listing): Promise<ScanPage> {
    if (this.#listings >= maxListings)
      refuse('SlowDown', 'Too many listings wait for the source of a migration.');
    this.#listings += 1;
    try {
      const page = await scanMerged(
        await openTransfer(this.#context, bucket, { signal: listing.signal, isUrgent: true }),
        listing,
      );
      if (!(await this.#hasEnded(bucket))) return page;
    } catch (error) {
      if (!(await this.#needsNoSource(bucket, error))) throw error;
    } finally {
      this.#listings -= 1;
    }
    return this.#context.state.scan(listing.scan);
  }

  /**
   * Returns whether the migration has ended since a request read its bucket. Then only our rows count: the cleanup
   * forgets which keys have arrived, so the source's old histories would hide what clients have changed.
   */
  async #hasEnded({ name, settings }: LoadedBucket): Promise<boolean> {
    const now = await findBucket(this.#context, name);
    return now?.row.settings.get('migration') !== settings.get('migration');
  }

  /**
   * Returns whether a request that has failed at the source can do without it. MinIO's disks are ours too, and `health` lets
   * them be replaced once a bucket is verified. They get new objects only while s3d is stopped, which its start records.
   */
  async #needsNoSource(bucket: LoadedBucket, error: unknown): Promise<boolean> {
    // Files that were freed after the time of this metadata are no outage: the operator must decide on them.
    const isOutage = error instanceof RemoteError && error.code !== 'Freed';
    const lacksDisks = isOutage && migrationOf(bucket)?.remote === disksRemote;
    return (lacksDisks && (await hasAllArrived(this.#context.state, bucket))) || this.#hasEnded(bucket);
  }

  async #round(run: LeasedRun): Promise<boolean> {
    const { state } = this.#context;
    const errors: unknown[] = [];
    const failed = (error: unknown): void => {
      // A source that is down holds up no other migration. Waiting for room is no failure: the status tells of it.
      if (!(error instanceof OvertakenError || error instanceof NoRoomError)) errors.push(error);
    };
    const { tasks = [], held } = (await this.#schedule?.plan()) ?? {};
    for (const task of tasks) {
      if (run.signal.aborted || !(await run.keep())) return false;
      // The plan has a next step.
      await this.#turn(task, run).then(() => this.#loop.wake(), failed);
    }
    let isCopyingDisks = false;
    for (const bucket of await this.#bucketsWithWork()) {
      if (run.signal.aborted || !(await run.keep())) return false;
      const row = await migrationRows.at(bucket).read(state);
      if (row === undefined || !hasWork(row) || held?.has(bucket) === true) continue;
      // MinIO's disks are copied bucket by bucket, so that the first can be freed to make room for the next.
      const copiesDisks = row.remote === disksRemote && row.phase === 'copy';
      // A move that has begun since the plan was made is not counted yet.
      if (copiesDisks && (isCopyingDisks || row.left === undefined)) continue;
      const isOutdated = async (): Promise<boolean> =>
        copiesDisks && (await this.#schedule?.isOutdated()) === true;
      const pass = (turn: Turn): AsyncIterable<void> => new Pass(this.#context, turn, this.#room).run();
      try {
        const hasMore = await this.#turn({ row, ignoresPause: false, isOutdated, run: pass }, run);
        if (copiesDisks) isCopyingDisks = hasMore;
        // Its verification follows.
        if (copiesDisks && !hasMore) this.#loop.wake();
      } catch (error) {
        failed(error);
      }
    }
    if (errors.length > 0) throw errors[0];
    return true;
  }

  /** Leaves out what this process can't do, so that it doesn't keep the lease from one that can. */
  async #bucketsWithWork(): Promise<string[]> {
    const { state } = this.#context;
    const prefix = workRows.key;
    const rows: MigrationRow[] = [];
    for (const key of await Array.fromAsync(state.listKeys('state', prefix))) {
      const row = await migrationRows.at(Buffer.from(key.subarray(prefix.length)).toString()).read(state);
      if (row === undefined) continue;
      if (row.remote !== disksRemote || this.#room !== undefined || row.step === 'cleanup') rows.push(row);
    }
    return rows.sort((a, b) => Number(hasBegun(b)) - Number(hasBegun(a))).map(({ bucket }) => bucket);
  }

  /** Returns whether the turn has ended before the work. */
  async #turn(task: Task, run: LeasedRun): Promise<boolean> {
    const context = this.#context;
    const stop = new AbortController();
    const signal = AbortSignal.any([run.signal, stop.signal]);
    setMaxListeners(0, signal);
    const watching = this.#watch(task, { ...run, signal }).finally(() => stop.abort());
    const checkpoints = new Checkpoints(context, task.row, { ...task, signal });
    const endMs = context.monotonicMs() + turnMs;
    try {
      for await (const _ of task.run({ checkpoints, job: this.job, signal })) {
        if (context.monotonicMs() < endMs) continue;
        this.#loop.wake();
        return true;
      }
      return false;
    } catch (error) {
      if (signal.aborted || error instanceof OvertakenError) return true;
      await checkpoints.recordError(error);
      throw error;
    } finally {
      stop.abort();
      await watching;
    }
  }

  /** Resolves when the pass must stop. One large object can take far longer than the lease lasts. */
  async #watch(
    { row: { id, bucket, phase }, ignoresPause, isOutdated }: Task,
    run: LeasedRun,
  ): Promise<void> {
    const { state, sleep, logger } = this.#context;
    try {
      for (;;) {
        await sleep(watchMs, run.signal);
        const row = await migrationRows.at(bucket).read(state);
        if (row?.id !== id || row.phase !== phase || (row.isPaused && !ignoresPause) || !(await run.keep()))
          return;
        if ((await isOutdated?.()) === true) return;
      }
    } catch (error) {
      if (!run.signal.aborted)
        logger.warn({ err: error, bucket }, 'could not renew the lease of a migration; will retry');
    }
  }
}
