import { parseDate } from '../base/time/parse_date.ts';
import { rememberLast } from '../base/remember_last.ts';

const basicIso = /^(\d{4})(\d{2})(\d{2})T(\d{2})(\d{2})(\d{2})Z$/;
/** Format of HTTP dates: RFC 9110's IMF-fixdate, or the same with a numeric UTC offset, as in mail (RFC 5322). */
const httpDate = /^[A-Z][a-z]{2}, \d{2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} (?:GMT|[+-]0000)$/;

/**
 * Parses `yyyymmddThhmmssZ` to milliseconds since 1970. Returns undefined if the format is wrong or no such time
 * exists.
 */
export const parseBasicIso = rememberLast((text: string): number | undefined => {
  const match = basicIso.exec(text);
  if (match === null) return undefined;
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = match.slice(1).map(Number);
  const timeMs = Date.UTC(year, month - 1, day, hour, minute, second);
  // Date.UTC accepts dates that don't exist (February 30 becomes a day in March) and reads years below 100 as 19xx.
  return formatBasicIso(timeMs) === text ? timeMs : undefined;
});

/** Parses a `Date` header to milliseconds since 1970. Returns undefined if it is invalid. */
export function parseHttpDate(text: string): number | undefined {
  return httpDate.test(text) ? parseDate(text) : undefined;
}

/** Formats a time as `yyyymmddThhmmssZ`. */
export const formatBasicIso = rememberLast((timeMs: number): string =>
  formatIso(timeMs).replace(/[:-]/g, ''),
);

/** Formats a time as `yyyy-mm-ddThh:mm:ssZ`, which S3 uses in errors. */
export function formatIso(timeMs: number): string {
  return `${new Date(timeMs).toISOString().slice(0, 19)}Z`;
}
