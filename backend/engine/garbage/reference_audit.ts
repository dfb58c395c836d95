import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { Job } from '../../../base/async/job.ts';
import { essential } from '../../../s3db/database.ts';
import { bytesEqual, toHex } from '../../../s3db/key_bytes.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { isAbsenceCertain, scanPages, tryBatch, type Row } from '../../state/state_rows.ts';
import { undoSwitch } from '../../state/undo_switch.ts';
import type { EngineContext } from '../context.ts';
import { EngineJob, mayWork } from '../engine_job.ts';
import { decodeContent } from '../rows/content_row.ts';
import { referenceAudit, references } from '../rows/reference_rows.ts';
import { deletedKey, isContentKey, pastOtherRows } from '../rows/row_keys.ts';
import { release } from './shared_content.ts';

const intervalMs = 24 * 3_600_000;
const pauseMs = 60_000;
const checkpointMs = 30_000;
const rowsPerPage = 1000;
const readsAtOnce = 32;
const contentIdBytes = 32;

/**
 * Compares the references with the content rows once a day. Both change in one batch, so it should find nothing. It adds a
 * reference that is missing, removes one whose holder is gone, and counts the copies whose content is gone.
 */
export class ReferenceAudit extends EngineJob {
  readonly #context: EngineContext;
  #isRequested = false;

  constructor(context: EngineContext, leaseMs: number) {
    super(context, {
      key: 'engine:reference-lease',
      leaseMs,
      name: 'the audit of references',
      job: new Job({
        name: 'references',
        scope: 'store',
        unit: 'references',
        makeDue: () => (this.#isRequested = true),
      }),
      turn: (run) => this.#turn(run),
      takesLeaseItself: true,
      pauseMs,
      failure: 'could not audit the references of shared content; will retry',
    });
    this.#context = context;
  }

  /** Does a whole pass now. Resolves with false if another gateway has the job. */
  runPass(): Promise<boolean> {
    this.#isRequested = true;
    return this.runNow();
  }

  async #turn(run: LeasedRun): Promise<boolean> {
    const { state, clock, monotonicMs } = this.#context;
    const isRequested = this.#isRequested;
    this.#isRequested = false;
    const enabled = await undoSwitch.read(state);
    if (enabled === undefined) return true;
    const { pass, ...last } = (await referenceAudit.read(state)) ?? {
      finishedMs: undefined,
      broken: 0,
      pass: undefined,
    };
    const ageMs = Math.abs(clock() - (last.finishedMs ?? enabled.sinceMs));
    if (!isRequested && pass === undefined && ageMs < intervalMs) return true;
    if (!(await isAbsenceCertain(state, run.signal))) return false;
    let { after = new Uint8Array(0), broken = 0 } = pass ?? {};
    for (let savedMs = monotonicMs(); ;) {
      if (!(await mayWork(run))) return false;
      const request = { table: 'objects', prefix: new Uint8Array(0), limit: rowsPerPage } as const;
      const { items, next } = await state.scan(
        after.length === 0 ? request : { ...request, startAfter: after },
      );
      const rows = items.filter(({ key }) => isContentKey(key));
      broken += (await mapConcurrently(rows, readsAtOnce, (row) => this.#isBroken(row))).filter(
        Boolean,
      ).length;
      if (next === undefined) break;
      after = pastOtherRows(next);
      if (monotonicMs() - savedMs < checkpointMs) continue;
      await referenceAudit.write(state, { ...last, pass: { after, broken } });
      savedMs = monotonicMs();
    }
    for await (const { items } of scanPages(state, {
      table: 'state',
      prefix: references.key,
      limit: rowsPerPage,
    })) {
      if (!(await mayWork(run))) return false;
      if (await state.exists('state', auditHaltedKey)) break;
      await mapConcurrently(items, readsAtOnce, (row) => this.#releaseIfStale(row));
    }
    await referenceAudit.write(state, { finishedMs: Math.floor(clock()), broken, pass: undefined });
    return true;
  }

  /** Makes sure that a content row has its reference. Returns whether the content that it shares is gone. */
  async #isBroken({ key: holderId, value }: Row): Promise<boolean> {
    const { state, logger } = this.#context;
    const { sharedFrom } = decodeContent(value);
    if (sharedFrom === undefined) return false;
    this.job.did(1);
    const reference = references.at(sharedFrom, holderId);
    const ids = { contentId: toHex(sharedFrom), holderId: toHex(holderId) };
    if (!(await state.exists('objects', sharedFrom))) {
      const isLive =
        !(await state.exists('objects', deletedKey(holderId))) && (await state.exists('objects', holderId));
      if (isLive) logger.error(ids, 'the content that a copy shares is missing');
      return isLive;
    }
    if (await state.exists('state', reference.key)) return false;
    const isAdded = await tryBatch(state, {
      conditions: [
        essential,
        { table: 'objects', key: holderId, equals: value },
        reference.unchanged(undefined),
      ],
      operations: [reference.put({})],
    });
    if (isAdded) logger.error(ids, 'a copy lacked the reference to its content, which has been added again');
    return false;
  }

  async #releaseIfStale({ key }: Row): Promise<void> {
    const { state, clock, logger } = this.#context;
    const ids = key.subarray(references.key.length);
    const [sharedFrom, holderId] = [ids.subarray(0, contentIdBytes), ids.subarray(contentIdBytes)];
    if (holderId.length === 0) return;
    const holder = await state.get('objects', holderId);
    if (holder !== undefined && bytesEqual(decodeContent(holder).sharedFrom ?? holderId, sharedFrom)) return;
    const deletedMs = Math.floor(clock());
    const rows = await release(
      this.#context,
      { sharedFrom, holderId },
      { deletedMs, storedMs: Math.floor(state.timeMs() ?? deletedMs) },
    );
    const isReleased = await tryBatch(state, {
      conditions: [essential, { table: 'state', key, exists: true }, ...rows.conditions],
      operations: rows.operations,
    });
    if (isReleased) logger.error({ contentId: toHex(sharedFrom) }, 'removed a reference that no copy had');
  }
}
