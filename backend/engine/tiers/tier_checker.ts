import { Job } from '../../../base/async/job.ts';
import { given } from '../../../base/given.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { essential } from '../../../s3db/database.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { remoteRows } from '../../remotes/remote_rows.ts';
import { commit } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { EngineJob, mayWork, rest } from '../engine_job.ts';
import {
  readTiers,
  tierChecks,
  tieredVersions,
  tierExists,
  type CheckPass,
  type CheckRow,
  type TierRow,
} from '../rows/tier_rows.ts';
import { checkIntervalMs, stillValid } from './check_result.ts';
import { checkVersion } from './version_check.ts';

/** With the pause between two pages, this allows about 250 versions a second. */
const versionsPerPage = 64;
const pagePauseMs = 250;
const versionsAtOnce = 8;
const idleMs = 10_000;
/** Interval of the passes while a tier has unreadable versions. */
const recheckMs = 24 * 3_600_000;
/** For this time after a change, `StoredRemotes` may still call a remote's former endpoint. */
const endpointCacheMs = 1000;

/** Checks that the tiers hold their content. Each turn takes one page of each tier that is due, and stores a checkpoint. */
export class TierChecker extends EngineJob {
  readonly #context: EngineContext;
  #hasMore = false;

  constructor(context: EngineContext, { leaseMs }: { readonly leaseMs: number }) {
    super(context, {
      key: 'tier:checker:lease',
      leaseMs,
      name: 'the check of tiers',
      job: new Job({ name: 'tier-check', scope: 'store', unit: 'versions' }),
      turn: (run) => this.#turn(run),
      takesLeaseItself: true,
      pauseMs: () => (this.#hasMore && !this.job.isPaused ? pagePauseMs : idleMs),
      retryMs: idleMs,
      failure: 'could not check the tiers; will retry',
    });
    this.#context = context;
  }

  /** Begins a pass. A running one begins again, because the operator may have repaired what it has seen. */
  async request(tier: TierRow): Promise<void> {
    const context = this.#context;
    const row = tierChecks(tier);
    await commit(context, async () => {
      const stored = await row.find(context.state);
      const valid = await stillValid(context, tier, stored?.row);
      const operations = [row.put({ ...valid, running: emptyPass(context), error: undefined })];
      return {
        conditions: [tierExists(tier), row.unchanged(stored)],
        operations,
        freesSpace: true,
        result: undefined,
      };
    });
    this.wake();
  }

  async #turn(run: LeasedRun): Promise<boolean> {
    const context = this.#context;
    this.#hasMore = false;
    for (const tier of await readTiers(context.state)) {
      const from = await tierChecks(tier).find(context.state);
      const row = await stillValid(context, tier, from?.row);
      if (!isDue(row, context.clock())) continue;
      const to = (await mayWork(run)) ? await this.#checkPage(tier, row, run) : undefined;
      if (to === undefined) return false;
      await tierChecks(tier).replace(context.state, { from, to, conditions: [essential, tierExists(tier)] });
      this.#hasMore ||= to.running !== undefined && to.error === undefined;
    }
    return true;
  }

  /** Returns the next checkpoint, or undefined if the job had to stop. */
  async #checkPage(tier: TierRow, row: CheckRow, run: LeasedRun): Promise<CheckRow | undefined> {
    const context = this.#context;
    const { state, logger } = context;
    const { signal } = run;
    const { running = emptyPass(context) } = row;
    const mayHaveMoved = row.last === undefined && running.after === undefined;
    if (mayHaveMoved && (await state.exists('state', remoteRows.at(tier.remote).key)))
      await rest(context, { ms: endpointCacheMs, signal });
    const list = { table: 'state', prefix: tieredVersions(tier.name).key, limit: versionsPerPage } as const;
    const page = await state.scan({ ...list, ...given({ startAfter: running.after }) });
    let isStopped = false;
    const goesOn = async (): Promise<boolean> => {
      if (!(await mayWork(run))) isStopped = true;
      return !isStopped;
    };
    try {
      const results = await this.job.map(page.items, { lanes: versionsAtOnce, signal }, (version) =>
        checkVersion(context, version, { tier: tier.name, isUrgent: false, signal, goesOn }),
      );
      if (!(await goesOn())) return undefined;
      this.job.did(results.length);
      const unreadable = results.filter((result) => result !== undefined);
      for (const version of unreadable)
        logger.error({ tier: tier.name, version }, "content in a tier can't be read");
      const pass = {
        atMs: Math.floor(context.clock()),
        checked: running.checked + results.length,
        unreadable: running.unreadable + unreadable.length,
        example: running.example ?? unreadable[0],
        after: page.next,
      };
      return page.next === undefined
        ? { basis: row.basis, last: pass }
        : { ...row, running: pass, error: undefined };
    } catch (error) {
      if (signal.aborted) return undefined;
      this.job.failed(error);
      if (row.error === undefined)
        logger.warn({ err: error, tier: tier.name }, 'could not check a tier; will retry');
      return { ...row, running, error: messageOf(error) };
    }
  }
}

export function emptyPass({ clock }: EngineContext): CheckPass {
  return { atMs: Math.floor(clock()), checked: 0, unreadable: 0 };
}

function isDue({ running, last }: CheckRow, nowMs: number): boolean {
  if (running !== undefined || last === undefined) return true;
  return Math.abs(nowMs - last.atMs) >= (last.unreadable > 0 ? recheckMs : checkIntervalMs);
}
