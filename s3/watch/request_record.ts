import type { Exchange } from '../exchange.ts';
import type { RequestDetails } from './request_details.ts';

/** Summary of a request for operators. It leaves out headers and query, which can hold signatures, tokens and keys. */
export interface RequestRecord {
  /** Start of the request. */
  readonly time: string;
  readonly request_id: string;
  /** `none` if none was chosen, as for a request with a wrong signature. */
  readonly operation: string;
  readonly method: string;
  readonly bucket: string;
  readonly key: string;
  /** 0 until the answer begins. */
  readonly status: number;
  readonly duration_ms: number;
  readonly received_bytes: number;
  readonly sent_bytes: number;
  /** Whether the answer couldn't be sent completely. */
  readonly broken: boolean;
  readonly client?: string | undefined;
  /** Present only if the signature was right. */
  readonly access_key_id?: string | undefined;
  readonly error_code?: string | undefined;
  /** Cause of a status from 500. */
  readonly reason?: string | undefined;
  /** Present if the request has an OpenTelemetry trace. */
  readonly trace_id?: string | undefined;
  /** Only in a feed that asks for them. */
  readonly details?: RequestDetails;
}

/** Conditions that a request must all meet. */
export interface RequestFilter {
  readonly bucket?: string | undefined;
  readonly prefix?: string | undefined;
  readonly operation?: string | undefined;
  /** A status such as `404`, or a class such as `5xx`. */
  readonly status?: string | undefined;
  readonly errors?: boolean | undefined;
  readonly slower_than_ms?: number | undefined;
  readonly access_key_id?: string | undefined;
}

const maxReasonLength = 1024;

/** Describes a request as it is now, finished or not. */
export function recordOf(exchange: Exchange): RequestRecord {
  const { resource, caller } = exchange;
  const durationMs = performance.now() - exchange.startedMs;
  return {
    time: new Date(Date.now() - durationMs).toISOString(),
    request_id: exchange.requestId,
    operation: exchange.operation ?? 'none',
    method: exchange.method,
    bucket: resource?.bucket ?? '',
    key: resource?.key ?? '',
    status: exchange.status,
    duration_ms: Math.round(durationMs * 100) / 100,
    received_bytes: exchange.body.receivedBytes,
    sent_bytes: exchange.sentBytes,
    broken: exchange.broken,
    client: exchange.remoteAddress,
    access_key_id: caller?.kind === 'signed' ? caller.credential.accessKeyId : undefined,
    error_code: exchange.errorCode,
    reason: exchange.failure?.slice(0, maxReasonLength),
    trace_id: exchange.traceId,
  };
}

export function hasFailed({ status, broken }: RequestRecord): boolean {
  return status >= 400 || broken;
}

export function matches(record: RequestRecord, filter: RequestFilter): boolean {
  const { bucket, prefix = '', operation, status = '', access_key_id: accessKeyId } = filter;
  return (
    (bucket === undefined || record.bucket === bucket) &&
    record.key.startsWith(prefix) &&
    (operation === undefined || record.operation === operation) &&
    String(record.status).startsWith(status.replace('xx', '')) &&
    (filter.errors !== true || hasFailed(record)) &&
    record.duration_ms >= (filter.slower_than_ms ?? 0) &&
    (accessKeyId === undefined || record.access_key_id === accessKeyId)
  );
}
