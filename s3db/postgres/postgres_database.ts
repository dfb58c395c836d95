import type { Registry } from 'prom-client';
import { byteString } from '../../base/bytes/byte_string.ts';
import { sleep } from '../../base/time/clock.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { Batch, Database, ReadOptions, ScanPage, ScanRequest, WriteOptions } from '../database.ts';
import { InvalidRequestError } from '../errors.ts';
import { GatheredReads, type RowName } from '../gathered_reads.ts';
import { asBuffer } from '../key_bytes.ts';
import { mintRequestId, parseRequestId, requestIdTimeMs } from '../request_id.ts';
import {
  checkKey,
  checkTableName,
  encodeKey,
  openValue,
  tablePrefix,
  validateBatch,
} from '../tables/level_tables.ts';
import { checkWritable } from '../tables/reserved_tables.ts';
import { isPassing, messageOf, PostgresSetupError } from './failures.ts';
import { postgresMetrics } from './metrics.ts';
import { PendingBatch } from './pending_batch.ts';
import { Reader } from './reader.ts';
import { receiptsTable } from './round.ts';
import { maxStoredKeyBytes, selectRows, valuesByKey } from './rows.ts';
import { scanRows } from './scan.ts';
import { Servers, type Connection, type ServersOptions } from './servers.ts';
import type { Session } from './session.ts';
import { confirmedTimeIn, confirmedTimeRow, decodeConfirmedTime } from '../time/confirmed_time.ts';
import { SharedClock, tickMs } from './shared_clock.ts';
import { Writer } from './writer.ts';

export interface PostgresOptions extends Omit<ServersOptions, 'mayCreate' | 'isRestore'> {
  readonly registry?: Registry;
  /** Time for which `open` waits for a server that can't be reached. Default: 30 s. */
  readonly waitMs?: number;
  /** Interval at which the other hosts are asked whether one has succeeded the server in use. Default: 10 s. */
  readonly reviewMs?: number;
}

const defaultDeadlineMs = 10_000;
/** Maximum age of a request ID, and longest deadline of a batch. Receipts are kept for longer than both together. */
const requestValidMs = 10 * 60_000;
const receiptKeptMs = 3 * requestValidMs;
const maxAheadMs = 3_600_000;

/**
 * The metadata database in PostgreSQL. All reads go to the writable server, so they are
 * linearizable. README.md explains the parts.
 */
export class PostgresDatabase implements Database {
  readonly #servers: Servers;
  readonly #clock = new SharedClock();
  readonly #writer: Writer;
  /** Scans have their own connection, so that reads of single rows don't wait behind listings. */
  readonly #readers: { readonly rows: Reader; readonly scans: Reader };
  readonly #gathered = new GatheredReads((rows, options) => this.#getMany(rows, options));
  readonly #upkeep: { readonly connection: Connection; readonly loop: WorkLoop };
  readonly #review: WorkLoop;
  #isFailing = false;

  private constructor(options: PostgresOptions) {
    const servers = new Servers({ ...options, mayCreate: true });
    const metrics = postgresMetrics(options.registry);
    this.#servers = servers;
    this.#writer = new Writer({
      connections: [servers.connection(), servers.connection()],
      timeMs: () => this.timeMs(),
      metrics,
    });
    this.#readers = {
      rows: new Reader(servers.connection(), metrics),
      scans: new Reader(servers.connection(), metrics),
    };
    const connection = servers.connection();
    const loop = new WorkLoop({
      name: 'the maintenance of PostgreSQL',
      turn: async () => {
        const { session } = await connection();
        // After an error, the search for the writable server begins again, even if this process only reads.
        await this.#clock
          .tick(session)
          .then(() => this.#forgetReceipts(session))
          .catch((error: unknown) => Promise.reject(session.end(error)));
        if (this.#isFailing) options.logger.info({}, 'the metadata database works again');
        this.#isFailing = false;
        return tickMs;
      },
      failed: (error) => {
        metrics.failed(error);
        if (!this.#isFailing)
          options.logger.warn({ reason: messageOf(error) }, 'the metadata database fails; will retry');
        this.#isFailing = true;
        return tickMs;
      },
    });
    this.#upkeep = { connection, loop };
    const { reviewMs = 10_000 } = options;
    // This has its own loop, because a silent host would hold up the clock.
    this.#review = new WorkLoop({
      name: 'the comparison of the PostgreSQL servers',
      turn: () => servers.review().then(() => reviewMs),
      failed: (error) => {
        options.logger.error({ err: error }, 'cannot compare the PostgreSQL servers; will retry');
        return reviewMs;
      },
    });
  }

  /**
   * Connects, and creates the tables in a database that has none.
   * @throws PostgresSetupError
   */
  static async open(options: PostgresOptions): Promise<PostgresDatabase> {
    const database = new PostgresDatabase(options);
    const endMs = performance.now() + (options.waitMs ?? 30_000);
    for (let attempt = 0; ; attempt++) {
      try {
        await database.#clock.read((await database.#upkeep.connection()).session);
        database.#upkeep.loop.start();
        database.#review.start();
        return database;
      } catch (error) {
        if (!isPassing(error) || performance.now() > endMs) {
          await database.close();
          throw new PostgresSetupError(messageOf(error), { cause: error });
        }
        if (attempt === 0)
          options.logger.warn({ reason: messageOf(error) }, 'waiting for the metadata database');
        await sleep(250);
      }
    }
  }

  /** Whether a recent write failed because the server's disk is full. */
  get isDiskFull(): boolean {
    return this.#writer.isDiskFull;
  }

  /** Whether the last of the writes that this process makes every few seconds has failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  async get(table: string, key: Uint8Array, options: ReadOptions = {}): Promise<Uint8Array | undefined> {
    checkTableName(table);
    checkKey(key);
    return this.#gathered.get({ table, key }, options);
  }

  scan(
    request: ScanRequest,
    { deadlineMs = defaultDeadlineMs, signal }: ReadOptions = {},
  ): Promise<ScanPage> {
    return scanRows(request, (statement) => this.#readers.scans.read(statement, { deadlineMs, signal }));
  }

  /** The index in the result is always 0, because there is no replicated log. */
  async batch(batch: Batch, options: WriteOptions = {}): Promise<{ readonly index: number }> {
    const { deadlineMs = defaultDeadlineMs, signal, requestId } = options;
    validateBatch(batch);
    checkWritable(batch);
    if (
      batch.operations.some(
        ({ type, table, key }) => type === 'put' && table.length + key.length >= maxStoredKeyBytes,
      )
    ) {
      throw new InvalidRequestError(
        `a key and the name of its table must have less than ${maxStoredKeyBytes} bytes`,
      );
    }
    const pending = new PendingBatch(batch, requestId === undefined ? undefined : this.#checkedId(requestId));
    await this.#writer.write(pending, { deadlineMs: Math.min(deadlineMs, requestValidMs), signal });
    this.#clock.reach(confirmedTimeIn(batch.operations));
    return { index: 0 };
  }

  timeMs(): number {
    return this.#clock.nowMs();
  }

  async close(): Promise<void> {
    const stopped = Promise.all([this.#upkeep.loop.close(), this.#review.close()]);
    await this.#writer.drain();
    this.#servers.close();
    await stopped;
  }

  async #getMany(
    rows: readonly RowName[],
    { deadlineMs = defaultDeadlineMs, signal }: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    const keys = rows.map(({ table, key }) => encodeKey(table, key));
    const found = valuesByKey(await this.#readers.rows.read(selectRows(keys), { deadlineMs, signal }));
    return keys.map((key) => {
      const stored = found.get(byteString(key));
      return stored && openValue(key, stored);
    });
  }

  #checkedId(text: string): Uint8Array {
    const id = parseRequestId(text);
    if (id === undefined) throw new InvalidRequestError('a request ID must be a UUIDv7');
    const ageMs = this.timeMs() - requestIdTimeMs(id);
    if (ageMs > requestValidMs || -ageMs > maxAheadMs)
      throw new InvalidRequestError("the time in the request ID is too far from the database's time");
    return id;
  }

  async #forgetReceipts(session: Session): Promise<void> {
    const nowMs = this.timeMs();
    const key = encodeKey(confirmedTimeRow.table, confirmedTimeRow.key);
    const [rows = []] = await session.run([selectRows([key])]);
    const stored = valuesByKey(rows).get(byteString(key));
    const sinceConfirmedMs = nowMs - decodeConfirmedTime(stored && openValue(key, stored));
    // After the jump to a confirmed time, the receipts of batches that are under way would look old.
    if (Math.abs(sinceConfirmedMs) < receiptKeptMs) return;
    const range = [
      tablePrefix(receiptsTable),
      encodeKey(receiptsTable, mintRequestId(nowMs - receiptKeptMs)),
    ];
    const text = `delete from s3d_rows where key = any(array(
      select key from s3d_rows where key >= $1 and key < $2 order by key limit 10000 for update skip locked))`;
    await session.run([{ name: 'forget', text, values: range.map(asBuffer) }]);
  }
}
