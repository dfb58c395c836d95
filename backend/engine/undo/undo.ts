import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import { isoTime } from '../../../base/time/iso_time.ts';
import { isFenced } from '../../replication_configuration.ts';
import { scanPages } from '../../state/state_rows.ts';
import { switchUndoOn, undoSwitch } from '../../state/undo_switch.ts';
import { createBucket, pairingOfNewBucket } from '../buckets/buckets.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { readBucket } from '../read_bucket.ts';
import { decodeBucket } from '../rows/bucket_row.ts';
import type { ObjectName } from '../rows/reference_rows.ts';
import { emptyLog, undoJobs, undoLogs, type UndoJob } from '../rows/undo_rows.ts';
import { translateErrors } from '../translate_errors.ts';
import { eraseKey, type Erased } from './erase.ts';
import { historiesNamed } from './history.ts';
import { refuseWithout, resolveOrder, type UndoRequest } from './order.ts';
import { listKept, readStatus, type KeptPage, type KeptRequest, type UndoStatus } from './status.ts';
import { noChanges, sumOfCounts, undoPages, type UndoPage } from './undo_run.ts';
import type { UndoWorker } from './undo_worker.ts';
import { changeWindow, refuseIfRunning, setWindowOfDeleted } from './windows.ts';

const undoFormat = 16;
const maxWindowMs = 366 * 86_400_000;
const bucketsAtOnce = 16;
/** Time after which a preview answers with what it has found so far. */
const previewMs = 5000;

interface GarbagePort {
  readDelayMs(): Promise<number>;
  hurry(): void;
}

export interface UndoPreview extends Omit<UndoPage, 'after' | 'obstacle'> {
  readonly createsBucket: boolean;
  readonly notes: readonly string[];
  /** The key after which the preview goes on; undefined at its end. */
  readonly next: string | undefined;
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
  status(name?: string): Promise<UndoStatus> {
    return this.#run(async () =>
      readStatus(this.#context, { name, delayMs: await this.#garbage.readDelayMs() }),
    );
  }

  kept(request: KeptRequest): Promise<KeptPage> {
    return this.#run(() => listKept(this.#context, request));
  }

  /** Says what `start` would change, for the keys after `after`. It changes nothing. */
  preview(request: UndoRequest & { readonly after?: string | undefined }): Promise<UndoPreview> {
    const context = this.#context;
    return this.#run(async () => {
      const { order, source, newSettings, notes } = await resolveOrder(context, request);
      const endMs = context.monotonicMs() + previewMs;
      const preview = { isVersioned: newSettings?.has('versioning') === true };
      let sum: Preview = {
        counts: noChanges,
        examples: [],
        problems: [],
        youngerMs: undefined,
      };
      // The bucket's own creation is the first thing that came after the moment.
      const { createdMs } = source.bucket;
      if (newSettings !== undefined && order.toMs < createdMs) sum = { ...sum, youngerMs: createdMs };
      const startable = (found: Preview): Preview =>
        order.toMs < createdMs ? beforeBucket(found, createdMs) : found;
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
          return { ...startable(sum), ...about, next: page.after };
      }
      return { ...startable(sum), ...about, next: undefined };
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

  #run<T>(work: () => Promise<T>): Promise<T> {
    return translateErrors(this.#context, work);
  }
}

type Preview = Omit<UndoPage, 'after'>;

/**
 * Returns the preview of a moment before the bucket was made, to which no undo can start. Migrated objects keep their times, so
 * they can be older than their bucket.
 */
function beforeBucket({ counts, youngerMs }: Preview, createdMs: number): Preview {
  const isAnyKept = youngerMs !== undefined || Object.values(counts).some((count) => count > 0);
  return {
    ...{ counts: noChanges, examples: [], problems: [] },
    youngerMs: isAnyKept ? Math.max(youngerMs ?? 0, createdMs) : undefined,
  };
}
