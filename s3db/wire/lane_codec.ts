import type { RowName } from '../gathered_reads.ts';
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes/byte_codec.ts';
import type { ScanRequest } from '../database.ts';
import { InvalidRequestError, StorageFullError, UnknownOutcomeError } from '../errors.ts';
import type { Outcome } from '../tables/request_memory.ts';
import type { Reply } from './replica_link.ts';

/**
 * Format of the requests that gateways send to replicas over the transport, and of the answers. Several gets, or
 * several batches, are sent as one request and answered together:
 *
 *     gets:    format 1 | stale | timeout | count | (table | key)...
 *     batches: format 1 | timeout | count | (request id, 16 bytes | encoded batch)...
 *     scan:    format 1 | stale | timeout | flags | table | prefix | start after | delimiter | limit
 *     time:    format 1 | timeout
 *
 *     answer:  format 1 | leader's host:port, empty if not known | count | replies, or a page
 *
 * The answer for the time is one reply. base/bytes/byte_codec.ts defines the encoding of numbers, byte strings and texts.
 */
const format = 1;

export const laneMethods = {
  gets: 'db.gets',
  batches: 'db.batches',
  scan: 'db.scan',
  time: 'db.time',
} as const;

/** Returns the name under which only replicas of this cluster, or of one that was recovered from it, serve a method. */
export function methodOfCluster(method: string, clusterId: string): string {
  return `${method}@${clusterId}`;
}

/** Maximum size of a request or answer that is sent in the header. Larger ones are sent as a body. */
export const inlineBytes = 60 * 1024;
const maxGets = 1024;
export const maxBatches = 1024;

export interface EncodedBatch {
  readonly requestId: Uint8Array;
  readonly body: Uint8Array;
}

export function encodeGets(
  gets: readonly RowName[],
  read: { readonly stale: boolean; readonly timeoutMs: number },
): Uint8Array {
  const out = new ByteWriter(16 + gets.length * 128);
  out.u8(format);
  out.u8(read.stale ? 1 : 0);
  out.varint(Math.ceil(read.timeoutMs));
  out.varint(gets.length);
  for (const { table, key } of gets) {
    out.text(table);
    out.bytes(key);
  }
  return out.finish();
}

/**
 * Decodes gets. Keys are views of `bytes`.
 * @throws MalformedBytesError
 */
export function decodeGets(bytes: Uint8Array): {
  readonly gets: readonly RowName[];
  readonly stale: boolean;
  readonly timeoutMs: number;
} {
  const input = open(bytes);
  const stale = input.u8() === 1;
  const timeoutMs = input.varint();
  const gets: RowName[] = [];
  for (let left = countOf(input, maxGets); left > 0; left--) {
    gets.push({ table: input.text(), key: input.bytes() });
  }
  input.end();
  return { gets, stale, timeoutMs };
}

export function encodeBatches(batches: readonly EncodedBatch[], timeoutMs: number): Uint8Array {
  let hint = 16;
  for (const { body } of batches) hint += 24 + body.length;
  const out = new ByteWriter(hint);
  out.u8(format);
  out.varint(Math.ceil(timeoutMs));
  out.varint(batches.length);
  for (const { requestId, body } of batches) {
    out.raw(requestId);
    out.bytes(body);
  }
  return out.finish();
}

/**
 * Decodes batches as views of `bytes`.
 * @throws MalformedBytesError
 */
export function decodeBatches(bytes: Uint8Array): {
  readonly batches: readonly EncodedBatch[];
  readonly timeoutMs: number;
} {
  const input = open(bytes);
  const timeoutMs = input.varint();
  const batches: EncodedBatch[] = [];
  for (let left = countOf(input, maxBatches); left > 0; left--) {
    batches.push({ requestId: input.raw(16), body: input.bytes() });
  }
  input.end();
  return { batches, timeoutMs };
}

export function encodeTimeQuestion(timeoutMs: number): Uint8Array {
  const out = new ByteWriter(16);
  out.u8(format);
  out.varint(Math.ceil(timeoutMs));
  return out.finish();
}

/** @throws MalformedBytesError */
export function decodeTimeQuestion(bytes: Uint8Array): { readonly timeoutMs: number } {
  const input = open(bytes);
  const timeoutMs = input.varint();
  input.end();
  return { timeoutMs };
}

const startAfterFlag = 1;
const delimiterFlag = 2;

export function encodeScan(
  request: ScanRequest,
  read: { readonly stale: boolean; readonly timeoutMs: number },
): Uint8Array {
  const { table, prefix, startAfter, delimiter, limit } = request;
  const out = new ByteWriter(64 + prefix.length);
  out.u8(format);
  out.u8(read.stale ? 1 : 0);
  out.varint(Math.ceil(read.timeoutMs));
  out.u8((startAfter === undefined ? 0 : startAfterFlag) | (delimiter === undefined ? 0 : delimiterFlag));
  out.text(table);
  out.bytes(prefix);
  if (startAfter !== undefined) out.bytes(startAfter);
  if (delimiter !== undefined) out.bytes(delimiter);
  out.varint(limit);
  return out.finish();
}

/**
 * Decodes a scan. Its keys are views of `bytes`.
 * @throws MalformedBytesError
 */
export function decodeScan(bytes: Uint8Array): {
  readonly request: ScanRequest;
  readonly stale: boolean;
  readonly timeoutMs: number;
} {
  const input = open(bytes);
  const stale = input.u8() === 1;
  const timeoutMs = input.varint();
  const flags = input.u8();
  const request = {
    table: input.text(),
    prefix: input.bytes(),
    ...((flags & startAfterFlag) === 0 ? {} : { startAfter: input.bytes() }),
    ...((flags & delimiterFlag) === 0 ? {} : { delimiter: input.bytes() }),
    limit: input.varint(),
  };
  input.end();
  return { request, stale, timeoutMs };
}

const absent = 0;
const value = 1;
const retryable = 2;
const refused = 3;
const applied = 4;
const conditionFailed = 5;
const expired = 6;
const maybeApplied = 7;
const noSpace = 8;
const time = 9;

/** Reply of a replica to one get, one batch or a request for the time. */
export type LaneReply = Exclude<Reply, { kind: 'page' | 'values' }>;

/** @param leader address of the leader; empty if unknown */
export function encodeReplies(leader: string, replies: readonly LaneReply[]): Uint8Array {
  let hint = 32;
  for (const reply of replies) hint += 12 + (reply.kind === 'value' ? (reply.value?.length ?? 0) : 0);
  const out = new ByteWriter(hint);
  out.u8(format);
  out.text(leader);
  out.varint(replies.length);
  for (const reply of replies) writeReply(out, reply);
  return out.finish();
}

/**
 * Decodes the replies to `count` calls.
 * @throws MalformedBytesError, also if there are more or fewer replies
 */
export function decodeReplies(
  bytes: Uint8Array,
  count: number,
): { readonly leader: string; readonly replies: readonly LaneReply[] } {
  const input = open(bytes);
  const leader = input.text();
  if (input.varint() !== count) throw new MalformedBytesError(`not the answer to ${count} calls`);
  const replies: LaneReply[] = [];
  for (let left = count; left > 0; left--) replies.push(readReply(input));
  input.end();
  return { leader, replies };
}

/**
 * Encodes the answer to a scan. If the scan failed, use `encodeNoPage`.
 * @param page the encoded page
 */
export function encodePageAnswer(leader: string, page: Uint8Array): Uint8Array {
  const out = new ByteWriter(32 + page.length);
  out.u8(format);
  out.text(leader);
  out.u8(value);
  out.raw(page);
  return out.finish();
}

export function encodeNoPage(leader: string, reply: LaneReply): Uint8Array {
  const out = new ByteWriter(128);
  out.u8(format);
  out.text(leader);
  out.u8(absent);
  writeReply(out, reply);
  return out.finish();
}

/**
 * Decodes the answer to a scan: the page as a view of `bytes`, or the reply that explains why there is none.
 * @throws MalformedBytesError
 */
export function decodePageAnswer(bytes: Uint8Array): {
  readonly leader: string;
  readonly answer: { readonly page: Uint8Array } | { readonly reply: LaneReply };
} {
  const input = open(bytes);
  const leader = input.text();
  if (input.u8() === value) return { leader, answer: { page: input.raw(input.remaining) } };
  const reply = readReply(input);
  input.end();
  return { leader, answer: { reply } };
}

/** Returns the reply for the outcome of a batch. */
export function replyTo(outcome: Outcome): LaneReply {
  switch (outcome.kind) {
    case 'applied':
    case 'conditionFailed':
      return outcome;
    case 'expired':
      return { kind: 'refused', error: new UnknownOutcomeError(expiredMessage) };
    case 'fromTheFuture':
      return {
        kind: 'refused',
        error: new InvalidRequestError('the request id was minted by a clock more than an hour ahead'),
      };
    case 'idReused':
      return {
        kind: 'refused',
        error: new InvalidRequestError('the request id belongs to another request'),
      };
  }
}

const expiredMessage = 'the request id is too old: the outcome of the write is no longer known';
const maxMessageBytes = 255;

function writeReply(out: ByteWriter, reply: LaneReply): void {
  switch (reply.kind) {
    case 'value':
      out.u8(reply.value === undefined ? absent : value);
      if (reply.value !== undefined) out.bytes(reply.value);
      return;
    case 'time':
      if (reply.timeMs === undefined) throw new Error('a replica knows its time');
      out.u8(time);
      out.u48(reply.timeMs);
      return;
    case 'applied':
      out.u8(applied);
      out.varint(reply.index);
      return;
    case 'conditionFailed':
      out.u8(conditionFailed);
      out.varint(reply.condition);
      return;
    case 'refused':
      if (reply.error instanceof UnknownOutcomeError) {
        out.u8(expired);
        return;
      }
      out.u8(reply.error instanceof StorageFullError ? noSpace : refused);
      out.text(reply.error.message.slice(0, maxMessageBytes));
      return;
    case 'retry':
      out.u8(reply.mayBeApplied ? maybeApplied : retryable);
      out.text(reply.reason.slice(0, maxMessageBytes));
      return;
  }
}

function readReply(input: ByteReader): LaneReply {
  const kind = input.u8();
  switch (kind) {
    case absent:
      return { kind: 'value', value: undefined };
    case value:
      // Copy the value: it may be kept much longer than the answer to all calls.
      return { kind: 'value', value: input.bytes().slice() };
    case time:
      return { kind: 'time', timeMs: input.u48() };
    case applied:
      return { kind: 'applied', index: input.varint() };
    case conditionFailed:
      return { kind: 'conditionFailed', condition: input.varint() };
    case expired:
      return { kind: 'refused', error: new UnknownOutcomeError(expiredMessage) };
    case refused:
      return { kind: 'refused', error: new InvalidRequestError(input.text()) };
    case noSpace:
      return { kind: 'refused', error: new StorageFullError(input.text()) };
    case retryable:
    case maybeApplied:
      return { kind: 'retry', mayBeApplied: kind === maybeApplied, reason: input.text() };
    default:
      throw new MalformedBytesError(`reply ${kind} is not known here`);
  }
}

function open(bytes: Uint8Array): ByteReader {
  const input = new ByteReader(bytes);
  const known = input.u8();
  if (known !== format) throw new MalformedBytesError(`format ${known} is not known here`);
  return input;
}

function countOf(input: ByteReader, most: number): number {
  const count = input.varint();
  if (count > most) throw new MalformedBytesError(`at most ${most} at once, not ${count}`);
  return count;
}
