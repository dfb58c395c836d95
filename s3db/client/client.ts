import { messageOf } from '../../base/text/error_causes.ts';
import { backoffMs } from '../../base/async/backoff.ts';
import { given } from '../../base/given.ts';
import { HedgeBudget } from '../../base/async/hedge_budget.ts';
import { CallDeadline } from './call_deadline.ts';
import { ClientEndpoint, type Endpoint } from './client_endpoint.ts';
import { encodeBatch } from '../wire/command.ts';
import type { Batch, Database, ReadOptions, ScanPage, ScanRequest, WriteOptions } from '../database.ts';
import {
  ConditionFailedError,
  InvalidRequestError,
  UnavailableError,
  UnknownOutcomeError,
} from '../errors.ts';
import { GatheredReads, type RowName } from '../gathered_reads.ts';
import { LearnedTime } from '../time/learned_time.ts';
import { checkKey, checkTableName, validateBatch } from '../tables/level_tables.ts';
import {
  NotSentError,
  type Answer,
  type DatabaseCall,
  type ReplicaLink,
  type Reply,
} from '../wire/replica_link.ts';
import { RestLink } from './rest_link.ts';
import { mintRequestId, parseRequestId } from '../request_id.ts';

/** Settings for the calls of a client. */
export interface CallPolicy {
  /** Timeout of calls that do not set one. Default 5 s. */
  readonly defaultDeadlineMs?: number;
  /**
   * Time without an answer after which the same request is also sent to another replica (hedged request). Default 400
   * ms.
   */
  readonly hedgeAfterMs?: number;
  /** Returns a number from 0 to 1, for jitter. */
  readonly random?: () => number;
}

export interface DatabaseClientOptions extends CallPolicy {
  /** Addresses of the replicas. List all of them, so that any of them may fail. */
  readonly endpoints: readonly Endpoint[];
  /** CA certificate of the cluster, in PEM format. */
  readonly ca: string | Buffer;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Maximum number of connections to each replica. Default 64. */
  readonly connections?: number;
}

/**
 * Calls for which a link is used. `reads`: it is asked first for reads, and last for writes. `fallback`: it is asked
 * last for everything.
 */
export type LinkUse = 'all' | 'reads' | 'fallback';

const defaultDeadlineMs = 5000;
const defaultConnections = 64;
const defaultHedgeMs = 400;
const suspectMs = 1000;
/** A read replica is avoided for longer, because all reads return to it afterwards, and wait if it still lags. */
const readReplicaSuspectMs = 5000;
const backoff = { firstMs: 10, maxMs: 250 };
/**
 * How much earlier the replica's deadline is than the client's, so that the replica's answer arrives in time: a tenth
 * of the remaining time, but at least `marginMs` and at most `maxMarginMs`.
 */
const marginMs = 50;
const maxMarginMs = 400;
/**
 * Minimum remaining time for another attempt. A shorter attempt would probably get no answer, and only make it less
 * certain whether a write was applied.
 */
const minAttemptMs = 2 * marginMs;

const attemptOver = new Error('another replica answered first');

/** A reply after which the call is not repeated. */
type Settled = Exclude<Reply, { kind: 'retry' }>;

/**
 * Result of an attempt: an answer that settles the request, or a failure that allows another attempt. `mayBeApplied`:
 * whether a write may have been applied by an attempt without an answer.
 */
type Attempt =
  | { readonly kind: 'answer'; readonly reply: Settled; readonly mayBeApplied: boolean }
  | { readonly kind: 'retry'; readonly mayBeApplied: boolean; readonly reason: string };

/**
 * `Database` that runs in another process. Sends requests to the known leader, or to another replica if one does not
 * answer or refuses. Repeats them with the same request ID until the deadline, so that a batch is applied only once,
 * whatever fails.
 */
export class DatabaseClient implements Database {
  readonly #policy: CallPolicy;
  #replicas: readonly KnownReplica[];
  readonly #random: () => number;
  readonly #closer = new AbortController();
  readonly #closing = this.#closer.signal;
  readonly #time = new LearnedTime({
    ask: async (timeoutMs, signal) => {
      const reply = await this.#request({ kind: 'time' }, { deadlineMs: timeoutMs, ...given({ signal }) });
      if (reply.kind === 'time') return reply.timeMs;
      throw refusal(reply);
    },
  });
  readonly #hedgeBudget = new HedgeBudget();
  readonly #gets: GatheredReads | undefined;
  #preferred: KnownReplica | undefined;

  private constructor(links: readonly ReplicaLink[], policy: CallPolicy) {
    this.#policy = policy;
    this.#random = policy.random ?? Math.random;
    this.#replicas = links.map((link) => ({ link, use: 'all', suspectUntilMs: 0 }));
    this.#preferred = this.#replicas[Math.floor(this.#random() * this.#replicas.length)];
    if (links.every((link) => link.takesManyRows === true)) {
      this.#gets = new GatheredReads((rows, options) => this.#getMany(rows, options));
    }
  }

  /**
   * Creates a client that uses REST. It connects on the first request.
   * @throws InvalidRequestError if there are no endpoints
   */
  static async open(options: DatabaseClientOptions): Promise<DatabaseClient> {
    const { ca, region, accessKeyId, secretAccessKey } = options;
    const connections = options.connections ?? defaultConnections;
    const links = options.endpoints.map(
      (endpoint) =>
        new RestLink(new ClientEndpoint({ endpoint, ca, region, accessKeyId, secretAccessKey, connections })),
    );
    return DatabaseClient.over(links, options);
  }

  /**
   * Creates a client that uses the given links, one per replica. The client closes them.
   * @throws InvalidRequestError if there are no links
   */
  static over(links: readonly ReplicaLink[], policy: CallPolicy = {}): DatabaseClient {
    if (links.length === 0) throw new InvalidRequestError('endpoints: at least one is needed');
    return new DatabaseClient(links, policy);
  }

  /** Creates a client that gets its links from `setLinks`. They must support reads of many rows. */
  static unconnected(): DatabaseClient {
    return new DatabaseClient([], {});
  }

  /** Replaces the links, also for the next attempts of running calls. The caller closes those that it leaves out. */
  setLinks(links: ReadonlyMap<ReplicaLink, LinkUse>): void {
    const known = new Map(this.#replicas.map((replica) => [replica.link, replica]));
    this.#replicas = [...links].map(([link, use]) =>
      Object.assign(known.get(link) ?? { link, suspectUntilMs: 0 }, { use }),
    );
  }

  async get(table: string, key: Uint8Array, options: ReadOptions = {}): Promise<Uint8Array | undefined> {
    checkTableName(table);
    checkKey(key);
    if (this.#gets !== undefined) return this.#gets.get({ table, key }, options);
    const stale = options.consistency === 'stale';
    const reply = await this.#read({ kind: 'get', table, key, stale }, options);
    if (reply.kind === 'value') return reply.value;
    if (reply.kind === 'values') return reply.values[0];
    throw refusal(reply);
  }

  async #getMany(
    rows: readonly RowName[],
    options: ReadOptions,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const reply = await this.#read({ kind: 'gets', rows, stale: options.consistency === 'stale' }, options);
    if (reply.kind === 'values') return reply.values;
    throw refusal(reply);
  }

  async scan(request: ScanRequest, options: ReadOptions = {}): Promise<ScanPage> {
    checkTableName(request.table);
    const reply = await this.#read(
      { kind: 'scan', request, stale: options.consistency === 'stale' },
      options,
    );
    if (reply.kind === 'page') return reply.page;
    throw refusal(reply);
  }

  async batch(batch: Batch, options: WriteOptions = {}): Promise<{ readonly index: number }> {
    validateBatch(batch);
    const beganMs = performance.now();
    const timeoutMs = this.#timeoutOf(options);
    const requestId =
      options.requestId === undefined
        ? mintRequestId(await this.#time.forRequestId(timeoutMs, options.signal))
        : parseRequestId(options.requestId);
    if (requestId === undefined) throw new InvalidRequestError('requestId must be a UUIDv7');
    const deadlineMs = timeoutMs - (performance.now() - beganMs);
    const call = { kind: 'batch', body: encodeBatch(batch), requestId } as const;
    const reply = await this.#request(call, { ...options, deadlineMs });
    if (reply.kind === 'applied') return { index: reply.index };
    if (reply.kind === 'conditionFailed') throw new ConditionFailedError(reply.condition);
    const error = refusal(reply);
    if (error instanceof UnknownOutcomeError) this.#time.doubt();
    throw error;
  }

  timeMs(): number | undefined {
    return this.#time.nowMs();
  }

  async close(): Promise<void> {
    this.#closer.abort(new UnavailableError('the client is closed'));
    await Promise.all(this.#replicas.map(({ link }) => link.close()));
  }

  /** Sends a read. A linearizable one also keeps the database's time recent, which `timeMs` needs. */
  async #read(call: Extract<DatabaseCall, { stale: boolean }>, options: ReadOptions): Promise<Settled> {
    const reading = this.#request(call, options);
    if (call.stale || this.#time.keepRecent()) return reading;
    // Ignore errors: the read itself reports the reason, or the next read asks again.
    const [reply] = await Promise.all([
      reading,
      this.#time.ask(this.#timeoutOf(options), options.signal).catch(() => undefined),
    ]);
    return reply;
  }

  #timeoutOf(options: { readonly deadlineMs?: number }): number {
    return options.deadlineMs ?? this.#policy.defaultDeadlineMs ?? defaultDeadlineMs;
  }

  /**
   * Repeats a request until an answer settles it.
   * @throws UnavailableError, UnknownOutcomeError (writes only), or the reason of the signal
   */
  async #request(
    call: DatabaseCall,
    options: { readonly deadlineMs?: number; readonly signal?: AbortSignal },
  ): Promise<Settled> {
    const { signal } = options;
    signal?.throwIfAborted();
    this.#closing.throwIfAborted();
    const timeoutMs = this.#timeoutOf(options);
    const over = new CallDeadline(
      timeoutMs,
      signal === undefined ? [this.#closing] : [this.#closing, signal],
    );
    try {
      return await this.#repeat(call, over);
    } finally {
      over.release();
    }
  }

  async #repeat(call: DatabaseCall, over: CallDeadline): Promise<Settled> {
    let mayBeApplied = false;
    let reason = 'no replica was asked';
    let pauses = 0;
    for (let first = true; !over.cancelled; first = false) {
      if (!first && over.leftMs() < minAttemptMs) break;
      const attempt = await this.#hedged(call, over);
      mayBeApplied ||= attempt.mayBeApplied;
      if (attempt.kind === 'answer') {
        const { reply } = attempt;
        if (!isRefusedWrite(call, reply) || !mayBeApplied) return reply;
        throw new UnknownOutcomeError(`an earlier attempt may be applied; then: ${reply.error.message}`);
      }
      ({ reason } = attempt);
      await over.pause(Math.min(backoffMs(pauses++, backoff) * (0.5 + this.#random()), over.leftMs()));
    }
    const why = over.cancelled ? 'the call was cancelled' : 'the deadline passed';
    if (call.kind === 'batch' && mayBeApplied) {
      throw new UnknownOutcomeError(`${why} after the write was sent: ${reason}`);
    }
    over.throwIfCancelled();
    throw new UnavailableError(`${why}: ${reason}`);
  }

  /**
   * Sends the request to one replica, and then to the others in turn as long as no answer comes. Returns the first
   * answer that settles the request. If a write is refused, first waits for the other attempts, because one of them may
   * have been applied.
   */
  async #hedged(call: DatabaseCall, over: CallDeadline): Promise<Attempt> {
    const order = this.#order(call);
    const running = new Map<KnownReplica, Promise<[KnownReplica, Attempt]>>();
    let ended: AbortController | undefined;
    let mayBeApplied = false;
    let refused: Settled | undefined;
    let reason = 'no replica is known';
    this.#hedgeBudget.earn();
    try {
      ended = over.branch();
      while (order.length > 0 || running.size > 0) {
        const next = order.shift();
        if (next !== undefined) running.set(next, this.#attempt(next, call, { over, signal: ended.signal }));
        const first = await this.#firstOf([...running.values()], order.length > 0);
        if (first === undefined) {
          // No answer yet: keep waiting, but also ask the next replica.
          if (next !== undefined) this.#suspect(next);
          continue;
        }
        const [replica, attempt] = first;
        running.delete(replica);
        if (attempt.kind === 'retry') {
          mayBeApplied ||= attempt.mayBeApplied;
          ({ reason } = attempt);
        } else if (isRefusedWrite(call, attempt.reply)) {
          refused = attempt.reply;
          order.length = 0;
        } else return attempt;
      }
      if (refused !== undefined) return { kind: 'answer', reply: refused, mayBeApplied };
      return { kind: 'retry', mayBeApplied, reason };
    } finally {
      if (running.size > 0) ended?.abort(attemptOver);
    }
  }

  /**
   * Returns the first attempt that ends, or undefined if none ends before it is time to ask another replica too. Waits
   * longer if the budget for hedged requests is used up.
   */
  async #firstOf<T>(running: readonly Promise<T>[], othersLeft: boolean): Promise<T | undefined> {
    if (!othersLeft) return Promise.race(running);
    const hedgeAfterMs = this.#policy.hedgeAfterMs ?? defaultHedgeMs;
    let timer: NodeJS.Timeout | undefined;
    const silence = new Promise<undefined>((resolve) => {
      timer = setTimeout(() => {
        if (this.#hedgeBudget.spend()) resolve(undefined);
        else timer = setTimeout(() => resolve(undefined), 3 * hedgeAfterMs);
      }, hedgeAfterMs);
    });
    try {
      return await Promise.race([...running, silence]);
    } finally {
      clearTimeout(timer);
    }
  }

  async #attempt(
    replica: KnownReplica,
    call: DatabaseCall,
    options: { readonly over: CallDeadline; readonly signal: AbortSignal },
  ): Promise<[KnownReplica, Attempt]> {
    const leftMs = options.over.leftMs();
    const answerMs = Math.min(Math.max(leftMs / 10, marginMs), maxMarginMs);
    const timeoutMs = Math.max(1, Math.floor(leftMs - answerMs));
    try {
      const answer = await replica.link.send(call, { timeoutMs, signal: options.signal });
      return [replica, this.#judge(replica, answer)];
    } catch (error) {
      this.#suspect(replica);
      const mayBeApplied = !(error instanceof NotSentError);
      return [replica, { kind: 'retry', mayBeApplied, reason: `${replica.link.name}: ${messageOf(error)}` }];
    }
  }

  #judge(replica: KnownReplica, { reply, leader: leaderName }: Answer): Attempt {
    const leader = this.#replicas.find(({ link }) => link.name === leaderName);
    if (leader !== undefined && !isSuspect(leader, performance.now())) this.#preferred = leader;
    if (reply.kind !== 'retry') return { kind: 'answer', reply, mayBeApplied: false };
    if (replica.use === 'reads') this.#suspect(replica);
    else if (replica === this.#preferred) this.#preferNext();
    return { ...reply, reason: `${replica.link.name}: ${reply.reason}` };
  }

  /**
   * Orders the replicas: a near read replica if the call is a read, the presumed leader, the other voters, the rest.
   * Those with recent failures come last.
   */
  #order(call: DatabaseCall): KnownReplica[] {
    const nowMs = performance.now();
    const place = (replica: KnownReplica): number => {
      if (replica.use === 'all') return replica === this.#preferred ? 1 : 2;
      return replica.use === 'reads' && 'stale' in call ? 0 : 3;
    };
    const rank = (replica: KnownReplica): number => (isSuspect(replica, nowMs) ? 4 : 0) + place(replica);
    return this.#replicas.toSorted((a, b) => rank(a) - rank(b));
  }

  #suspect(replica: KnownReplica): void {
    replica.suspectUntilMs = performance.now() + (replica.use === 'reads' ? readReplicaSuspectMs : suspectMs);
    if (replica === this.#preferred) this.#preferNext();
  }

  #preferNext(): void {
    const at = this.#replicas.findIndex((replica) => replica === this.#preferred);
    this.#preferred = this.#replicas[(at + 1) % this.#replicas.length] ?? this.#preferred;
  }
}

/** A replica, and until when it is avoided after a failure. */
interface KnownReplica {
  readonly link: ReplicaLink;
  use: LinkUse;
  suspectUntilMs: number;
}

function isSuspect(replica: KnownReplica, nowMs: number): boolean {
  return nowMs < replica.suspectUntilMs;
}

function isRefusedWrite(
  call: DatabaseCall,
  reply: Settled,
): reply is Extract<Settled, { readonly kind: 'refused' }> {
  return call.kind === 'batch' && reply.kind === 'refused';
}

/** Returns the error to throw for a reply without the expected result. */
function refusal(reply: Reply): Error {
  return reply.kind === 'refused' ? reply.error : new Error(`an answer of the wrong kind: ${reply.kind}`);
}
