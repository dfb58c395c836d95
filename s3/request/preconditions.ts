import { parseDate } from '../../base/time/parse_date.ts';
import type { Preconditions } from '../../backend/backend.ts';
import { refusedArgument, S3Error } from '../errors.ts';
import { parseETags, type RequestHeaders } from '../http/headers.ts';

/**
 * Reads the four conditional headers of a read or, with a prefix, those for the source of a copy. Ignores dates that
 * are invalid and `If-Modified-Since` in the future, as RFC 9110 says.
 * @param options.prefix `x-amz-copy-source-` for the source of a copy.
 */
export function readPreconditions(
  headers: RequestHeaders,
  options: { readonly nowMs: number; readonly prefix?: string },
): Preconditions | undefined {
  const prefix = options.prefix ?? '';
  const ifMatch = headers.get(`${prefix}if-match`);
  const ifNoneMatch = headers.get(`${prefix}if-none-match`);
  const modified = httpDate(headers.get(`${prefix}if-modified-since`));
  const unmodified = httpDate(headers.get(`${prefix}if-unmodified-since`));
  const found: { -readonly [K in keyof Preconditions]: Preconditions[K] } = {};
  if (ifMatch !== undefined) found.ifMatch = parseETags(ifMatch);
  if (ifNoneMatch !== undefined) found.ifNoneMatch = parseETags(ifNoneMatch);
  if (modified !== undefined && modified <= options.nowMs) found.ifModifiedSinceMs = modified;
  if (unmodified !== undefined) found.ifUnmodifiedSinceMs = unmodified;
  return Object.keys(found).length === 0 ? undefined : found;
}

/**
 * Reads the conditions of a write: `If-Match` and `If-None-Match`. S3 itself accepts only `*` for the latter; here an
 * ETag is accepted too and has its HTTP meaning.
 * @throws S3Error NotImplemented for conditions on dates, InvalidArgument for headers without an ETag: a condition that
 *   isn't understood must not be ignored.
 */
export function writePreconditions(headers: RequestHeaders): Preconditions | undefined {
  for (const header of ['if-modified-since', 'if-unmodified-since']) {
    if (headers.has(header)) throw unsupported(header);
  }
  const ifMatch = headers.get('if-match');
  const ifNoneMatch = headers.get('if-none-match');
  if (ifMatch === undefined && ifNoneMatch === undefined) return undefined;
  return {
    ...(ifMatch === undefined ? {} : { ifMatch: someETags('If-Match', ifMatch) }),
    ...(ifNoneMatch === undefined ? {} : { ifNoneMatch: someETags('If-None-Match', ifNoneMatch) }),
  };
}

function someETags(header: string, text: string): string[] {
  const tags = parseETags(text);
  if (tags.length > 0) return tags;
  throw refusedArgument(header, `The value of ${header} holds no ETag.`);
}

function unsupported(header: string): S3Error {
  return new S3Error('NotImplemented', '', { Header: header });
}

/** Parses an HTTP date to milliseconds, rounded down to whole seconds. Returns undefined if it is invalid. */
export function httpDate(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const timeMs = parseDate(text);
  return timeMs === undefined ? undefined : Math.floor(timeMs / 1000) * 1000;
}
