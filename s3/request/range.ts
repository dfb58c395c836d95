import type { RangeRequest } from '../../backend/backend.ts';

/**
 * Parses a Range header as S3 does: one range of bytes. Headers with several ranges, other units or errors are ignored,
 * so the client gets the whole object.
 */
export function parseRange(text: string | undefined): RangeRequest | undefined {
  const match = text === undefined ? null : /^bytes\s*=\s*(?:(\d+)\s*)?-\s*(\d*)$/i.exec(text.trim());
  if (match === null) return undefined;
  const [, first = '', last = ''] = match;
  if (first === '') return last === '' ? undefined : { suffix: bounded(last) };
  const start = bounded(first);
  if (last === '') return { start };
  const end = bounded(last);
  return end < start ? undefined : { start, end };
}

/** Limits a position to the largest exact integer; no object is that long. */
function bounded(digits: string): number {
  return Math.min(Number(digits), Number.MAX_SAFE_INTEGER);
}
