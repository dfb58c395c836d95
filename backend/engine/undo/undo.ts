import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import { isoTime } from '../../../base/time/iso_time.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { isFenced } from '../../replication_configuration.ts';
import { scanPages } from '../../state/state_rows.ts';
import { switchUndoOn, undoSwitch } from '../../state/undo_switch.ts';
import { createBucket, pairingOfNewBucket } from '../buckets/buckets.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { readBucket } from '../read_bucket.ts';
import { decodeBucket } from '../rows/bucket_row.ts';
import type { ObjectName } from '../rows/reference_rows.ts';
import {
  deletedBuckets,
  emptyLog,
  entriesUnder,
  keptObject,
  keyOfEntry,
  undoEntries,
  undoJobs,
  undoLogs,
  type UndoJob,
} from '../rows/undo_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { translateErrors } from '../translate_errors.ts';
import { eraseKey, type Erased } from './erase.ts';
import { historiesNamed, horizonOf, type History } from './history.ts';
import { refuseWithout, resolveOrder, type UndoRequest } from './order.ts';
import { noChanges, sumOfCounts, undoPages, type UndoPage } from './undo_run.ts';
import type { UndoWorker } from './undo_worker.ts';
import { changeWindow, refuseIfRunning, setWindowOfDeleted } from './windows.ts';

const undoFormat = 16;
const maxWindowMs = 366 * 86_400_000;
const maxListedBuckets = 1000;
const bucketsAtOnce = 16;
/** Entries that are counted for the status. Beyond that, it shows the count of the last expiry. */
const countedEntries = { ofOne: 10_000, ofAll: 1000 };
/** Time after which a preview answers with what it has found so far. */
const previewMs = 5000;

interface GarbagePort {
  readDelayMs(): Promise<number>;
  hurry(): void;
}

export interface WindowStatus {
  readonly bucket: string;
  /** Tells apart the buckets that have had this name. */
  readonly id: string;
  readonly deletedMs: number | undefined;
  /** 0 if the bucket keeps nothing. */
  readonly windowMs: number;
  /** Whether the window is `[gc] delay`, and yields when disks are full. */
  readonly isDefault: boolean;
  /** The earliest moment to which the bucket can go back now. */
  readonly backToMs: number | undefined;
  readonly versions: number;
  readonly bytes: number;
  /** Whether these two are from an earlier count, or from a part of the entries. */
  readonly isEstimated: boolean;
  readonly job: UndoJob | undefined;
}

export interface UndoPreview extends Omit<UndoPage, 'after' | 'obstacle'> {
  readonly createsBucket: boolean;
  readonly notes: readonly string[];
  /** The key after which the preview goes on; undefined at its end. */
  readonly next: string | undefined;
}

export interface KeptVersion {
  readonly key: string;
  readonly version: VersionRow;
  readonly isOverwritten: boolean;
  readonly endedMs: number;
}

/** The undo windows as administrators see and use them, in the buckets of all accounts. Methods throw BackendError. */
export class Undo {
  readonly #context: EngineContext;
  readonly #worker: UndoWorker;
  readonly #garbage: GarbagePort;

  constructor(context: EngineContext, worker: UndoWorker, garbage: GarbagePort) {
    this.#context = context;
    this.#worker = worker;
    this.#garbage = garbage;
  }

  /** Turns on shared copies, renames and the default window for all buckets. Earlier releases can't run the store afterwards. */
  enable(): Promise<void> {
    const context = this.#context;
    return this.#run(async () => {
      await context.requireFormat(undoFormat);
      if ((await undoSwitch.read(context.state)) === undefined)
        await context.state.batch({ conditions: [], operations: switchUndoOn(Math.floor(context.clock())) });
      for await (const { items } of scanPages(context.state, {
        table: 'buckets',
        prefix: new Uint8Array(0),
        limit: 1000,
      })) {
        const names = items
          .map(({ value }) => decodeBucket(value))
          .flatMap(({ name, undo }) => (undo ? [] : name));
        await mapConcurrently(names, bucketsAtOnce, (name) =>
          changeWindow(context, name, (undo, sinceMs) => undo ?? { sinceMs }),
        );
      }
    });
  }

  /**
   * @param windowMs 0 keeps nothing, and lets all that is kept expire. Undefined: the default.
   * @param options.ofDeleted whether it is for the deleted buckets that have had this name, instead of the present one
   */
  setWindow(bucket: string, windowMs: number | undefined, { ofDeleted = false } = {}): Promise<void> {
    const context = this.#context;
    return this.#run(async () => {
      if (windowMs !== undefined && !(Number.isInteger(windowMs) && windowMs >= 0 && windowMs <= maxWindowMs))
        refuse('InvalidArgument', 'An undo window can be up to 366 days long.');
      if (ofDeleted) {
        await setWindowOfDeleted(context, bucket, windowMs);
        this.#garbage.hurry();
        return;
      }
      await readBucket(context, { bucket, authorize: () => undefined });
      if (context.protection.plainBuckets.has(bucket) || (await undoSwitch.read(context.state)) === undefined)
        await refuseWithout(context, bucket);
      await changeWindow(context, bucket, (undo, nowMs) => ({
        sinceMs: undo === undefined || undo.windowMs === 0 ? nowMs : undo.sinceMs,
        ...given({ windowMs }),
      }));
      this.#garbage.hurry();
    });
  }

  /** Returns the windows of all buckets, also of deleted ones, or of those that have had one name. */
  status(name?: string): Promise<{
    readonly isEnabled: boolean;
    readonly defaultWindowMs: number;
    readonly buckets: readonly WindowStatus[];
    readonly isTruncated: boolean;
  }> {
    const context = this.#context;
    return this.#run(async () => {
      const names = name === undefined ? await this.#names() : [name];
      const limit = name === undefined ? countedEntries.ofAll : countedEntries.ofOne;
      const delayMs = await this.#garbage.readDelayMs();
      const buckets = await mapConcurrently(names.slice(0, maxListedBuckets), bucketsAtOnce, async (one) =>
        mapConcurrently(await historiesNamed(context, one), 1, (history) =>
          this.#statusOf(history, { limit, delayMs }),
        ),
      );
      if (name !== undefined && buckets.flat().length === 0)
        refuse('NoSuchBucket', `There is no bucket ${name}, and none of this name is kept.`);
      const isEnabled = (await undoSwitch.read(context.state)) !== undefined;
      return {
        isEnabled,
        defaultWindowMs: delayMs,
        buckets: buckets.flat(),
        isTruncated: names.length > maxListedBuckets,
      };
    });
  }

  /** Returns a page of the deleted and overwritten objects in the order of their keys. It can be empty without being the last. */
  kept(request: {
    readonly bucket: string;
    /** Default: the newest bucket with this name. */
    readonly id?: string | undefined;
    readonly prefix: string;
    readonly after?: Uint8Array | undefined;
    readonly limit: number;
  }): Promise<{ readonly versions: readonly KeptVersion[]; readonly next: Uint8Array | undefined }> {
    return this.#run(async () => {
      const { bucket, id, prefix, after: startAfter, limit } = request;
      const history = (await historiesNamed(this.#context, bucket)).findLast(
        (one) => (id ?? toHex(one.bucket.id)) === toHex(one.bucket.id),
      );
      if (history === undefined)
        refuse('NoSuchBucket', `There is no bucket ${bucket}, and none of this name is kept.`);
      const rows = { table: 'state', prefix: entriesUnder(history.bucket.id, prefix).key, limit } as const;
      const { items, next } = await this.#context.state.scan({ ...rows, ...given({ startAfter }) });
      const versions = items.flatMap(({ key, value }) => {
        const entry = undoEntries.decode(value);
        const version = keptObject(entry);
        const { kind, endedMs } = entry;
        return version === undefined
          ? []
          : { key: keyOfEntry(key), version, isOverwritten: kind === 'overwritten', endedMs };
      });
      return { versions, next };
    });
  }

  /** Says what `start` would change, for the keys after `after`. It changes nothing. */
  preview(request: UndoRequest & { readonly after?: string | undefined }): Promise<UndoPreview> {
    const context = this.#context;
    return this.#run(async () => {
      const { order, source, newSettings, notes } = await resolveOrder(context, request);
      const endMs = context.monotonicMs() + previewMs;
      const preview = { isVersioned: newSettings?.has('versioning') === true };
      let sum: Omit<UndoPage, 'after'> = {
        counts: noChanges,
        examples: [],
        problems: [],
        youngerMs: undefined,
      };
      // The bucket's own creation is the first thing that came after the moment.
      const { createdMs } = source.bucket;
      if (newSettings !== undefined && order.toMs < createdMs) sum = { ...sum, youngerMs: createdMs };
      const about = { createsBucket: newSettings !== undefined, notes };
      for await (const page of undoPages(context, { order, after: request.after, preview })) {
        if (page.obstacle !== undefined) throw page.obstacle;
        sum = {
          counts: sumOfCounts(sum.counts, page.counts),
          examples: sum.examples.length > 0 ? sum.examples : page.examples,
          problems: sum.problems.length > 0 ? sum.problems : page.problems,
          youngerMs: Math.max(sum.youngerMs ?? 0, page.youngerMs ?? 0) || undefined,
        };
        if (context.monotonicMs() > endMs && page.after !== request.after)
          return { ...sum, ...about, next: page.after };
      }
      return { ...sum, ...about, next: undefined };
    });
  }

  /** Begins an undo, and creates its bucket if that is missing. `status` shows its progress. */
  start(request: UndoRequest): Promise<UndoJob> {
    const context = this.#context;
    return this.#run(async () => {
      await this.#createTarget(request);
      const job = await commit(context, async () => {
        const { order, source, log, newSettings } = await resolveOrder(context, request);
        if (newSettings !== undefined)
          refuse('NoSuchBucket', `The bucket ${order.target} has been deleted meanwhile.`);
        const [logRow, jobRow] = [undoLogs.at(order.bucketId), undoJobs.at(order.bucketId)];
        const last = await jobRow.find(context.state);
        refuseIfRunning(last?.row);
        const before = log?.row ?? emptyLog;
        const row: UndoJob = {
          ...order,
          state: 'running',
          startedMs: Math.floor(context.clock()),
          counts: noChanges,
          problems: [],
        };
        return {
          conditions: [source.unchanged, logRow.unchanged(log), jobRow.unchanged(last)],
          operations: [logRow.put({ ...before, revision: before.revision + 1 }), jobRow.put(row)],
          result: row,
        };
      });
      this.#worker.wake();
      return job;
    });
  }

  /** Returns the last undo of a bucket with this name. */
  lastJob(bucket: string): Promise<UndoJob | undefined> {
    return this.#run(async () => {
      const histories = await historiesNamed(this.#context, bucket);
      const jobs = await mapConcurrently(histories, bucketsAtOnce, (one) =>
        undoJobs.at(one.bucket.id).read(this.#context.state),
      );
      return jobs.filter((job) => job !== undefined).sort((a, b) => b.startedMs - a.startedMs)[0];
    });
  }

  /** Stops the running undo of a bucket. What it has changed stays. */
  cancel(bucket: string): Promise<void> {
    const { state } = this.#context;
    return this.#run(async () => {
      let isFound = false;
      for (const history of await historiesNamed(this.#context, bucket)) {
        const wasRunning = await commit(this.#context, async () => {
          const row = undoJobs.at(history.bucket.id);
          const job = await row.find(state);
          if (job?.row.state !== 'running') return { conditions: [], operations: [], result: false };
          const operations = [row.put({ ...job.row, state: 'cancelled', waiting: undefined })];
          return { conditions: [row.unchanged(job)], operations, freesSpace: true, result: true };
        });
        isFound ||= wasRunning;
      }
      if (!isFound) refuse('InvalidBucketState', `No undo of the bucket ${bucket} is running.`);
    });
  }

  /** Does a turn of the running jobs now. Resolves with false if another gateway does them. */
  runNow(): Promise<boolean> {
    return this.#worker.runNow();
  }

  erase(name: ObjectName): Promise<Erased> {
    return this.#run(() => eraseKey(this.#context, name).finally(() => this.#garbage.hurry()));
  }

  async #createTarget(request: UndoRequest): Promise<void> {
    const context = this.#context;
    const { order, source, newSettings: settings } = await resolveOrder(context, request);
    const { id, owner, region, createdMs } = source.bucket;
    if (order.toMs < createdMs)
      refuse('InvalidArgument', `The bucket ${order.bucket} was created only at ${isoTime(createdMs)}.`);
    if (settings === undefined) return;
    refuseIfRunning(await undoJobs.at(id).read(context.state));
    if (isFenced({ settings: new Map((await pairingOfNewBucket(context, order.target)).settings) }))
      refuse(
        'ServiceUnavailable',
        'This site takes no writes, because the other site of its pair has taken over.',
      );
    await createBucket(context, { bucket: order.target, owner, region, settings, mustBeNew: true });
  }

  async #names(): Promise<string[]> {
    const { state } = this.#context;
    const limit = maxListedBuckets + 1;
    const present = await state.scan({ table: 'buckets', prefix: new Uint8Array(0), limit });
    const deleted = await state.scan({ table: 'state', prefix: deletedBuckets().key, limit });
    const names = [
      ...present.items.map(({ value }) => decodeBucket(value).name),
      ...deleted.items.map(({ value }) => deletedBuckets().decode(value).bucket.name),
    ];
    return [...new Set(names)].sort();
  }

  async #statusOf(
    { bucket, deleted }: History,
    { limit, delayMs }: { readonly limit: number; readonly delayMs: number },
  ): Promise<WindowStatus> {
    const { state } = this.#context;
    const [log = emptyLog, job, { items, truncated }] = await Promise.all([
      undoLogs.at(bucket.id).read(state),
      undoJobs.at(bucket.id).read(state),
      state.scan({ table: 'state', prefix: undoEntries.at(bucket.id).key, limit }),
    ]);
    const kept = items.flatMap(({ value }) => keptObject(undoEntries.decode(value)) ?? []);
    const counted = { versions: kept.length, bytes: kept.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
    const { versions, bytes } = truncated && log.versions > counted.versions ? log : counted;
    const horizonMs = horizonOf(this.#context, bucket, log);
    return {
      ...{ bucket: bucket.name, id: toHex(bucket.id), deletedMs: deleted?.endedMs },
      windowMs: horizonMs === undefined ? 0 : (bucket.undo?.windowMs ?? delayMs),
      isDefault: horizonMs !== undefined && bucket.undo?.windowMs === undefined,
      backToMs: horizonMs === undefined ? undefined : Math.max(horizonMs, bucket.createdMs),
      ...{ versions, bytes, isEstimated: truncated, job },
    };
  }

  #run<T>(work: () => Promise<T>): Promise<T> {
    return translateErrors(this.#context, work);
  }
}
