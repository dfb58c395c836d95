import { given } from '../../base/given.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import type { Batch, Database, ReadOptions, ScanPage, ScanRequest, WriteOptions } from '../database.ts';
import {
  ConditionFailedError,
  InvalidRequestError,
  StorageFullError,
  UnavailableError,
  UnknownOutcomeError,
} from '../errors.ts';

/** Database of a replica in this process. */
export interface NearReplica extends Database {
  /** Returns an ID for a write, made from the database's time. */
  newRequestId(timeoutMs?: number): Promise<string>;
}

interface NearDatabaseOptions {
  /** Returns a replica in this process that takes part and knows a leader; undefined if there is none at present. */
  readonly near: () => NearReplica | undefined;
  /** Client for the other replicas. */
  readonly others: Database;
  /** Whether there are such replicas at present. Default: there are. */
  readonly hasOthers?: () => boolean;
  /** Whether one of them is a voter. Default: yes. */
  readonly hasOtherVoters?: () => boolean;
}

const defaultDeadlineMs = 5000;
/** Time without an answer from the near replica after which the others are asked too. */
const hedgeMs = 400;
/** Time for which the near replica is not asked after it has failed. */
const avoidMs = 1000;
const minAttemptMs = 100;

/**
 * `Database` for a gateway with a replica in its process. It uses that replica, because a call in the process is cheaper
 * than one over the network. While the replica fails or is late, for example because its disk hangs or the network between
 * two hosts is cut, it uses the other replicas.
 */
export class NearDatabase implements Database {
  readonly #options: NearDatabaseOptions;
  #avoidUntilMs = 0;
  /** The near replica that was used last. Its time stays valid when it goes out of service. */
  #last: Database | undefined;

  constructor(options: NearDatabaseOptions) {
    this.#options = options;
  }

  get(table: string, key: Uint8Array, options: ReadOptions = {}): Promise<Uint8Array | undefined> {
    return this.#run(options, (database, left) => database.get(table, key, left));
  }

  scan(request: ScanRequest, options: ReadOptions = {}): Promise<ScanPage> {
    return this.#run(options, (database, left) => database.scan(request, left));
  }

  batch(batch: Batch, options: WriteOptions = {}): Promise<{ readonly index: number }> {
    // A write may only be sent twice under one request ID.
    let { requestId } = options;
    let isSent = false;
    let minting: Promise<string> | undefined;
    const write = async (
      database: Database | NearReplica,
      left: WriteOptions,
    ): Promise<{ readonly index: number }> => {
      if (requestId === undefined && 'newRequestId' in database && this.#options.hasOthers?.() !== false) {
        minting = database.newRequestId(left.deadlineMs);
        const minted = await minting;
        if (isSent) throw new UnavailableError('another replica was asked meanwhile');
        requestId = minted;
      } else if (minting !== undefined && this.#options.hasOtherVoters?.() === false) {
        // Without its ID, the write would never reach the only voter. If no ID comes, the near attempt has sent nothing, so
        // this one goes without it, and the caller gets its outcome.
        await minting.catch(() => undefined);
      }
      isSent = true;
      return database.batch(batch, { ...left, ...given({ requestId }) });
    };
    return this.#run(options, write, { isWrite: true });
  }

  timeMs(): number | undefined {
    return this.#last?.timeMs() ?? this.#options.others.timeMs();
  }

  async close(): Promise<void> {
    await this.#options.others.close();
  }

  async #run<Options extends { readonly deadlineMs?: number; readonly signal?: AbortSignal }, T>(
    options: Options,
    call: (database: Database, options: Options) => Promise<T>,
    { isWrite } = { isWrite: false },
  ): Promise<T> {
    const { others, hasOthers, hasOtherVoters } = this.#options;
    const near = this.#options.near();
    if (near === undefined) return call(others, options);
    if (near !== this.#last && (this.#last === undefined || near.timeMs() !== undefined)) this.#last = near;
    if (hasOthers?.() === false) return call(near, options);
    const startMs = performance.now();
    // Other replicas depend on the only voter, and one that is being filled holds each call until its deadline.
    if (startMs < this.#avoidUntilMs && hasOtherVoters?.() !== false) return call(others, options);
    const endMs = startMs + (options.deadlineMs ?? defaultDeadlineMs);
    const attempt = call(near, options);
    let mayBeApplied = isWrite;
    try {
      const answer = await withTimeout(attempt, { ms: hedgeMs, late: () => late });
      if (answer !== late) return answer as T;
      // A replica whose disk hangs would delay each call as long. So it isn't asked until it has answered this one.
      this.#avoidUntilMs = endMs + avoidMs;
    } catch (error) {
      if (isFinal(error) || options.signal?.aborted === true) throw error;
      this.#avoidUntilMs = performance.now() + avoidMs;
      mayBeApplied &&= !(error instanceof UnavailableError);
      if (endMs - performance.now() < minAttemptMs) throw error;
    }
    // Reads are gathered only if their deadlines are equal. One late call for many rows must not become one for each row,
    // because the reason may be that this process lacks CPU time.
    const deadlineMs = Math.max(Math.floor((endMs - performance.now()) / minAttemptMs), 1) * minAttemptMs;
    const ofOthers = call(others, { ...options, deadlineMs }).catch((error: unknown) => {
      if (!mayBeApplied || error instanceof ConditionFailedError) throw error;
      throw new UnknownOutcomeError(`an earlier attempt may be applied; then: ${String(error)}`);
    });
    const ofNear = attempt.then(
      (answer) => {
        this.#avoidUntilMs = 0;
        return answer;
      },
      () => ofOthers,
    );
    return Promise.race([ofNear, ofOthers]);
  }
}

const late = Symbol('late');

/** Returns whether another replica would give the same answer. Any other error may come from the near replica's disk. */
function isFinal(error: unknown): boolean {
  return [ConditionFailedError, InvalidRequestError, StorageFullError].some((kind) => error instanceof kind);
}
