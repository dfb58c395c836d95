import type { TlsSession } from '../../base/http/request_client.ts';

/** Fields of one line in an access log. Undefined is written as `-`. */
export interface AccessRecord {
  readonly ownerId: string;
  readonly bucket: string;
  /** Time at which the request arrived, in milliseconds since 1970. */
  readonly atMs: number;
  readonly remoteAddress: string | undefined;
  /** Canonical ID of an account, or ARN of a user. */
  readonly requester: string | undefined;
  readonly requestId: string;
  /** Name of the operation, such as `REST.GET.OBJECT`. */
  readonly operation: string;
  readonly key: string | undefined;
  /** Request line without credentials, such as `GET /bucket/key?versionId=...`. */
  readonly request: string | undefined;
  readonly status: number;
  readonly errorCode: string | undefined;
  readonly sentBytes: number | undefined;
  readonly objectBytes: number | undefined;
  readonly durationMs: number | undefined;
  readonly referer: string | undefined;
  readonly userAgent: string | undefined;
  readonly versionId: string | undefined;
  readonly hostId: string | undefined;
  readonly signature: 'SigV2' | 'SigV4' | undefined;
  readonly authentication: 'AuthHeader' | 'QueryString' | undefined;
  readonly host: string | undefined;
  readonly tls: TlsSession | undefined;
  /** Whether only an ACL allowed the request. */
  readonly aclRequired: boolean;
}

/**
 * Returns a line of an access log. The fields have S3's order; those that are never known here are `-`.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html
 */
export function recordLine(record: AccessRecord): string {
  const fields = [
    word(record.ownerId),
    word(record.bucket),
    `[${logTime(record.atMs)}]`,
    word(record.remoteAddress),
    word(record.requester),
    word(record.requestId),
    word(record.operation),
    word(record.key === undefined ? undefined : encodedKey(record.key)),
    quoted(record.request),
    String(record.status),
    word(record.errorCode),
    count(record.sentBytes),
    count(record.objectBytes),
    record.durationMs === undefined ? '-' : String(Math.round(record.durationMs)),
    '-',
    quoted(record.referer),
    quoted(record.userAgent),
    word(record.versionId),
    word(record.hostId),
    word(record.signature),
    word(record.tls?.cipher),
    word(record.authentication),
    word(record.host),
    record.tls === undefined ? '-' : `TLSv${record.tls.version}`,
    '-',
    record.aclRequired ? 'Yes' : '-',
  ];
  return `${fields.join(' ')}\n`;
}

/** Returns the day of a record, such as `2026-02-06`. */
export function recordDay(record: AccessRecord): string {
  return new Date(record.atMs).toISOString().slice(0, 10);
}

function encodedKey(key: string): string {
  return encodeURIComponent(key.toWellFormed()).replaceAll('%2F', '/');
}

function count(bytes: number | undefined): string {
  return bytes === undefined || bytes === 0 ? '-' : String(bytes);
}

function quoted(text: string | undefined): string {
  return text === undefined || text === '' ? '"-"' : `"${escaped(text).replaceAll('"', '%22')}"`;
}

/**
 * Formats a field that has no quotes around it. Spaces and quotes are escaped, so that client input can't start another
 * field.
 */
function word(text: string | undefined): string {
  return text === undefined || text === ''
    ? '-'
    : escaped(text).replaceAll(' ', '%20').replaceAll('"', '%22');
}

/** Escapes everything that any program may read as the end of a line, so that client input can't start a new line. */
function escaped(text: string): string {
  return text.replace(/[\u0000-\u001f\u007f\u0085\u2028\u2029]/g, encodeURIComponent);
}

const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'] as const;

/** Formats a time as in `06/Feb/2026:00:00:38 +0000`. */
function logTime(timeMs: number): string {
  const iso = new Date(timeMs).toISOString();
  const month = months[Number(iso.slice(5, 7)) - 1] ?? '';
  return `${iso.slice(8, 10)}/${month}/${iso.slice(0, 4)}:${iso.slice(11, 19)} +0000`;
}
