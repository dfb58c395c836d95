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
import { MigrationControl } from './control.ts';
import { scanMerged } from './merged_listing.ts';
import { OvertakenError, Pass } from './pass.ts';
import { checkNewRules } from './route_to_source.ts';
import { hasWork, migrationRows, workRows, type MigrationRow } from './rows.ts';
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
  #listings = 0;

  constructor(context: EngineContext) {
    const { state, holder, logger, randomBytes } = context;
    this.#context = context;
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
          if (!(await this.#hasEnded(bucket))) throw error;
        }),
      checkReplication: (bucket, setting) => checkNewRules(context, bucket, setting),
      scan: (bucket, listing) => this.#scan(bucket, listing),
    };
  }

  start(): void {
    this.#loop.start();
  }

  /** Gives each migration a turn. Resolves with false if another gateway is doing it. */
  runNow(): Promise<boolean> {
    return this.#loop.runNow();
  }

  async close(): Promise<void> {
    await Promise.all([this.#loop.close(), this.#adoptions.close()]);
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
      if (!(await this.#hasEnded(bucket))) throw error;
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

  async #round(run: LeasedRun): Promise<boolean> {
    const { state } = this.#context;
    const prefix = workRows.key;
    const errors: unknown[] = [];
    for (const key of await Array.fromAsync(state.listKeys('state', prefix))) {
      if (run.signal.aborted || !(await run.keep())) return false;
      const found = await migrationRows.at(Buffer.from(key.subarray(prefix.length)).toString()).find(state);
      if (found === undefined || !hasWork(found.row)) continue;
      // A source that is down holds up no other migration.
      await this.#turn(found.row, run).catch((error: unknown) => {
        if (!(error instanceof OvertakenError)) errors.push(error);
      });
    }
    if (errors.length > 0) throw errors[0];
    return true;
  }

  async #turn(row: MigrationRow, run: LeasedRun): Promise<void> {
    const context = this.#context;
    const stop = new AbortController();
    const signal = AbortSignal.any([run.signal, stop.signal]);
    setMaxListeners(0, signal);
    const watching = this.#watch(row, { ...run, signal }).finally(() => stop.abort());
    const pass = new Pass(context, row, { job: this.job, signal });
    const endMs = context.monotonicMs() + turnMs;
    try {
      for await (const _ of pass.run()) {
        if (context.monotonicMs() < endMs) continue;
        this.#loop.wake();
        return;
      }
    } catch (error) {
      if (signal.aborted || error instanceof OvertakenError) return;
      await pass.recordError(error);
      throw error;
    } finally {
      stop.abort();
      await watching;
    }
  }

  /** Resolves when the pass must stop. One large object can take far longer than the lease lasts. */
  async #watch({ id, bucket, phase }: MigrationRow, run: LeasedRun): Promise<void> {
    const { state, sleep, logger } = this.#context;
    try {
      for (;;) {
        await sleep(watchMs, run.signal);
        const row = await migrationRows.at(bucket).read(state);
        if (row?.id !== id || row.phase !== phase || row.isPaused || !(await run.keep())) return;
      }
    } catch (error) {
      if (!run.signal.aborted)
        logger.warn({ err: error, bucket }, 'could not renew the lease of a migration; will retry');
    }
  }
}
