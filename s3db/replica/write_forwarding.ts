import { readWhole } from '../../base/bytes/read_whole.ts';
import { TransportError } from '../../transport/errors.ts';
import { bodyOf, discard } from '../../transport/bodies.ts';
import type { Handler, Peer } from '../../transport/transport.ts';
import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';
import { LeadershipLostError, NotLeaderError } from '../driver/driver_errors.ts';
import { StorageFullError, UnavailableError, UnknownOutcomeError } from '../errors.ts';
import { maxEncodedBatchBytes } from '../tables/level_tables.ts';
import type { Outcome } from '../tables/request_memory.ts';

/** A write in the form in which replicas forward it. */
export interface Write {
  /** The encoded batch. */
  readonly body: Uint8Array;
  readonly requestId: Uint8Array;
  /**
   * Whether the write is accepted when the disk is nearly full, because it frees space or renews a lease.
   */
  readonly isEssential: boolean;
  /** Whether the write is part of a restore. While a restore is under way, no other writes are accepted. */
  readonly ofRestore?: boolean;
}

export const writeMethod = 'db.write';

/** Maximum size of a body that is sent in the header, which is faster than a stream. */
const inlineBytes = 48 * 1024;
const bodyLimit = {
  bytes: maxEncodedBatchBytes,
  error: () => new TransportError('remote', 'the batch is too large'),
};
const headBytes = 1 + 6 + 16;
const essentialFlag = 1;
const streamedFlag = 2;

/**
 * Sends a write to the leader.
 * @throws NotLeaderError, LeadershipLostError, UnavailableError, UnknownOutcomeError, ForwardFailedError
 */
export async function forwardWrite(peer: Peer, write: Write, timeoutMs: number): Promise<Outcome> {
  const inline = write.body.length <= inlineBytes;
  const out = new ByteWriter(headBytes + (inline ? write.body.length : 0));
  out.u8((write.isEssential ? essentialFlag : 0) | (inline ? 0 : streamedFlag));
  out.u48(Math.ceil(timeoutMs));
  out.raw(write.requestId);
  if (inline) out.raw(write.body);
  const header = out.finish();
  try {
    const request = inline ? { header } : { header, body: bodyOf(write.body) };
    const answer = await peer.call(writeMethod, request, { deadlineMs: timeoutMs });
    await discard(answer.body);
    return decodeOutcome(answer.header);
  } catch (error) {
    throw error instanceof TransportError ? fromTransport(error) : error;
  }
}

/**
 * Serves forwarded writes.
 * @param write executes a write as the leader
 */
export function writeHandler(write: (write: Write, timeoutMs: number) => Promise<Outcome>): Handler {
  return async (call) => {
    const input = new ByteReader(call.header);
    const flags = input.u8();
    const timeoutMs = input.u48();
    // Copy the ID: a view of it would keep the transport's buffer in memory.
    const requestId = new Uint8Array(input.raw(16));
    const body =
      (flags & streamedFlag) === 0 ? input.raw(input.remaining) : await readWhole(call.body, bodyLimit);
    try {
      const isEssential = (flags & essentialFlag) !== 0;
      return { header: encodeOutcome(await write({ body, requestId, isEssential }, timeoutMs)) };
    } catch (error) {
      throw toTransport(error);
    }
  };
}

/** Thrown when the connection broke, or no answer came, while a write was forwarded. The write may be applied. */
export class ForwardFailedError extends Error {
  override readonly name = 'ForwardFailedError';
}

const kinds = [
  'applied',
  'conditionFailed',
  'expired',
  'fromTheFuture',
  'idReused',
] as const satisfies readonly Outcome['kind'][];

function encodeOutcome(outcome: Outcome): Uint8Array {
  const out = new ByteWriter(16);
  out.u8(kinds.indexOf(outcome.kind));
  if (outcome.kind === 'applied') out.varint(outcome.index);
  if (outcome.kind === 'conditionFailed') out.varint(outcome.condition);
  return out.finish();
}

function decodeOutcome(header: Uint8Array): Outcome {
  const input = new ByteReader(header);
  const kind = kinds[input.u8()];
  if (kind === undefined) throw new ForwardFailedError('the leader answered with an unknown outcome');
  switch (kind) {
    case 'applied':
      return { kind, index: input.varint() };
    case 'conditionFailed':
      return { kind, condition: input.varint() };
    case 'expired':
    case 'fromTheFuture':
    case 'idReused':
      return { kind };
  }
}

function toTransport(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const isOurs =
    error instanceof NotLeaderError ||
    error instanceof LeadershipLostError ||
    error instanceof UnavailableError ||
    error instanceof UnknownOutcomeError;
  return isOurs ? new TransportError('remote', error.message, { remoteCode: error.name }) : error;
}

function fromTransport(error: TransportError): Error {
  switch (error.remoteCode) {
    case 'NotLeaderError':
      return new NotLeaderError(error.message);
    case 'LeadershipLostError':
      return new LeadershipLostError(error.message);
    case 'StorageFullError':
      return new StorageFullError(error.message);
    case 'UnavailableError':
      return new UnavailableError(error.message);
    case 'UnknownOutcomeError':
      return new UnknownOutcomeError(error.message);
    default:
      return error.code === 'overloaded'
        ? new NotLeaderError(`the leader is overloaded: ${error.message}`)
        : new ForwardFailedError(`the leader did not answer: ${error.message}`, { cause: error });
  }
}
