import { given } from '../../../base/given.ts';
import { Job } from '../../../base/async/job.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { deleteRow, type Row } from '../../state/state_rows.ts';
import { commit, send } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { readTiers, tieredVersions, tierRemovals, type TierRow } from '../rows/tier_rows.ts';
import { findKept } from '../rows/find_kept.ts';
import { movesAtOnce, type Mover } from './mover.ts';
import { countUsage, leaveTier, settleUsage } from '../content/tier_ledger.ts';
import { TierMarks } from './tier_marks.ts';
import { deleteTierObject } from './tier_objects.ts';
import { updateTier } from './tiers.ts';
import { RemoteError } from '../../remotes/remote.ts';
import { EngineJob, mayWork } from '../engine_job.ts';

const rowsPerPage = 256;
/** No row of a page begins after this time, so that the marks are compared and renewed often enough. */
const pageMs = 15_000;
const defaultIntervalMs = 10_000;

interface TierWorkerOptions {
  readonly mover: Mover;
  readonly leaseMs: number;
  readonly intervalMs?: number | undefined;
}

/**
 * Renews the owner's marks, deletes at the remotes what the garbage collector has released, and brings back the content of
 * recalled tiers. Each turn takes one page of each list, so that no tier and no failing row holds up the others.
 */
export class TierWorker extends EngineJob {
  readonly marks: TierMarks;
  readonly #context: EngineContext;
  readonly #mover: Mover;
  /** Where the next page of each list begins. Finished rows are deleted, so a restart repeats only the failed ones. */
  readonly #positions = new Map<string, Uint8Array>();

  constructor(context: EngineContext, { mover, leaseMs, intervalMs = defaultIntervalMs }: TierWorkerOptions) {
    super(context, {
      key: 'tier:lease',
      leaseMs,
      name: 'the tier worker',
      job: new Job({ name: 'tiers', scope: 'store', unit: 'objects' }),
      turn: (run) => this.#turn(run),
      // Without a tier, no gateway needs the lease.
      takesLeaseItself: true,
      pauseMs: intervalMs,
      failure: 'could not look after the tiers; will retry',
    });
    this.#context = context;
    this.#mover = mover;
    this.marks = new TierMarks(context);
  }

  async #turn(run: LeasedRun): Promise<boolean> {
    const tiers = await readTiers(this.#context.state);
    if (tiers.length > 0 && !(await mayWork(run))) return false;
    for (const tier of tiers) {
      if (tier.isRecalled) await this.#recallPage(tier, run);
      const toDelete = await this.#hasRemovals(tier);
      const mayDelete = await this.marks.keep(tier, { toDelete, signal: run.signal });
      if (toDelete && mayDelete) await this.#deletePage(tier, run);
      await settleUsage(this.#context, tier.name);
    }
    return true;
  }

  async #hasRemovals({ name }: TierRow): Promise<boolean> {
    const page = await this.#context.state.scan({ table: 'state', prefix: tierRemovals(name).key, limit: 1 });
    return page.items.length > 0;
  }

  async #deletePage(tier: TierRow, run: LeasedRun): Promise<void> {
    const context = this.#context;
    let isAway = false;
    const removals = tierRemovals(tier.name);
    await this.#nextPage(removals.key, async ({ key, value }) => {
      if (isAway || !(await mayWork(run)) || (await context.state.exists('state', auditHaltedKey)))
        return false;
      const object = removals.decode(value);
      try {
        // Urgent calls have the shorter deadline, and these carry no content.
        const bucket = await context.remotes.bucket(tier, { isUrgent: true });
        await deleteTierObject(bucket, { ...object, signal: run.signal });
      } catch (error) {
        isAway ||= error instanceof RemoteError && error.isTransient;
        throw error;
      }
      const freed = countUsage(context, tier.name, { remoteObjects: -1, remoteBytes: 0 - object.sizeBytes });
      const outcome = await send(context, {
        conditions: [{ table: 'state', key, exists: true }],
        operations: [deleteRow(key), freed],
        freesSpace: true,
      });
      return outcome === 'applied';
    });
  }

  async #recallPage({ name, lastError }: TierRow, run: LeasedRun): Promise<void> {
    const context = this.#context;
    const { key: prefix, decode } = tieredVersions(name);
    const error = await this.#nextPage(prefix, async ({ key, value }) => {
      const contentId = key.subarray(prefix.length);
      if (await context.state.exists('objects', deletedKey(contentId))) {
        const leave = { tier: name, contentId };
        return commit(context, async () => ({ ...(await leaveTier(context, leave)), result: true }));
      }
      const { localClass: storageClass, ...version } = decode(value);
      const entryKey = (await findKept(context.state, { ...version, contentId }))?.key;
      const request = {
        ...version,
        contentId,
        entryKey,
        from: name,
        storageClass,
        authorize: () => undefined,
      };
      try {
        return (await this.#mover.move(request, { ...run, job: this.job })) === 'moved';
      } catch (cause) {
        const object = JSON.stringify(`${version.bucket}/${version.key}`);
        const reason = cause instanceof Error ? cause.message : String(cause);
        throw new Error(`could not recall version ${version.versionId} of ${object}: ${reason}`, { cause });
      }
    });
    if (error instanceof Error && error.message !== lastError)
      await updateTier(context, name, { lastError: error.message });
  }

  /**
   * Works on the next page of a list, and returns the last error, which it has reported.
   * @param work resolves with whether the row is done
   */
  async #nextPage(prefix: Uint8Array, work: (row: Row) => Promise<boolean>): Promise<unknown> {
    const { state, logger, monotonicMs } = this.#context;
    const list = Buffer.from(prefix).toString();
    const startAfter = this.#positions.get(list);
    const page = await state.scan({ table: 'state', prefix, limit: rowsPerPage, ...given({ startAfter }) });
    const endMs = monotonicMs() + pageMs;
    let begun = 0;
    const errors: unknown[] = [];
    await mapConcurrently(
      page.items,
      () => this.job.atOnce(movesAtOnce),
      async (row) => {
        if (monotonicMs() > endMs) return;
        begun += 1;
        try {
          if (!(await work(row))) return;
          this.job.did(1);
          if (page.truncated || monotonicMs() > endMs) this.wake();
        } catch (error) {
          errors.push(error);
          this.job.failed(error);
        }
      },
    );
    const next = begun < page.items.length ? page.items[begun - 1]?.key : page.next;
    if (next === undefined) this.#positions.delete(list);
    else this.#positions.set(list, next);
    if (errors.length > 0)
      logger.warn(
        { err: errors.at(-1), count: errors.length },
        'could not recall or delete content of a tier; will retry',
      );
    return errors.at(-1);
  }
}
