import { invalidArgument } from '../errors.ts';
import type { RequestHeaders } from '../http/headers.ts';
import type { Query } from '../http/query.ts';

/** Maximum number of items on one page of a listing. */
const maxPageItems = 1000;

/**
 * Reads a page size such as `max-keys`: `max` if it is absent, empty or greater.
 * @throws S3Error InvalidArgument unless it is an integer from 0 to 2^31-1.
 */
export function pageSize(query: Query, name: string, { max = maxPageItems } = {}): number {
  const text = query.get(name);
  if (text === undefined || text === '') return max;
  const value = /^[+-]?\d{1,15}$/.test(text) ? Number(text) : NaN;
  if (Number.isNaN(value)) {
    throw invalidArgument(name, text, `Provided ${name} not an integer or within integer range`);
  }
  if (value < 0 || value > 2 ** 31 - 1) {
    throw invalidArgument(name, text, `Argument ${name} must be an integer between 0 and 2147483647`);
  }
  return Math.min(value, max);
}

/** Maximum number of parts in one upload. */
export const maxPartNumber = 10_000;

/**
 * Reads the part number.
 * @throws S3Error InvalidArgument unless it is an integer from 1 to 10,000.
 */
export function partNumber(query: Query): number {
  const text = query.get('partNumber') ?? '';
  const value = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (value < 1 || value > maxPartNumber) {
    throw invalidArgument(
      'partNumber',
      text,
      `Part number must be an integer between 1 and ${maxPartNumber}, inclusive`,
    );
  }
  return value;
}

/**
 * Reads the version id, which may be absent.
 * @throws S3Error InvalidArgument if it is empty.
 */
export function versionId(query: Query): string | undefined {
  const text = query.get('versionId');
  if (text === '') throw invalidArgument('versionId', text, 'Version id cannot be the empty string');
  return text;
}

/**
 * Reads the upload id.
 * @throws S3Error InvalidArgument if it is absent or empty.
 */
export function uploadId(query: Query): string {
  const text = query.get('uploadId') ?? '';
  if (text === '')
    throw invalidArgument('uploadId', text, 'This operation does not accept an empty upload id.');
  return text;
}

/**
 * Reads a whole number from a header.
 * @throws S3Error InvalidArgument if the header is there and has no number, even if it is empty: a limit or a condition
 *   that isn't understood must not be ignored.
 */
export function numberHeader(headers: RequestHeaders, name: string): number | undefined {
  if (!headers.has(name)) return undefined;
  const text = headers.get(name) ?? '';
  if (!/^\d{1,15}$/.test(text)) throw invalidArgument(name, text, `${name} must be a whole number.`);
  return Number(text);
}

/** Returns a parameter's value, or undefined if it is absent or empty. */
export function optional(query: Query, name: string): string | undefined {
  const text = query.get(name);
  return text === '' ? undefined : text;
}
