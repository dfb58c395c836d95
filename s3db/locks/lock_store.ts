import { backoffMs } from '../../base/async/backoff.ts';
import { foregroundClock, sleep, systemClock, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import {
  essential,
  type Batch,
  type Condition,
  type Operation,
  type ReadOptions,
  type ScanPage,
  type ScanRequest,
  type WriteOptions,
} from '../database.ts';
import { ConditionFailedError, UnavailableError } from '../errors.ts';
import { bytesEqual } from '../key_bytes.ts';
import { LeaseWatch } from './lease_watch.ts';
import type { CallOptions, LockListRequest } from './lock_api.ts';
import { defaultTimeoutMs } from './lock_limits.ts';
import {
  counterKey,
  decodeCounter,
  decodeLock,
  encodeCounter,
  encodeLock,
  leasesOf,
  lockKey,
  lockTable as table,
  nameOfKey,
  type LockRow,
} from './lock_rows.ts';

/** The part of `Database` and `GlobalState` that locks need. */
export interface LockDatabase {
  get(table: 'state', key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined>;
  scan(request: ScanRequest & { readonly table: 'state' }): Promise<ScanPage>;
  batch(batch: Batch, options?: WriteOptions): Promise<unknown>;
  timeMs(): number | undefined;
}

export interface LockStoreOptions {
  readonly database: LockDatabase;
  readonly logger: Pick<Logger, 'warn'>;
  /** Default: the machine's clock. Its wall clock is never read. */
  readonly clock?: Clock;
}

/** What a change of a lock is decided from. */
export interface LockView {
  /** The lock without its expired leases. */
  readonly row: LockRow;
  readonly logMs: number;
  /** Returns a new fencing token, whose counter is committed together with the row. */
  readonly nextToken: () => Promise<number>;
}

interface Update extends CallOptions {
  /** Returns the new state of the lock. Called again after a conflict. */
  readonly change: (view: LockView) => LockRow | Promise<LockRow>;
}

/** Compare-and-set of one row. Undefined stands for no row. */
interface Swap {
  readonly key: Uint8Array;
  readonly from: Uint8Array | undefined;
  readonly to: Uint8Array | undefined;
}

const backoff = { firstMs: 4, maxMs: 200 };
const expiryRetryMs = 5000;
const sweepEveryMs = 60_000;

/** Reads the rows of locks, changes them by compare-and-set, and removes expired leases. Without locks it is idle. */
export class LockStore {
  readonly #database: LockDatabase;
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #clock: Clock;
  readonly #watch: LeaseWatch;
  #sweptMs = -Infinity;
  #sweptTo: string | undefined;
  #closed = false;

  constructor(options: LockStoreOptions) {
    this.#database = options.database;
    this.#logger = options.logger;
    this.#clock = options.clock ?? foregroundClock;
    this.#watch = new LeaseWatch(options.clock ?? systemClock, (name) => void this.#expire(name));
  }

  /** Changes a lock atomically and returns its new state. Writes nothing if the row stays the same. */
  async update(name: string, { change, timeoutMs = defaultTimeoutMs }: Update): Promise<LockRow> {
    const clock = this.#clock;
    const endMs = clock.monotonicMs() + timeoutMs;
    for (let round = 0; clock.monotonicMs() < endMs; round++) {
      if (this.#closed) throw new UnavailableError('the lock service is closed');
      try {
        return await this.#attempt(name, { change, endMs });
      } catch (error) {
        if (!(error instanceof ConditionFailedError)) throw error;
      }
      await sleep(Math.random() * backoffMs(round, backoff), { clock });
    }
    throw new UnavailableError(`lock ${name} was changed by other requests during each attempt; try again`);
  }

  /** Returns the current state of a lock, after removing its expired leases. */
  read(name: string): Promise<LockRow> {
    return this.update(name, { change: ({ row }) => row });
  }

  async scan(request: LockListRequest): Promise<{ rows: Map<string, LockRow>; next: string | undefined }> {
    const { prefix = '', startAfter = '', limit = 100 } = request;
    const page = await this.#database.scan({
      table,
      prefix: lockKey(prefix),
      startAfter: lockKey(startAfter),
      limit,
    });
    const rows = new Map(page.items.map(({ key, value }) => [nameOfKey(key), decodeLock(value)]));
    for (const [name, row] of rows) this.#watch.observe(name, { row, logMs: this.#logMs() });
    return { rows, next: page.next && nameOfKey(page.next) };
  }

  /**
   * Starts to watch the next page of locks, at most once a minute. This finds rows whose clients and server have all
   * died, and whose name nobody uses again. Never rejects.
   */
  async sweep(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sweptMs < sweepEveryMs) return;
    this.#sweptMs = nowMs;
    try {
      this.#sweptTo = (await this.scan({ startAfter: this.#sweptTo })).next;
    } catch (error) {
      this.#logger.warn({ err: error }, 'the search for abandoned locks failed; it is repeated later');
    }
  }

  close(): void {
    this.#closed = true;
    this.#watch.close();
  }

  async #attempt(name: string, { change, endMs }: Update & { readonly endMs: number }): Promise<LockRow> {
    const database = this.#database;
    const left = (): ReadOptions => ({
      deadlineMs: Math.max(1, Math.ceil(endMs - this.#clock.monotonicMs())),
    });
    const key = lockKey(name);
    const from = await database.get(table, key, left());
    const logMs = this.#logMs();
    const stored = { row: decodeLock(from), logMs };
    this.#watch.observe(name, stored);
    const swaps: Swap[] = [];
    const nextToken = async (): Promise<number> => {
      const counter = await database.get(table, counterKey(name), left());
      // A restore takes the counter back. Log time keeps the tokens above those that were issued after the backup.
      const token = Math.max(decodeCounter(counter) + 1, logMs * 1000);
      swaps.push({ key: counterKey(name), from: counter, to: encodeCounter(token) });
      return token;
    };
    const row = await change({ row: this.#watch.unexpired(name, stored), logMs, nextToken });
    const to = encodeLock(row);
    if (from === undefined || to === undefined ? from === to : bytesEqual(from, to)) return row;
    swaps.push({ key, from, to });
    const grows = leasesOf(row).length > leasesOf(stored.row).length;
    const conditions = [...swaps.map(conditionOf), ...(grows ? [] : [essential])];
    await database.batch({ conditions, operations: swaps.map(operationOf) }, left());
    this.#watch.observe(name, { row, logMs: this.#logMs() });
    return row;
  }

  async #expire(name: string): Promise<void> {
    try {
      await this.read(name);
    } catch (error) {
      this.#logger.warn({ err: error, lock: name }, 'expired leases of a lock were not removed; retrying');
      this.#watch.schedule(name, expiryRetryMs);
    }
  }

  #logMs(): number {
    const logMs = this.#database.timeMs();
    if (logMs === undefined)
      throw new UnavailableError('the database has not reported its time, which locks need');
    return Math.floor(logMs);
  }
}

function conditionOf({ key, from }: Swap): Condition {
  return from === undefined ? { table, key, exists: false } : { table, key, equals: from };
}

function operationOf({ key, to }: Swap): Operation {
  return to === undefined ? { type: 'delete', table, key } : { type: 'put', table, key, value: to };
}
