/** A database that one thread has and another one uses. */
import type { MessagePort } from 'node:worker_threads';
import { given } from '../../base/given.ts';
import { Calls, PortClosedError } from '../../base/threads/calls.ts';
import { abortable } from '../../base/async/waiting.ts';
import type { Batch, Database, ReadOptions, ScanPage, ScanRequest, WriteOptions } from '../database.ts';
import * as databaseErrors from '../errors.ts';
import { UnavailableError, UnknownOutcomeError } from '../errors.ts';
import { GatheredReads } from '../gathered_reads.ts';
import { checkKey, checkTableName } from '../tables/level_tables.ts';
import type { NearReplica } from './near_database.ts';

/** A `Database`, or a store with the same calls whose batches have no index. */
interface Served extends Pick<Database, 'get' | 'scan' | 'timeMs'> {
  batch(batch: Batch, options?: WriteOptions): Promise<unknown>;
  newRequestId?: NearReplica['newRequestId'];
}

interface Offer extends Required<Omit<Served, 'get' | 'timeMs'>> {
  getMany(
    rows: readonly (readonly [table: string, key: Uint8Array])[],
    options?: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]>;
}

interface TimeOffer {
  /** Sets the difference between the database's time and `processMs`. */
  readonly setTime: (aheadMs: number) => void;
}

/** Rounding, or a pause between reading the two clocks, makes the difference seem smaller by up to this, but never larger. */
const timeStepMs = 5;

/** Serves a database to the `ThreadDatabase` at the other end of the port, until either side closes. */
export function serveDatabase(port: MessagePort, database: Served): Pick<Calls, 'close'> {
  let toldMs = Infinity;
  const withTime = <T>(result: T): T => {
    const timeMs = database.timeMs();
    if (timeMs === undefined) return result;
    const aheadMs = timeMs - processMs();
    if (aheadMs > toldMs || aheadMs < toldMs - timeStepMs) calls.tell('setTime', (toldMs = aheadMs));
    return result;
  };
  const offer: Offer = {
    getMany: (rows, options) =>
      Promise.all(rows.map(([table, key]) => database.get(table, key, options))).then(withTime),
    scan: (request, options) => database.scan(request, options).then(withTime),
    newRequestId: async (timeoutMs) => {
      if (database.newRequestId === undefined) throw new TypeError('only a replica makes request IDs');
      return database.newRequestId(timeoutMs);
    },
    batch: (batch, options) => database.batch(batch, options).then(withTime),
  };
  const calls = new Calls<TimeOffer>(port, { offer, waitsForOthers: true });
  return withTime(calls);
}

/** It sends only the fields that the interface names, because callers keep their own beside them. */
export class ThreadDatabase implements NearReplica {
  readonly #calls: Calls<Offer>;
  readonly #gets = new GatheredReads((rows, options) =>
    read(options, (sent) => {
      const values = this.#calls.call(
        'getMany',
        rows.map(({ table, key }) => [table, key] as const),
        sent,
      );
      // These reads have already waited for the end of a turn.
      this.#calls.flush();
      return values;
    }),
  );
  #aheadMs: number | undefined;

  constructor(port: MessagePort) {
    const offer: TimeOffer = { setTime: (aheadMs) => (this.#aheadMs = aheadMs) };
    this.#calls = new Calls(port, { offer, errors: Object.values(databaseErrors), waitsForOthers: true });
  }

  async get(table: string, key: Uint8Array, options: ReadOptions = {}): Promise<Uint8Array | undefined> {
    checkTableName(table);
    checkKey(key);
    return this.#gets.get({ table, key }, options);
  }

  scan(request: ScanRequest, options?: ReadOptions): Promise<ScanPage> {
    const { table, prefix, limit, startAfter, delimiter } = request;
    const range = { table, prefix, limit, ...given({ startAfter, delimiter }) };
    return read(options, (sent) => this.#calls.call('scan', range, sent));
  }

  async batch(
    { conditions, operations }: Batch,
    { signal, deadlineMs, requestId }: WriteOptions = {},
  ): Promise<{ readonly index: number }> {
    signal?.throwIfAborted();
    if (this.#calls.isClosed) throw new UnavailableError('the database is closed');
    try {
      // A write that has started is always awaited: only its outcome shows whether it was applied.
      const result = (await this.#calls.call(
        'batch',
        { conditions, operations },
        given({ deadlineMs, requestId }),
      )) as { readonly index: number } | undefined;
      return result ?? { index: 0 };
    } catch (error) {
      throw error instanceof PortClosedError ? new UnknownOutcomeError('the database was closed') : error;
    }
  }

  newRequestId(timeoutMs?: number): Promise<string> {
    return read(undefined, () => this.#calls.call('newRequestId', timeoutMs));
  }

  timeMs(): number | undefined {
    return this.#aheadMs === undefined ? undefined : Math.round(processMs() + this.#aheadMs);
  }

  /** Closes the port. The database stays open. */
  async close(): Promise<void> {
    this.#calls.close();
  }
}

function read<T>(options: ReadOptions | undefined, call: (sent?: ReadOptions) => Promise<T>): Promise<T> {
  const sent = options && given({ consistency: options.consistency, deadlineMs: options.deadlineMs });
  return abortable(options?.signal, () => call(sent)).catch((error: unknown) => {
    throw error instanceof PortClosedError ? new UnavailableError('the database is closed') : error;
  });
}

/** Returns a monotonic time that is the same in all threads. */
function processMs(): number {
  return process.uptime() * 1000;
}
