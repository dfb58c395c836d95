import { readWhole } from '../base/bytes/read_whole.ts';
import { given } from '../base/given.ts';
import type {
  BackgroundStorage,
  ByteRange,
  DeleteOptions,
  LineageMark,
  LogPage,
  LogScan,
  MarkChange,
  NewShard,
  PutOptions,
  RecentScan,
  RecentShards,
  ShardKey,
  ShardStat,
  ShardStorage,
  StorageUsage,
  WantedShard,
  WholeShard,
} from './shard_storage.ts';
import { joinPieces, splitBody } from './batch_bodies.ts';
import { bySingleCalls } from './single_calls.ts';
import { joinChunks } from '../transport/bodies.ts';
import { TransportError } from '../transport/errors.ts';
import { initialWindowBytes, overdraftBytes } from '../transport/limits.ts';
import { fromRemote } from './remote_errors.ts';
import {
  decodeFound,
  decodeFoundStat,
  decodeLogPage,
  decodeMark,
  decodeNext,
  decodeStat,
  decodeStats,
  decodeUsage,
  encodeDelete,
  encodeGet,
  encodeKey,
  encodeLogScan,
  encodeMarkChange,
  encodePut,
  encodeRecentScan,
  encodeScan,
  encodeUsageRequest,
  foundEpochList,
  foundStatList,
  keyList,
  maxScanLimit,
  shardMethods,
  statBytes,
  statList,
  wantedList,
} from './shard_protocol.ts';
import type { CallRequest, CallResponse, Peer, PeerState } from '../transport/transport.ts';

// Exported again, so that users of the client can import everything from here.
export type { LineageMark, MarkChange };

interface ShardClientOptions {
  /** Time limit for each answer. Its body may take longer, see `CallOptions.deadlineMs`. Default 10 s. */
  readonly deadlineMs?: number;
  /** Connection to the same node for the shards of `background`. Default: the one for all other calls. */
  readonly backgroundPeer?: Pick<Peer, 'call'> | undefined;
}

const backgroundTransfers: ReadonlySet<string> = new Set([
  shardMethods.backgroundGet,
  shardMethods.backgroundPut,
  shardMethods.getMany,
  shardMethods.putMany,
]);

/** Maximum size of bodies that are sent on the lane for small requests. Larger ones use the lane `bulk`. */
const smallBodyBytes = 64 * 1024;
/** Maximum size of a body that needs no credit, if its end is known when it is sent. */
const oneMessageBytes = initialWindowBytes + overdraftBytes;

/**
 * Client for another node's shard store. Errors of the store and its log arrive with their class and code; errors of
 * the connection are TransportErrors.
 */
export class ShardClient implements ShardStorage {
  readonly background: BackgroundStorage = {
    put: async (shard, options, body, signal) => {
      const method = (await this.#isOlder()) ? shardMethods.put : shardMethods.backgroundPut;
      return this.#put(method, { shard, options, body, signal });
    },
    get: (shard, range) =>
      orOlder(this.#get(shardMethods.backgroundGet, { shard, range }), () => this.get(shard, range)),
    statMany: (shards) => orOlder(this.#statMany(shards), () => this.#older.statMany(shards)),
    getMany: (shards, signal) =>
      orOlder(this.#getMany(shards, signal), () => this.#older.getMany(shards, signal)),
    putMany: async (shards, signal) =>
      (await this.#isOlder()) ? this.#older.putMany(shards, signal) : this.#putMany(shards, signal),
    scanLog: (scan) => orOlder(this.#scanLog(scan), () => this.#older.scanLog(scan)),
  };
  readonly #older = bySingleCalls(this);
  readonly #peer: Peer;
  readonly #backgroundPeer: Pick<Peer, 'call'>;
  readonly #deadlineMs: number;

  constructor(peer: Peer, options: ShardClientOptions = {}) {
    this.#peer = peer;
    this.#backgroundPeer = options.backgroundPeer ?? peer;
    this.#deadlineMs = options.deadlineMs ?? 10_000;
  }

  get peer(): Peer {
    return this.#peer;
  }

  get state(): PeerState {
    return this.#peer.state;
  }

  /** Stores a shard. Chunks of the body must not be modified after they were yielded. */
  put(
    shard: ShardKey,
    options: PutOptions,
    body: AsyncIterable<Uint8Array>,
    signal?: AbortSignal,
  ): Promise<ShardStat> {
    return this.#put(shardMethods.put, { shard, options, body, signal });
  }

  async #put(
    method: string,
    put: {
      readonly shard: ShardKey;
      readonly options: PutOptions;
      readonly body: AsyncIterable<Uint8Array>;
      readonly signal: AbortSignal | undefined;
    },
  ): Promise<ShardStat> {
    const { shard, options, body, signal } = put;
    const header = encodePut(shard, options);
    const source = new PutSource(body);
    const small = (await source.readAhead(oneMessageBytes)) <= smallBodyBytes;
    try {
      const response = await this.#call(
        method,
        { header, body: source },
        { shard, lane: small ? 'small' : 'bulk', ...given({ signal }) },
      );
      return decodeStat(response.header);
    } catch (error) {
      source.abandon();
      // An error thrown by the caller's body is passed on unchanged.
      if (source.failure !== undefined) throw source.failure.cause;
      throw error;
    }
  }

  get(shard: ShardKey, range?: ByteRange): ReturnType<ShardStorage['get']> {
    return this.#get(shardMethods.get, { shard, range });
  }

  async #get(
    method: string,
    { shard, range }: { readonly shard: ShardKey; readonly range: ByteRange | undefined },
  ): ReturnType<ShardStorage['get']> {
    const response = await this.#call(
      method,
      { header: encodeGet(shard, range) },
      { shard, lane: range !== undefined && range.lengthBytes <= smallBodyBytes ? 'small' : 'bulk' },
    );
    return { stat: decodeStat(response.header), body: new TypedBody(response.body, shard) };
  }

  async stat(shard: ShardKey): Promise<ShardStat | undefined> {
    return decodeFoundStat(
      (await this.#call(shardMethods.stat, { header: encodeKey(shard) }, { shard })).header,
    );
  }

  async delete(shard: ShardKey, options: DeleteOptions = {}): Promise<boolean> {
    const header = encodeDelete(shard, options);
    return decodeFound((await this.#call(shardMethods.delete, { header }, { shard })).header);
  }

  /** Lists shards, at most 10,000 per call. */
  async scan(options: {
    readonly startAfter?: ShardKey;
    readonly limit: number;
  }): Promise<readonly ShardStat[]> {
    const limit = Math.min(options.limit, maxScanLimit);
    const response = await this.#call(shardMethods.scan, { header: encodeScan({ ...options, limit }) });
    return decodeStats(await readWhole(response.body, scanAnswerLimit(limit)));
  }

  async scanRecent({ since, startAfter }: RecentScan): Promise<RecentShards> {
    try {
      const header = encodeRecentScan({ since, ...given({ startAfter }) });
      const response = await this.#call(shardMethods.recent, { header });
      const shards = decodeStats(await readWhole(response.body, scanAnswerLimit(maxScanLimit)));
      return { shards, next: decodeNext(response.header) };
    } catch (error) {
      if (!(error instanceof TransportError) || error.code !== 'protocol') throw error;
      // An older node lists all shards.
      const all = await this.scan({ limit: maxScanLimit, ...given({ startAfter }) });
      const shards = all.filter(({ epoch }) => epoch >= since);
      return { shards, next: all.length < maxScanLimit ? undefined : all.at(-1) };
    }
  }

  async usage(): Promise<StorageUsage> {
    return decodeUsage((await this.#call(shardMethods.usage, { header: encodeUsageRequest() })).header);
  }

  /**
   * Reads or changes the lineage mark.
   * @throws TransportError with code `protocol` if the node's version is too old for lineage marks.
   */
  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    return decodeMark((await this.#call(shardMethods.mark, { header: encodeMarkChange(change) })).header);
  }

  /** Measures one round trip, in milliseconds. */
  async ping(): Promise<number> {
    const start = performance.now();
    await this.#call(shardMethods.ping, {});
    return performance.now() - start;
  }

  /** Asks whether the node lacks the methods of `background`. Writes can't just try, because sending uses their bytes up. */
  #isOlder(): Promise<boolean> {
    return orOlder(
      this.#statMany([]).then(() => false),
      () => Promise.resolve(true),
    );
  }

  async #statMany(shards: readonly ShardKey[]): Promise<readonly (ShardStat | undefined)[]> {
    const response = await this.#call(shardMethods.statMany, { header: keyList.encode(shards) });
    return foundStatList.decode(response.header, shards.length);
  }

  async #getMany(
    shards: readonly WantedShard[],
    signal: AbortSignal | undefined,
  ): Promise<readonly (WholeShard | undefined)[]> {
    const request = { header: wantedList.encode(shards) };
    const response = await this.#call(shardMethods.getMany, request, { lane: 'bulk', ...given({ signal }) });
    const epochs = foundEpochList.decode(response.header, shards.length);
    const sizes = shards.map(({ sizeBytes }, at) => (epochs[at] === undefined ? 0 : sizeBytes));
    const bodies = await splitBody(response.body, sizes);
    return epochs.map((epoch, at) => (epoch === undefined ? undefined : { epoch, pieces: bodies[at] ?? [] }));
  }

  async #putMany(shards: readonly NewShard[], signal: AbortSignal | undefined): Promise<void> {
    const body = joinPieces(shards.flatMap(({ pieces }) => pieces));
    const request = { header: statList.encode(shards), body };
    await this.#call(shardMethods.putMany, request, { lane: 'bulk', ...given({ signal }) });
  }

  async #scanLog(scan: LogScan): Promise<LogPage | undefined> {
    return decodeLogPage((await this.#call(shardMethods.scanLog, { header: encodeLogScan(scan) })).header);
  }

  async #call(
    method: string,
    request: CallRequest,
    options: {
      readonly shard?: ShardKey;
      readonly lane?: 'small' | 'bulk';
      readonly signal?: AbortSignal;
    } = {},
  ): Promise<CallResponse> {
    try {
      const peer = backgroundTransfers.has(method) ? this.#backgroundPeer : this.#peer;
      return await peer.call(method, request, {
        deadlineMs: this.#deadlineMs,
        lane: options.lane ?? 'small',
        ...given({ signal: options.signal }),
      });
    } catch (error) {
      throw fromRemote(error, options.shard);
    }
  }
}

/** Returns the outcome of `call`, or that of `older` if the node doesn't know the method. */
async function orOlder<T>(call: Promise<T>, older: () => Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof TransportError) || error.code !== 'protocol') throw error;
    return older();
  }
}

function scanAnswerLimit(shards: number): Parameters<typeof readWhole>[1] {
  return {
    bytes: shards * statBytes,
    error: () => new TransportError('protocol', 'a scan gave more than was asked for'),
  };
}

/** The body of a put. Its beginning may have been read ahead to find out whether the whole body is small. */
class PutSource implements AsyncIterable<Uint8Array>, AsyncIterator<Uint8Array, undefined> {
  readonly #iterator: AsyncIterator<Uint8Array>;
  #ahead: Uint8Array[] = [];
  #ended = false;
  #failure: { readonly cause: unknown } | undefined;

  constructor(body: AsyncIterable<Uint8Array>) {
    this.#iterator = body[Symbol.asyncIterator]();
  }

  get failure(): { readonly cause: unknown } | undefined {
    return this.#failure;
  }

  /** Reads ahead until the body ends or exceeds `limitBytes`. Returns the number of bytes read. */
  async readAhead(limitBytes: number): Promise<number> {
    let bytes = 0;
    while (bytes <= limitBytes) {
      const step = await this.#iterator.next();
      if (step.done === true) {
        this.#ended = true;
        // Only a single frame may exceed the credit, and a shard's padding is a chunk of its own.
        if (bytes > initialWindowBytes && this.#ahead.length > 1)
          this.#ahead = [joinChunks(this.#ahead, bytes)];
        break;
      }
      bytes += step.value.length;
      this.#ahead.push(step.value);
    }
    return bytes;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array, undefined>> {
    const first = this.#ahead.shift();
    if (first !== undefined) return { done: false, value: first };
    if (this.#ended) return { done: true, value: undefined };
    try {
      const step = await this.#iterator.next();
      if (step.done !== true) return { done: false, value: step.value };
      this.#ended = true;
      return { done: true, value: undefined };
    } catch (cause) {
      this.#failure = { cause };
      throw cause;
    }
  }

  /**
   * Tells the caller's body that nobody will read the rest. Needed after a failed call, which may not have read
   * anything.
   */
  abandon(): void {
    // Do not wait for it, and ignore its errors, which would hide the error of the call.
    this.return().catch(() => undefined);
  }

  async return(): Promise<IteratorResult<Uint8Array, undefined>> {
    this.#ahead = [];
    if (!this.#ended) {
      this.#ended = true;
      await this.#iterator.return?.();
    }
    return { done: true, value: undefined };
  }
}

/** A body whose errors are converted back into those of the store. */
class TypedBody implements AsyncIterable<Uint8Array>, AsyncIterator<Uint8Array, unknown> {
  readonly #iterator: AsyncIterator<Uint8Array>;
  readonly #shard: ShardKey;

  constructor(body: AsyncIterable<Uint8Array>, shard: ShardKey) {
    this.#iterator = body[Symbol.asyncIterator]();
    this.#shard = shard;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Uint8Array, unknown>> {
    return this.#iterator.next().catch((error: unknown) => {
      throw fromRemote(error, this.#shard);
    });
  }

  async return(): Promise<IteratorResult<Uint8Array, unknown>> {
    await this.#iterator.return?.();
    return { done: true, value: undefined };
  }
}
