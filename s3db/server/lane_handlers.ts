import { readWhole } from '../../base/bytes/read_whole.ts';
import { maxGatheredRows, type RowName } from '../gathered_reads.ts';
import { TransportError } from '../../transport/errors.ts';
import { bodyOf } from '../../transport/bodies.ts';
import type { Handler, Handlers } from '../../transport/transport.ts';
import { MalformedBytesError } from '../../base/bytes/byte_codec.ts';
import { decodeBatch, UnknownCommandError } from '../wire/command.ts';
import type { Batch } from '../database.ts';
import { ReplicaFailedError } from '../driver/driver_errors.ts';
import { InvalidRequestError, StorageFullError, UnavailableError, UnknownOutcomeError } from '../errors.ts';
import { maxEncodedBatchBytes, validateBatch, ValueDamagedError } from '../tables/level_tables.ts';
import type { Outcome } from '../tables/request_memory.ts';
import { checkWritable } from '../tables/reserved_tables.ts';
import type { ClusterIdentity } from '../replica/replica_identity.ts';
import { encodePage } from '../wire/binary_page.ts';
import type { DatabaseService, ReadRequest } from './database_service.ts';
import { clockHandler, clockMethod } from '../time/clock_call.ts';
import {
  decodeBatches,
  decodeGets,
  decodeScan,
  decodeTimeQuestion,
  encodeNoPage,
  encodePageAnswer,
  encodeReplies,
  inlineBytes,
  laneMethods,
  methodOfCluster,
  replyTo,
  type EncodedBatch,
  type LaneReply,
} from '../wire/lane_codec.ts';

const maxTimeoutMs = 30_000;
const requestLimit = {
  bytes: maxEncodedBatchBytes,
  error: () => new MalformedBytesError('the batch is too large'),
};
/** Once the values in an answer exceed this size, the client must ask for the remaining values again. */
const maxAnswerBytes = 8 * 1024 * 1024;

/** Functions that a replica offers to gateways over the transport. */
export interface LaneService extends Pick<DatabaseService, 'scan' | 'leaderAddress' | 'time'> {
  /**
   * Returns the values in the order of `gets`, all read after one request for a read index.
   * @throws the same errors as `get`
   */
  getMany(gets: readonly RowName[], read: ReadRequest): Promise<readonly (Uint8Array | undefined)[]>;
  /** Like `write`, for a batch that is already encoded: `body` is the result of `encodeBatch`. */
  writeEncoded(
    batch: Batch,
    request: { readonly body: Uint8Array; readonly requestId: Uint8Array; readonly timeoutMs: number },
  ): Promise<Outcome>;
}

/**
 * Serves the database to gateways over the transport. Clients that prove that they belong to the cluster may read and
 * write like users of the REST service's key pair. Gets that arrive together share one request for a read index;
 * batches can share one log write.
 */
export function laneHandlers(service: LaneService): Handlers {
  const leader = (): string => service.leaderAddress() ?? '';
  return {
    calls: {
      [laneMethods.gets]: answering(async (request) => {
        const { gets, stale, timeoutMs } = decodeGets(request);
        return encodeReplies(
          leader(),
          await readAll(service, { gets, stale, timeoutMs: bounded(timeoutMs) }),
        );
      }),
      [laneMethods.batches]: answering(async (request) => {
        const { batches, timeoutMs } = decodeBatches(request);
        const write = (batch: EncodedBatch): Promise<LaneReply> =>
          writeOne(service, batch, bounded(timeoutMs));
        const replies = await Promise.all(batches.map(write));
        return encodeReplies(leader(), replies);
      }),
      [clockMethod]: clockHandler(),
      [laneMethods.time]: answering(async (request) => {
        const { timeoutMs } = decodeTimeQuestion(request);
        return encodeReplies(leader(), [await tellTime(service, bounded(timeoutMs))]);
      }),
      [laneMethods.scan]: answering(async (request) => {
        const { request: scan, stale, timeoutMs } = decodeScan(request);
        try {
          const page = await service.scan(scan, { stale, timeoutMs: bounded(timeoutMs) });
          return encodePageAnswer(leader(), encodePage(page));
        } catch (error) {
          return encodeNoPage(leader(), toReply(error));
        }
      }),
    },
  };
}

/** Serves the database to gateways that name the cluster in each call. */
export function clusterLaneHandlers(service: LaneService, { id, former }: ClusterIdentity): Handlers {
  const named = Object.entries(laneHandlers(service).calls).flatMap(([method, handler]) =>
    [id, ...former].map((one) => [methodOfCluster(method, one), handler] as const),
  );
  return { calls: Object.fromEntries(named) };
}

async function tellTime(service: LaneService, timeoutMs: number): Promise<LaneReply> {
  try {
    return { kind: 'time', timeMs: await service.time(timeoutMs) };
  } catch (error) {
    return toReply(error);
  }
}

async function readAll(
  service: LaneService,
  { gets, ...read }: ReturnType<typeof decodeGets>,
): Promise<readonly LaneReply[]> {
  const replies: LaneReply[] = [];
  let bytes = 0;
  try {
    while (replies.length < gets.length && bytes <= maxAnswerBytes) {
      const some = gets.slice(replies.length, replies.length + maxGatheredRows);
      for (const value of await service.getMany(some, read)) {
        bytes += value?.length ?? 0;
        replies.push({ kind: 'value', value });
      }
    }
  } catch (error) {
    const reply = toReply(error);
    return gets.map(() => reply);
  }
  const rest: LaneReply = {
    kind: 'retry',
    mayBeApplied: false,
    reason: 'the values are too large for one answer',
  };
  return [...replies, ...gets.slice(replies.length).map(() => rest)];
}

async function writeOne(
  service: LaneService,
  { requestId, body }: EncodedBatch,
  timeoutMs: number,
): Promise<LaneReply> {
  try {
    const batch = decodeBatch(body);
    validateBatch(batch);
    checkWritable(batch);
    return replyTo(await service.writeEncoded(batch, { body, requestId, timeoutMs }));
  } catch (error) {
    return toReply(error);
  }
}

/**
 * Converts an error into a reply.
 * @throws errors that only a bug can cause
 */
function toReply(error: unknown): LaneReply {
  if (error instanceof InvalidRequestError || error instanceof StorageFullError) {
    return { kind: 'refused', error };
  }
  if (error instanceof MalformedBytesError || error instanceof UnknownCommandError) {
    return { kind: 'refused', error: new InvalidRequestError(`not a batch: ${error.message}`) };
  }
  if (error instanceof UnavailableError || error instanceof ReplicaFailedError) {
    return { kind: 'retry', mayBeApplied: false, reason: error.message };
  }
  if (error instanceof UnknownOutcomeError || error instanceof ValueDamagedError) {
    return { kind: 'retry', mayBeApplied: true, reason: error.message };
  }
  throw error;
}

function bounded(timeoutMs: number): number {
  return Math.min(Math.max(1, timeoutMs), maxTimeoutMs);
}

/**
 * Wraps a handler for encoded requests. Small requests and answers are sent in the header, which is faster than a body.
 */
function answering(answer: (request: Uint8Array) => Promise<Uint8Array>): Handler {
  return async (call) => {
    const request = call.header.length > 0 ? call.header : await readWhole(call.body, requestLimit);
    let bytes: Uint8Array;
    try {
      bytes = await answer(request);
    } catch (error) {
      if (!(error instanceof MalformedBytesError)) throw error;
      throw new TransportError('remote', error.message, { remoteCode: 'InvalidRequest' });
    }
    return bytes.length <= inlineBytes ? { header: bytes } : { body: bodyOf(bytes) };
  };
}
