import {
  minioRefusal,
  type MinioAdminAnswer,
  type MinioAdminApi,
  type MinioAdminRequest,
} from '../../auth/minio_admin_api.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { errorTable, S3Error } from '../errors.ts';
import type { Exchange } from '../exchange.ts';
import { Query } from '../http/query.ts';
import type { Reply } from '../http/reply.ts';
import { callerOf } from '../middleware/authentication.ts';

const bodyTimeoutMs = 10_000;

export interface MinioAdminPort {
  readonly api: MinioAdminApi;
  /** Counts the request as one in progress. It throws SlowDown if there are too many. */
  readonly limitInFlight: (exchange: Exchange) => void;
}

/** Lets MinIO's admin API answer. Neither body is sampled and the query isn't logged, because all can hold secrets. */
export async function answerMinioAdminCall(
  exchange: Exchange,
  port: MinioAdminPort,
  operation: 'MinioAdmin' | 'MinioMetrics' = 'MinioAdmin',
): Promise<Reply> {
  exchange.operation = operation;
  exchange.query = Query.empty;
  const { status, headers, body, errorCode, streamId } = await relay(exchange, port).catch(
    (error: unknown) => {
      if (!(error instanceof S3Error)) throw error;
      const usual = errorTable[error.code];
      const refusal = { status: usual.status, code: error.code, message: error.message || usual.message };
      return minioRefusal(refusal, { ...exchange.target, requestId: exchange.requestId });
    },
  );
  if (errorCode !== undefined) exchange.errorCode = errorCode;
  const reply = { status, headers: { ...headers, 'cache-control': 'no-store' } };
  if (streamId !== undefined)
    return {
      ...reply,
      body: { stream: follow(exchange, { ...port, id: streamId, first: body }), isEndless: true },
    };
  return body.length === 0 ? reply : { ...reply, body: { stream: once(body), sizeBytes: body.length } };
}

function requestOf(exchange: Exchange): MinioAdminRequest {
  return {
    requestId: exchange.requestId,
    method: exchange.method,
    ...exchange.target,
    headers: [...exchange.headers.map],
    client: exchange.remoteAddress,
    claimedAddresses: exchange.claimedAddresses?.(),
    isPrivate: exchange.isPrivate?.() === true,
    isScrape: exchange.operation === 'MinioMetrics',
    isSecure: exchange.scheme === 'https',
    tls: exchange.tls,
  };
}

async function relay(exchange: Exchange, { api, limitInFlight }: MinioAdminPort): Promise<MinioAdminAnswer> {
  const request = requestOf(exchange);
  const first = await api(request);
  if (first.signer !== undefined)
    exchange.caller = callerOf({
      ...first.signer,
      kind: 'signed',
      presigned: false,
      payload: { kind: 'unsigned' },
    });
  if ('status' in first) return first;
  limitInFlight(exchange);
  const reading = readWhole(exchange.body, {
    bytes: first.maxBytes,
    error: () => new S3Error('EntityTooLarge', `This request may have ${first.maxBytes} bytes.`),
  });
  const late = (): never => {
    throw new S3Error('RequestTimeout', `The body must arrive within ${bodyTimeoutMs / 1000} seconds.`);
  };
  const second = await api({ ...request, body: await withTimeout(reading, { ms: bodyTimeoutMs, late }) });
  if ('status' in second) return second;
  throw new Error("MinIO's admin API has asked for a body twice");
}

/** Yields an endless answer. The API runs on the main thread, so each part is a call of its own. */
async function* follow(
  exchange: Exchange,
  { api, id, first }: MinioAdminPort & { readonly id: string; readonly first: Uint8Array },
): AsyncGenerator<Uint8Array> {
  const request = requestOf(exchange);
  try {
    yield first;
    while (!exchange.signal.aborted) {
      const part = await api({ ...request, stream: { id, ends: false } });
      if (!('status' in part) || part.streamId === undefined) return;
      yield part.body;
    }
  } finally {
    await api({ ...request, stream: { id, ends: true } });
  }
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}
