import type { Exchange } from '../exchange.ts';
import type { AuthFailure, RequestObservation } from '../observe.ts';

const failureOfCode: ReadonlyMap<string, AuthFailure> = new Map([
  ['InvalidAccessKeyId', 'unknown_key'],
  ['InvalidClientTokenId', 'unknown_key'],
  ['RequestExpired', 'clock_skew'],
  ['IncompleteSignature', 'malformed'],
  ['InvalidToken', 'unknown_key'],
  ['ExpiredToken', 'unknown_key'],
  ['InvalidIdentityToken', 'unknown_key'],
  ['ExpiredTokenException', 'unknown_key'],
  ['MissingAuthenticationToken', 'anonymous'],
  ['SignatureDoesNotMatch', 'wrong_signature'],
  ['RequestTimeTooSkewed', 'clock_skew'],
  ['AuthorizationHeaderMalformed', 'malformed'],
  ['AuthorizationQueryParametersError', 'malformed'],
]);

/** Returns the measurements of a finished request. */
export function observationOf(exchange: Exchange, durationMs: number): RequestObservation {
  return {
    operation: exchange.operation ?? 'none',
    method: exchange.method,
    status: exchange.status,
    durationMs,
    receivedBytes: exchange.body.receivedBytes,
    sentBytes: exchange.sentBytes,
    firstByteMs: exchange.firstByteMs,
    objectBytes: objectBytesOf(exchange),
    bucket: exchange.access.bucket?.name,
    isSigned: exchange.caller?.kind === 'signed',
    errorCode: exchange.errorCode,
    authFailure: authFailureOf(exchange),
    rateRefusal: exchange.status === 503 ? exchange.rateRefusal : undefined,
    wasPaced: exchange.wasPaced,
  };
}

function objectBytesOf({
  operation,
  status,
  broken,
  sentBytes,
  headers,
  body,
}: Exchange): number | undefined {
  if (status >= 300 || broken) return undefined;
  if (operation === 'GetObject') return sentBytes;
  if (operation !== 'PutObject' && operation !== 'UploadPart') return undefined;
  // A body in chunks is longer than its content. The header of any other body wasn't checked, and may say anything.
  const decoded = Number(headers.get('x-amz-decoded-content-length'));
  return decoded >= 0 && decoded < body.receivedBytes ? decoded : body.receivedBytes;
}

function authFailureOf({ errorCode, caller }: Exchange): AuthFailure | undefined {
  if (errorCode === undefined) return undefined;
  if (errorCode !== 'AccessDenied') return failureOfCode.get(errorCode);
  // Authentication itself answers so if a presigned URL has expired, or the date or a signed header is missing.
  if (caller === undefined) return 'expired_or_incomplete';
  return caller.kind === 'signed' ? 'denied' : 'anonymous';
}
