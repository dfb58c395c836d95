import { readWhole } from '../../base/bytes/read_whole.ts';
import { given } from '../../base/given.ts';
import { activeSpans, joinSpans, withSpans, type Spans } from '../../base/tracing.ts';
import { TransportError } from '../../transport/errors.ts';
import { bodyOf } from '../../transport/bodies.ts';
import type { Peer } from '../../transport/transport.ts';
import { decodePage } from '../wire/binary_page.ts';
import { CallBatcher } from './call_batcher.ts';
import {
  decodePageAnswer,
  decodeReplies,
  encodeBatches,
  encodeGets,
  encodeScan,
  encodeTimeQuestion,
  inlineBytes,
  laneMethods,
  maxBatches,
  methodOfCluster,
} from '../wire/lane_codec.ts';
import {
  NotSentError,
  type Answer,
  type DatabaseCall,
  type ReplicaLink,
  type Reply,
} from '../wire/replica_link.ts';

type Gets = Extract<DatabaseCall, { kind: 'gets' }>;
type Batch = Extract<DatabaseCall, { kind: 'batch' }>;

/** Maximum number of waiting calls. More would not be answered in time anyway. */
const maxWaiting = 16_384;
const maxBatchesInFlight = 4;
/** How much longer the client waits than the replica, so that it receives the replica's answer instead of a timeout. */
const marginMs = 50;
const answerLimit = {
  bytes: 64 * 1024 * 1024,
  error: () => new TransportError('protocol', 'the answer is too large'),
};
const itemBytes = 96;

/** A call that has not been answered yet. */
interface Waiting<Call> {
  readonly call: Call;
  readonly timeoutMs: number;
  readonly spans: Spans;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
  settled: boolean;
  sent: boolean;
}

/**
 * Connection to a replica over the transport. Batches made at the same time are sent as one request and answered
 * together.
 */
export class LaneLink implements ReplicaLink {
  readonly name: string;
  readonly takesManyRows = true;
  readonly #peer: Peer;
  readonly #clusterId: string | undefined;
  readonly #batches: CallBatcher<Waiting<Batch>>;

  /**
   * @param name `host:port` of the replica's REST listener
   * @param peer connection to the replica; closed with the link
   * @param clusterId if given, calls fail unless the replica's cluster is this one, or was recovered from it
   */
  constructor(name: string, peer: Peer, clusterId?: string) {
    this.#clusterId = clusterId;
    this.name = name;
    this.#peer = peer;
    this.#batches = new CallBatcher({
      maxInFlight: maxBatchesInFlight,
      maxItems: maxBatches,
      maxBytes: inlineBytes,
      sizeOf: ({ call }) => call.body.length + itemBytes,
      isWanted: ({ settled }) => !settled,
      send: async (items) =>
        this.#exchange(laneMethods.batches, items, (timeoutMs) =>
          encodeBatches(
            items.map(({ call }) => call),
            timeoutMs,
          ),
        ),
    });
  }

  async send(
    call: DatabaseCall,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer> {
    // Fail at once instead of waiting for a connection, because the caller can ask another replica.
    if (this.#peer.state === 'down') throw new NotSentError(`${this.name}: not connected`);
    switch (call.kind) {
      case 'get':
        return this.#gets({ kind: 'gets', rows: [call], stale: call.stale }, options);
      case 'gets':
        return this.#gets(call, options);
      case 'batch':
        return this.#add(this.#batches, call, options);
      case 'scan':
        return this.#scan(call, options);
      case 'time':
        return this.#time(options);
    }
  }

  async close(): Promise<void> {
    for (const item of this.#batches.clear()) item.reject(new NotSentError('the link is closed'));
    await this.#peer.close();
  }

  async #gets(
    { rows, stale }: Gets,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer> {
    const request = encodeGets(rows, { stale, timeoutMs: options.timeoutMs });
    try {
      const { leader, replies } = decodeReplies(
        await this.#call(laneMethods.gets, request, options),
        rows.length,
      );
      const values: (Uint8Array | undefined)[] = [];
      for (const reply of replies) {
        if (reply.kind !== 'value') return answerOf(leader, reply);
        values.push(reply.value);
      }
      return answerOf(leader, { kind: 'values', values });
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  #add<Call>(
    bundler: CallBatcher<Waiting<Call>>,
    call: Call,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer> {
    if (bundler.waiting >= maxWaiting) {
      return Promise.reject(new NotSentError(`${this.name}: ${maxWaiting} calls wait already`));
    }
    const { signal, timeoutMs } = options;
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        if (item.settled) return;
        item.settled = true;
        const text = `${this.name}: given up`;
        reject(item.sent ? new Error(text, { cause: signal.reason }) : new NotSentError(text));
      };
      const item: Waiting<Call> = {
        call,
        timeoutMs,
        spans: activeSpans(),
        settled: false,
        sent: false,
        resolve: (answer) => {
          if (item.settled) return;
          item.settled = true;
          signal.removeEventListener('abort', onAbort);
          resolve(answer);
        },
        reject: (error) => {
          if (item.settled) return;
          item.settled = true;
          signal.removeEventListener('abort', onAbort);
          reject(error);
        },
      };
      signal.addEventListener('abort', onAbort);
      bundler.add(item);
    });
  }

  async #exchange<Call>(
    method: string,
    items: readonly Waiting<Call>[],
    encode: (timeoutMs: number) => Uint8Array,
  ): Promise<void> {
    try {
      let timeoutMs = 1;
      let spans: Spans;
      for (const item of items) {
        item.sent = true;
        timeoutMs = Math.max(timeoutMs, item.timeoutMs);
        spans = joinSpans(spans, item.spans);
      }
      const bytes = await withSpans(spans, () => this.#call(method, encode(timeoutMs), { timeoutMs }));
      const { leader, replies } = decodeReplies(bytes, items.length);
      for (const [i, item] of items.entries()) {
        const reply = replies[i];
        if (reply !== undefined) item.resolve(answerOf(leader, reply));
      }
    } catch (error) {
      const failure = this.#failureOf(error);
      for (const item of items) item.reject(failure);
    }
  }

  async #scan(
    call: Extract<DatabaseCall, { kind: 'scan' }>,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer> {
    const { timeoutMs } = options;
    const request = encodeScan(call.request, { stale: call.stale, timeoutMs });
    try {
      const { leader, answer } = decodePageAnswer(await this.#call(laneMethods.scan, request, options));
      if ('reply' in answer) return answerOf(leader, answer.reply);
      return { reply: { kind: 'page', page: decodePage(answer.page) }, leader };
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  async #time(options: { readonly timeoutMs: number; readonly signal: AbortSignal }): Promise<Answer> {
    try {
      const bytes = await this.#call(laneMethods.time, encodeTimeQuestion(options.timeoutMs), options);
      const { leader, replies } = decodeReplies(bytes, 1);
      const [reply] = replies;
      if (reply === undefined) throw new Error('an answer without a reply');
      return answerOf(leader, reply);
    } catch (error) {
      // Answer of a replica whose version does not support this call.
      if (error instanceof TransportError && error.code === 'protocol' && this.#clusterId === undefined) {
        return { reply: { kind: 'time', timeMs: undefined }, leader: undefined };
      }
      throw this.#failureOf(error);
    }
  }

  async #call(
    method: string,
    request: Uint8Array,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<Uint8Array> {
    const { timeoutMs, signal } = options;
    const response = await this.#peer.call(
      this.#clusterId === undefined ? method : methodOfCluster(method, this.#clusterId),
      request.length <= inlineBytes ? { header: request } : { body: bodyOf(request) },
      { deadlineMs: timeoutMs + marginMs, ...given({ signal }) },
    );
    return response.header.length > 0 ? response.header : readWhole(response.body, answerLimit);
  }

  #failureOf(error: unknown): Error {
    if (!(error instanceof Error)) return new Error(String(error));
    // This is the only error code which guarantees that the handler did not run.
    if (error instanceof TransportError && error.code === 'overloaded') {
      return new NotSentError(`${this.name}: ${error.message}`, { cause: error });
    }
    return error;
  }
}

function answerOf(leader: string, reply: Reply): Answer {
  return { reply, leader: leader === '' ? undefined : leader };
}
