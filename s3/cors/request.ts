import type { RequestHeaders } from '../http/headers.ts';
import type { CrossOriginRequest } from './rules.ts';

/**
 * Reads the CORS headers of a request. Returns undefined without a usable Origin. As in S3,
 * `Access-Control-Request-Method` takes precedence over the request's own method.
 */
export function crossOriginRequest(headers: RequestHeaders, method: string): CrossOriginRequest | undefined {
  const origin = headers.get('origin');
  // The answer repeats the origin, so only printable ASCII of limited length is accepted.
  if (origin === undefined || !/^[\x21-\x7e]{1,2048}$/.test(origin)) return undefined;
  return {
    origin,
    method: headers.get('access-control-request-method') ?? method,
    headers: requestedHeaders(headers.get('access-control-request-headers')),
  };
}

function requestedHeaders(text: string | undefined): string[] {
  if (text === undefined) return [];
  const names = text.split(',').map((name) => name.trim().toLowerCase());
  return [...new Set(names)].filter((name) => name !== '');
}
