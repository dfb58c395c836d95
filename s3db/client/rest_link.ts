import { jsonFields } from '../../base/parsing/json_fields.ts';
import { asBuffer, toHex } from '../key_bytes.ts';
import { ClientEndpoint, type Answer as HttpAnswer, type Call } from './client_endpoint.ts';
import type { ScanRequest } from '../database.ts';
import { InvalidRequestError, StorageFullError, UnknownOutcomeError } from '../errors.ts';
import { formatRequestId } from '../request_id.ts';
import { binaryBatchType, binaryPageType, decodePage } from '../wire/binary_page.ts';
import type { Answer, DatabaseCall, Reply, ReplicaLink } from '../wire/replica_link.ts';

type RestCall = Exclude<DatabaseCall, { kind: 'gets' }>;

/** Connection to a replica over its public REST service. */
export class RestLink implements ReplicaLink {
  readonly #endpoint: ClientEndpoint;

  constructor(endpoint: ClientEndpoint) {
    this.#endpoint = endpoint;
  }

  get name(): string {
    return this.#endpoint.name;
  }

  async send(
    call: DatabaseCall,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer> {
    if (call.kind === 'gets') throw new TypeError('REST reads one row at a time');
    const request = toHttp(call);
    const headers = { ...request.headers, 'x-s3db-timeout-ms': String(options.timeoutMs) };
    const answer = await this.#endpoint.send({ ...request, headers }, options.signal);
    return { reply: toReply(call, answer), leader: answer.leader };
  }

  async close(): Promise<void> {
    await this.#endpoint.close();
  }
}

function toHttp(call: RestCall): Call {
  switch (call.kind) {
    case 'get': {
      const stale = call.stale ? '?consistency=stale' : '';
      return { method: 'GET', path: `/v1/get/${call.table}/${toHex(call.key)}${stale}`, headers: {} };
    }
    case 'scan':
      return { method: 'GET', path: scanPath(call.request, call.stale), headers: { accept: binaryPageType } };
    case 'time':
      return { method: 'GET', path: '/v1/time', headers: {} };
    case 'batch': {
      const headers = { 'content-type': binaryBatchType, 'x-request-id': formatRequestId(call.requestId) };
      return { method: 'POST', path: '/v1/batch', headers, body: asBuffer(call.body) };
    }
  }
}

function scanPath({ table, prefix, startAfter, delimiter, limit }: ScanRequest, stale: boolean): string {
  // The parameters must be in alphabetical order, because the signature covers them in that order.
  const query = [
    ...(stale ? ['consistency=stale'] : []),
    ...(delimiter === undefined ? [] : [`delimiter=${toHex(delimiter)}`]),
    `limit=${limit}`,
    `prefix=${toHex(prefix)}`,
    ...(startAfter === undefined ? [] : [`start_after=${toHex(startAfter)}`]),
  ];
  return `/v1/scan/${table}?${query.join('&')}`;
}

/**
 * Server errors after which no other replica is asked, because it would give the same answer: 501 (not implemented) and
 * 507 (no space left).
 */
const finalStatuses: ReadonlySet<number> = new Set([501, 507]);

function toReply(call: RestCall, answer: HttpAnswer): Reply {
  const { status, body } = answer;
  // 408: a busy listener gave up before it had read the whole request.
  if (status === 408 || (status >= 500 && !finalStatuses.has(status))) {
    return { kind: 'retry', mayBeApplied: status !== 503, reason: `${status} ${messageOf(answer)}` };
  }
  // It may be only this replica whose clock is wrong.
  if (status === 403 && parseJson(answer)['reason'] === 'RequestTimeTooSkewed') {
    return { kind: 'retry', mayBeApplied: false, reason: `${status} ${messageOf(answer)}` };
  }
  switch (call.kind) {
    case 'get':
      if (status === 404) return { kind: 'value', value: undefined };
      if (status === 200) return { kind: 'value', value: body };
      break;
    case 'scan':
      if (status === 200) return { kind: 'page', page: decodePage(body) };
      break;
    case 'time': {
      const { time_ms: timeMs } = parseJson(answer);
      if (status === 200 && typeof timeMs === 'number') return { kind: 'time', timeMs };
      if (status === 404) return { kind: 'time', timeMs: undefined };
      break;
    }
    case 'batch': {
      const { index, condition } = parseJson(answer);
      if (status === 200 && typeof index === 'number') return { kind: 'applied', index };
      if (status === 412 && typeof condition === 'number') return { kind: 'conditionFailed', condition };
      break;
    }
  }
  return { kind: 'refused', error: refusal(answer) };
}

/** Returns the error for an answer that refuses the request for good. */
function refusal(answer: HttpAnswer): Error {
  const message = messageOf(answer);
  if (answer.status === 507) return new StorageFullError(message);
  if (answer.status === 409) {
    return new UnknownOutcomeError(
      `the request id is too old: the outcome of the write is no longer known: ${message}`,
    );
  }
  return new InvalidRequestError(`${answer.status}: ${message}`);
}

function messageOf(answer: HttpAnswer): string {
  const json = parseJson(answer);
  const text = json['message'];
  return typeof text === 'string' ? text : `status ${answer.status}`;
}

function parseJson(answer: HttpAnswer): Readonly<Record<string, unknown>> {
  return jsonFields(asBuffer(answer.body)) ?? {};
}
