/** Requests in the forms of MinIO's audit log and of `mc admin trace`. */
import { STATUS_CODES } from 'node:http';
import type { RequestRecord } from './request_record.ts';

/** Bits for the kinds of calls in a trace. */
export const traceTypes = { system: 1, s3: 4, internal: 8 } as const;

/** Returns undefined for probes and scrapes, which MinIO doesn't audit either. */
export function auditEntry({ details, ...record }: RequestRecord, deploymentId: string): object | undefined {
  if (details === undefined || details.api === 'internal') return undefined;
  const { requestHeaders, responseHeaders, accessKeyId, user } = details;
  const [totalNs, firstNs] = [record.duration_ms, details.firstByteMs ?? record.duration_ms].map(nanoseconds);
  return {
    version: '1',
    deploymentid: deploymentId,
    time: endOf(record),
    event: '',
    trigger: 'incoming',
    api: {
      name: details.name,
      ...(details.api === 's3' && { bucket: record.bucket || undefined, object: details.key || undefined }),
      objects: details.objects,
      status: STATUS_CODES[record.status],
      statusCode: record.status,
      rx: record.received_bytes,
      tx: record.sent_bytes,
      timeToFirstByte: `${firstNs}ns`,
      timeToFirstByteInNS: String(firstNs),
      timeToResponse: `${totalNs}ns`,
      timeToResponseInNS: String(totalNs),
    },
    remotehost: record.client,
    requestID: record.request_id,
    userAgent: requestHeaders['User-Agent'],
    requestPath: details.path,
    requestHost: requestHeaders['Host'],
    requestQuery: Object.keys(details.query).length === 0 ? undefined : details.query,
    requestHeader: requestHeaders,
    responseHeader: { ...responseHeaders, ETag: responseHeaders['ETag']?.replaceAll('"', '') },
    accessKey: accessKeyId,
    parentUser: user === accessKeyId ? undefined : user,
  };
}

/** @param node name of the gateway. Default: the host that the request names. */
export function traceEntry(
  { details, ...record }: RequestRecord,
  node?: string,
): (Record<string, unknown> & { type: number }) | undefined {
  if (details === undefined) return undefined;
  const { time, method, client = '', received_bytes: inputbytes, sent_bytes: outputbytes } = record;
  const { api, name, path, requestHeaders, responseHeaders } = details;
  const lists = (headers: Record<string, string>): object =>
    Object.fromEntries(Object.entries(headers).map(([header, value]) => [header, [value]]));
  const rawquery = new URLSearchParams(details.query).toString();
  const dur = nanoseconds(record.duration_ms);
  return {
    type: api === 's3' ? traceTypes.s3 : traceTypes.internal,
    nodename: node ?? requestHeaders['Host'],
    funcname: `${api}.${name}`,
    ...{ time, path, dur, bytes: inputbytes + outputbytes },
    http: {
      request: { time, proto: 'HTTP/1.1', method, path, rawquery, headers: lists(requestHeaders), client },
      response: {
        time: endOf(record),
        headers: lists(responseHeaders),
        statuscode: record.status,
        body:
          record.error_code &&
          Buffer.from(`<Error><Code>${record.error_code}</Code></Error>`).toString('base64'),
      },
      stats: {
        inputbytes,
        outputbytes,
        latency: dur,
        timetofirstbyte: nanoseconds(details.firstByteMs ?? record.duration_ms),
      },
    },
  };
}

function nanoseconds(ms: number): number {
  return Math.round(ms * 1e6);
}

function endOf(record: RequestRecord): string {
  return new Date(Date.parse(record.time) + record.duration_ms).toISOString();
}
