import { WorkLoop } from '../../../base/async/work_loop.ts';
import { essential, maxRowLocks } from '../../../s3db/database.ts';
import type { WatchRequest } from '../../change_feed.ts';
import { BackendError } from '../../errors.ts';
import { deleteRow, tryBatch } from '../../state/state_rows.ts';
import { refuse, type EngineContext } from '../context.ts';
import { clearFeed, feedExists, markAccount, markBucket, refuseEnded, unmark } from './marks.ts';
import { changeRows, changesOf, feedRows, storeTimeMs, timeOfChange } from './rows.ts';
import { Watcher } from './watcher.ts';

export interface FeedLimits {
  readonly pollMs: number;
  /** Time after which others end a feed that isn't renewed. It is also the most by which a feed may be behind. */
  readonly leaseMs: number;
  /** Time for which marks stay after their last watch. Each change of a mark makes the bucket's writers start over. */
  readonly lingerMs: number;
  /** Size of the changes that may wait for one client, and for all of them. */
  readonly watchBytes: number;
  readonly totalBytes: number;
}

export const feedLimits: FeedLimits = {
  pollMs: 200,
  leaseMs: 30_000,
  lingerMs: 10_000,
  watchBytes: 8 * 1024 ** 2,
  totalBytes: 32 * 1024 ** 2,
};

const rowsPerPoll = 4 * maxRowLocks;

/** The queue of one engine in the metadata, and the watches that it serves. After any failure, all of them end. */
export class Feed {
  readonly #context: EngineContext;
  readonly #limits: FeedLimits;
  readonly #id: string;
  readonly #watchers = new Set<Watcher>();
  readonly #loops: readonly WorkLoop[];
  /** Marks are set and removed one after the other. Each watch adds at most one step. */
  #marking: Promise<unknown> = Promise.resolve();
  #isStored = false;
  #renewedMs = -Infinity;
  /** Time at which the first watch ended whose marks are still there. */
  #leftMs: number | undefined;
  #failure: Error | undefined;
  #closed: Promise<void> | undefined;

  constructor(context: EngineContext, limits: FeedLimits) {
    this.#context = context;
    this.#limits = limits;
    this.#id = Buffer.from(context.randomBytes(8)).toString('hex');
    const failed = (error: unknown): number => {
      context.logger.warn({ err: error }, 'ended the watches of this thread, because they may miss changes');
      this.#end(new BackendError('ServiceUnavailable', 'The watch may have missed changes. Start it again.'));
      return 0;
    };
    this.#loops = [
      new WorkLoop({ name: 'the feed of watches', turn: (signal) => this.#poll(signal), failed }),
      new WorkLoop({ name: 'the removal of marks', turn: () => this.#release(), failed }),
    ];
  }

  /** Resolves when the feed's rows are removed. Undefined while it takes watches. */
  get closed(): Promise<void> | undefined {
    return this.#closed;
  }

  async add(request: WatchRequest): Promise<Watcher> {
    const { scope, signal } = request;
    signal.throwIfAborted();
    const watcher = new Watcher(request);
    const leave = (): void =>
      this.#drop(watcher, new BackendError('ServiceUnavailable', 'The watch has ended.'));
    this.#watchers.add(watcher);
    signal.addEventListener('abort', leave, { once: true });
    try {
      await this.#inTurn(async () => {
        signal.throwIfAborted();
        await this.#store();
        if ('account' in scope) await markAccount(this.#context, this.#id, scope.account);
        else if (!(await markBucket(this.#context, this.#id, scope.bucket)))
          refuse('NoSuchBucket', 'The specified bucket does not exist', { BucketName: scope.bucket });
      });
    } catch (error) {
      leave();
      throw error;
    }
    return watcher;
  }

  async close(): Promise<void> {
    this.#end(new BackendError('ServiceUnavailable', 'This gateway is stopping.'));
    await this.#closed;
  }

  #inTurn(step: () => Promise<void>): Promise<void> {
    const done = this.#marking.then(() => {
      if (this.#failure !== undefined) throw this.#failure;
      return step();
    });
    // The caller gets the error.
    this.#marking = done.catch(() => undefined);
    return done;
  }

  async #store(): Promise<void> {
    if (this.#isStored) return;
    await this.#context.state.batch({ conditions: [], operations: [this.#lease()] });
    this.#isStored = true;
    for (const loop of this.#loops) loop.start();
  }

  #lease(): ReturnType<typeof feedRows.put> {
    this.#renewedMs = this.#context.monotonicMs();
    return feedRows.at(this.#id).put({ untilMs: storeTimeMs(this.#context) + this.#limits.leaseMs });
  }

  async #poll(signal: AbortSignal): Promise<number> {
    const { state, monotonicMs } = this.#context;
    const { leaseMs, pollMs } = this.#limits;
    // A change can commit after one with a later key, so each scan starts at the beginning.
    const prefix = changesOf(this.#id).key;
    const { items, truncated } = await state.scan({ table: 'state', prefix, limit: rowsPerPoll }, { signal });
    if (monotonicMs() - this.#renewedMs >= leaseMs / 6) {
      const conditions = [feedExists(this.#id), essential];
      if (!(await tryBatch(state, { conditions, operations: [this.#lease()] }, { signal }))) refuseEnded();
    }
    const last = items.at(-1);
    if (truncated && last !== undefined && storeTimeMs(this.#context) - timeOfChange(last.key) > leaseMs)
      throw new Error('changes arrive faster than this thread can read them');
    for (const { value } of items) {
      const change = changeRows.decode(value);
      for (const watcher of this.#watchers) watcher.offer(change, value.length);
    }
    this.#limitQueues();
    const removals = items.map(({ key }) => deleteRow(key));
    const batches = [];
    while (removals.length > 0) batches.push({ conditions: [], operations: removals.splice(0, maxRowLocks) });
    await Promise.all(batches.map((batch) => state.batch(batch, { signal })));
    return truncated ? 0 : pollMs;
  }

  /** Ends the watches of clients that read too slowly, beginning with the one that is furthest behind. */
  #limitQueues(): void {
    const { watchBytes, totalBytes } = this.#limits;
    let total = [...this.#watchers].reduce((sum, { queuedBytes }) => sum + queuedBytes, 0);
    if (total <= Math.min(watchBytes, totalBytes)) return;
    for (const watcher of [...this.#watchers].sort((a, b) => b.queuedBytes - a.queuedBytes)) {
      if (total <= totalBytes && watcher.queuedBytes <= watchBytes) return;
      total -= watcher.queuedBytes;
      this.#drop(
        watcher,
        new BackendError('SlowDown', 'The client read too slowly, and has missed changes.'),
      );
    }
  }

  #drop(watcher: Watcher, error: Error): void {
    watcher.fail(error);
    if (this.#watchers.delete(watcher)) this.#leftMs ??= this.#context.monotonicMs();
  }

  /** Removes the marks that no watch needs any more, and ends a feed without watches. */
  async #release(): Promise<number> {
    const { lingerMs } = this.#limits;
    const waitMs =
      this.#leftMs === undefined ? lingerMs : this.#leftMs + lingerMs - this.#context.monotonicMs();
    if (waitMs > 0) return waitMs;
    this.#leftMs = undefined;
    if (this.#watchers.size === 0) {
      this.#end(new BackendError('ServiceUnavailable', 'The watch has ended.'));
      return 0;
    }
    await this.#inTurn(() => {
      const scopes = [...this.#watchers].map(({ request }) => request.scope);
      return unmark(this.#context, this.#id, {
        buckets: new Set(scopes.flatMap((scope) => ('bucket' in scope ? scope.bucket : []))),
        accounts: new Set(scopes.flatMap((scope) => ('account' in scope ? scope.account : []))),
      });
    });
    return lingerMs;
  }

  #end(error: Error): void {
    this.#failure ??= error;
    for (const watcher of this.#watchers) this.#drop(watcher, error);
    this.#closed ??= this.#clear().catch((cause: unknown) =>
      this.#context.logger.warn({ err: cause }, 'could not remove the rows of watches; a later write will'),
    );
  }

  async #clear(): Promise<void> {
    await Promise.all([...this.#loops.map((loop) => loop.close()), this.#marking]);
    if (!this.#isStored) return;
    await this.#context.state.batch({ conditions: [], operations: [feedRows.at(this.#id).delete()] });
    await clearFeed(this.#context, this.#id);
  }
}
