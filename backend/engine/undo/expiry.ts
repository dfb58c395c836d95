/** Turns what the undo windows have kept into garbage. */
import { given } from '../../../base/given.ts';
import { essential, maxRowLocks, type Operation } from '../../../s3db/database.ts';
import { bytesEqual, toHex } from '../../../s3db/key_bytes.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import type { ReadRow } from '../../state/row.ts';
import { deleteRow, scanPages, tryBatch, unchanged } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { mayWork } from '../engine_job.ts';
import { encodeDeleted } from '../rows/deleted_row.ts';
import { deletedKey } from '../rows/row_keys.ts';
import {
  bucketIdOfEntry,
  deletedBuckets,
  emptyLog,
  keptObject,
  undoEntries,
  undoJobs,
  undoLogs,
  type Ending,
  type UndoEntry,
  type UndoLog,
} from '../rows/undo_rows.ts';
import { sameMs } from '../store_time.ts';
import { historiesNamed } from './history.ts';

const rowsPerPage = 1000;
/** The batch also has the bucket's log. */
export const entriesPerBatch = maxRowLocks - 1;
/** Each look at a bucket reads all its entries. The pause after it is at least this multiple of the time that it took. */
const pausePerRead = 20;
/** Longest pause otherwise, as a share of the window. */
const longestRest = 0.1;

interface ExpiryPass {
  /** The default window. */
  readonly delayMs: number;
  /** Whether to look at all buckets, also those in which nothing should be due. */
  readonly isRequested: boolean;
  /** Present while space is scarce. Default windows then give up this share of their past, up to this time of the store. */
  readonly early: { readonly share: number; readonly untilMs: number } | undefined;
}

/** Returns the operations that delete an entry. Its content becomes garbage as of the time when its version ended. */
export function expire(
  { key, row }: ReadRow<UndoEntry>,
  { isUrgent }: { readonly isUrgent: boolean },
): Operation[] {
  const version = keptObject(row);
  if (version === undefined) return [deleteRow(key)];
  const { endedMs: deletedMs, storedMs } = row;
  const value = encodeDeleted({ deletedMs, ...given({ storedMs }), ...(isUrgent && { isUrgent }) });
  return [deleteRow(key), { type: 'put', table: 'objects', key: deletedKey(version.contentId), value }];
}

/** A step of garbage collection, which must not run while deletion is halted. */
export class Expiry {
  readonly #context: EngineContext;
  /** For each bucket with entries: the time of the monotonic clock until which it isn't read, and what that assumes. */
  #rests = new Map<string, { readonly untilMs: number; readonly basis: string }>();

  constructor(context: EngineContext) {
    this.#context = context;
  }

  /** Returns whether any entry has expired, and whether one did so before its time. */
  async run(
    run: LeasedRun,
    pass: ExpiryPass,
  ): Promise<{ readonly hasExpired: boolean; readonly hasYielded: boolean }> {
    const { state, monotonicMs } = this.#context;
    const result = { hasExpired: false, hasYielded: false };
    const rests = this.#rests;
    this.#rests = new Map();
    for (let startAfter: Uint8Array | undefined; ;) {
      const request = { table: 'state', prefix: undoEntries.key, limit: 1 } as const;
      const [first] = (await state.scan({ ...request, ...given({ startAfter }) })).items;
      if (first === undefined) break;
      const id = bucketIdOfEntry(first.key);
      // No key has this byte.
      startAfter = undoEntries.at(id, Uint8Array.of(0xff)).key;
      const sweep = await this.#sweepOf(
        { id, name: undoEntries.decode(first.value).bucket },
        { ...pass, run },
      );
      const rest = rests.get(toHex(id));
      const isResting = rest?.basis === sweep.basis && monotonicMs() < rest.untilMs;
      if (isResting && !pass.isRequested && !sweep.isPressed) {
        this.#rests.set(toHex(id), rest);
        continue;
      }
      const restMs = await sweep.run();
      this.#rests.set(toHex(id), { untilMs: monotonicMs() + restMs, basis: sweep.basis });
      result.hasExpired ||= sweep.hasExpired;
      result.hasYielded ||= sweep.hasYielded;
    }
    await this.#forgetBuckets(run, pass);
    return result;
  }

  async #sweepOf(
    { id, name }: { readonly id: Uint8Array; readonly name: string },
    pass: ExpiryPass & { readonly run: LeasedRun },
  ): Promise<BucketSweep> {
    const { state } = this.#context;
    // The log comes first. A longer window or a job that the other reads miss has changed it.
    const log = await undoLogs.at(id).find(state);
    const history = (await historiesNamed(this.#context, name)).find(({ bucket }) =>
      bytesEqual(bucket.id, id),
    );
    const job = await undoJobs.at(id).read(state);
    return new BucketSweep(this.#context, {
      ...{ ...pass, id, name, log },
      // A missing row is no reason to delete.
      ownWindowMs: history === undefined ? Infinity : history.bucket.undo?.windowMs,
      heldAfterMs: job?.state === 'running' ? job.toMs : Infinity,
    });
  }

  /** Deletes the last rows of deleted buckets. Such a bucket gets no new entries. */
  async #forgetBuckets(run: LeasedRun, { delayMs }: ExpiryPass): Promise<void> {
    const { state } = this.#context;
    for await (const { key, row } of deletedBuckets().scan(state, { pageRows: 100 })) {
      const { id, undo } = row.bucket;
      if (leftMs(this.#context, row, undo?.windowMs ?? delayMs) > 0) continue;
      const [log, job] = [undoLogs.at(id), undoJobs.at(id)];
      const found = await log.find(state);
      const { items } = await state.scan({ table: 'state', prefix: undoEntries.at(id).key, limit: 1 });
      if (items.length > 0 || (await job.read(state))?.state === 'running') continue;
      if (!(await mayWork(run))) return;
      const operations = [deleteRow(key), log.delete(), job.delete()];
      await tryBatch(state, { conditions: [log.unchanged(found)], operations });
    }
  }
}

interface SweepOptions extends ExpiryPass {
  readonly run: LeasedRun;
  readonly id: Uint8Array;
  readonly name: string;
  readonly log: Pick<ReadRow<UndoLog>, 'bytes' | 'row'> | undefined;
  /** The window that an operator has set. */
  readonly ownWindowMs: number | undefined;
  /** A running job needs the entries that ended after this time. */
  readonly heldAfterMs: number;
}

/** One look at the entries of a bucket. */
class BucketSweep {
  hasExpired = false;
  hasYielded = false;
  readonly #context: EngineContext;
  readonly #options: SweepOptions;
  readonly #windowMs: number;
  #log: SweepOptions['log'];

  constructor(context: EngineContext, options: SweepOptions) {
    this.#context = context;
    this.#options = options;
    this.#windowMs = options.ownWindowMs ?? options.delayMs;
    this.#log = options.log;
  }

  /** The settings that decide when the entries are due. */
  get basis(): string {
    return `${this.#windowMs} ${this.#options.heldAfterMs}`;
  }

  /** Whether scarce space calls for a look: to yield, or to record that the window doesn't. */
  get isPressed(): boolean {
    const { early, ownWindowMs } = this.#options;
    if (ownWindowMs === undefined) return early !== undefined;
    return (early !== undefined) !== (this.#log?.row.holdsScarceSpace ?? false);
  }

  /** Returns the time for which another look would be of no use. */
  async run(): Promise<number> {
    const { early, ownWindowMs } = this.#options;
    let kept = await this.#expireWhere((entry) => leftMs(this.#context, entry, this.#windowMs) <= 0);
    if (
      kept !== undefined &&
      early !== undefined &&
      ownWindowMs === undefined &&
      kept.oldestMs <= early.untilMs
    ) {
      const untilMs = kept.oldestMs + (early.untilMs - kept.oldestMs) * early.share;
      kept = await this.#expireWhere(({ endedMs, storedMs = endedMs }) => storedMs <= untilMs, {
        isUrgent: true,
      });
      if (this.hasYielded) this.#warnOfYield(untilMs);
    }
    if (kept === undefined) return 0;
    const { versions, bytes } = kept;
    const holdsScarceSpace = early !== undefined && ownWindowMs !== undefined && bytes > 0;
    await this.#commit({ versions, bytes, holdsScarceSpace }, []);
    return Math.max(pausePerRead * kept.readMs, Math.min(kept.nextMs, longestRest * this.#windowMs));
  }

  #warnOfYield(untilMs: number): void {
    this.#context.logger.warn(
      { bucket: this.#options.name, restoreFrom: new Date(Math.ceil(untilMs) + 1).toISOString() },
      'freed the oldest deleted content early, because free space is scarce: an undo and a restore of the metadata reach back only to restoreFrom',
    );
  }

  /** Returns what is left, or undefined if the work was interrupted. */
  async #expireWhere(isDue: (entry: UndoEntry) => boolean, { isUrgent = false } = {}) {
    const { state, monotonicMs } = this.#context;
    const { id, run, heldAfterMs } = this.#options;
    const kept = { versions: 0, bytes: 0, oldestMs: Infinity, nextMs: Infinity, readMs: 0 };
    let askedMs = monotonicMs();
    for await (const { items } of scanPages(state, {
      table: 'state',
      prefix: undoEntries.at(id).key,
      limit: rowsPerPage,
    })) {
      const readMs = monotonicMs() - askedMs;
      const due: ReadRow<UndoEntry>[] = [];
      for (const { key, value } of items) {
        const row = undoEntries.decode(value);
        if (row.endedMs <= heldAfterMs && isDue(row)) {
          due.push({ key, bytes: value, row });
          continue;
        }
        const version = keptObject(row);
        kept.versions += version === undefined ? 0 : 1;
        kept.bytes += version?.sizeBytes ?? 0;
        kept.oldestMs = Math.min(kept.oldestMs, row.storedMs ?? row.endedMs);
        kept.nextMs = Math.min(kept.nextMs, leftMs(this.#context, row, this.#windowMs));
      }
      kept.readMs += (readMs * (items.length - due.length)) / rowsPerPage;
      if (!(await mayWork(run))) return undefined;
      while (due.length > 0) {
        if (!(await this.#commit({}, due.splice(0, entriesPerBatch), { isUrgent }))) return undefined;
        this.hasExpired = true;
        this.hasYielded ||= isUrgent;
      }
      askedMs = monotonicMs();
    }
    return kept;
  }

  /** Changes the log, and lets entries expire in the same batch. Returns false if another writer came first. */
  async #commit(
    change: Partial<UndoLog>,
    entries: readonly ReadRow<UndoEntry>[],
    { isUrgent = false } = {},
  ): Promise<boolean> {
    const { state, clock } = this.#context;
    const rows = undoLogs.at(this.#options.id);
    const before = this.#log?.row ?? emptyLog;
    // A time in the future came from a wrong clock, and would close the window until then.
    const endedMs = Math.min(Math.floor(clock()), Math.max(0, ...entries.map(({ row }) => row.endedMs)));
    const row = { ...before, ...change, horizonMs: Math.max(before.horizonMs, endedMs) };
    const put = rows.put(row);
    if (entries.length === 0 && bytesEqual(put.value, rows.encode(before))) return true;
    const isApplied = await tryBatch(state, {
      conditions: [
        essential,
        rows.unchanged(this.#log),
        ...entries.map(({ key, bytes }) => unchanged(key, bytes)),
      ],
      operations: [put, ...entries.flatMap((entry) => expire(entry, { isUrgent }))],
    });
    if (isApplied) this.#log = { bytes: put.value, row };
    return isApplied;
  }
}

/**
 * Returns the time until the window has passed, both by the wall clock and by the store's time. An end in the future was
 * recorded by a clock that was wrong then.
 */
function leftMs(
  { clock, state }: EngineContext,
  { endedMs, storedMs = endedMs }: Ending,
  windowMs: number,
): number {
  const storeMs = state.timeMs() ?? -Infinity;
  return Math.max(windowMs - Math.abs(clock() - endedMs), storedMs + windowMs - storeMs - sameMs);
}
