import { abortable } from '../../base/async/waiting.ts';
import type { NearReplica } from '../client/near_database.ts';
import type { Batch, ReadOptions, ScanPage, ScanRequest, WriteOptions } from '../database.ts';
import { ConditionFailedError, InvalidRequestError, UnknownOutcomeError } from '../errors.ts';
import { GatheredReads } from '../gathered_reads.ts';
import { checkKey, checkTableName } from '../tables/level_tables.ts';
import { LearnedTime } from '../time/learned_time.ts';
import { formatRequestId, mintRequestId, parseRequestId } from '../request_id.ts';
import type { DatabaseService } from './database_service.ts';
import type { LaneService } from './lane_handlers.ts';

type LocalService = DatabaseService & Pick<LaneService, 'getMany'>;

const defaultDeadlineMs = 5000;

/** `Database` that uses a replica in the same process. */
export class LocalDatabase implements NearReplica {
  readonly #service: LocalService;
  readonly #time: LearnedTime;
  readonly #gets = new GatheredReads((rows, options) =>
    this.#read(options, () => this.#service.getMany(rows, readRequest(options))),
  );

  constructor(service: LocalService) {
    this.#service = service;
    this.#time = new LearnedTime({ ask: (timeoutMs) => service.time(timeoutMs) });
  }

  async get(table: string, key: Uint8Array, options: ReadOptions = {}): Promise<Uint8Array | undefined> {
    checkTableName(table);
    checkKey(key);
    return this.#gets.get({ table, key }, options);
  }

  async scan(request: ScanRequest, options: ReadOptions = {}): Promise<ScanPage> {
    return this.#read(options, () => this.#service.scan(request, readRequest(options)));
  }

  async batch(batch: Batch, options: WriteOptions = {}): Promise<{ readonly index: number }> {
    options.signal?.throwIfAborted();
    const timeoutMs = options.deadlineMs ?? defaultDeadlineMs;
    const requestId =
      options.requestId === undefined
        ? mintRequestId(await this.#time.forRequestId(timeoutMs))
        : parseRequestId(options.requestId);
    if (requestId === undefined) throw new InvalidRequestError('requestId must be a UUIDv7');
    // A write that has started is always awaited: only its outcome shows whether it was applied.
    const outcome = await this.#service.write(batch, { requestId, timeoutMs });
    switch (outcome.kind) {
      case 'applied':
        return { index: outcome.index };
      case 'conditionFailed':
        throw new ConditionFailedError(outcome.condition);
      case 'expired':
        this.#time.doubt();
        throw new UnknownOutcomeError('the request id is too old: its outcome is no longer known');
      case 'fromTheFuture':
        throw new InvalidRequestError('the request id was minted by a clock more than an hour ahead');
      case 'idReused':
        throw new InvalidRequestError('the request id belongs to another batch');
    }
  }

  async newRequestId(timeoutMs = defaultDeadlineMs): Promise<string> {
    return formatRequestId(mintRequestId(await this.#time.forRequestId(timeoutMs)));
  }

  timeMs(): number | undefined {
    return this.#time.nowMs();
  }

  /** Runs a read. A linearizable one also keeps the database's time recent, which `timeMs` needs. */
  async #read<T>(options: ReadOptions, run: () => Promise<T>): Promise<T> {
    return abortable(options.signal, async () => {
      if (options.consistency === 'stale' || this.#time.keepRecent()) return run();
      // Ignore errors: the read itself reports the reason, or the next read asks again.
      const asking = this.#time.ask(options.deadlineMs ?? defaultDeadlineMs).catch(() => undefined);
      const [answer] = await Promise.all([run(), asking]);
      return answer;
    });
  }

  async close(): Promise<void> {
    // Nothing to do: whoever created the replica closes it.
  }
}

function readRequest(options: ReadOptions): { readonly stale: boolean; readonly timeoutMs: number } {
  return { stale: options.consistency === 'stale', timeoutMs: options.deadlineMs ?? defaultDeadlineMs };
}
