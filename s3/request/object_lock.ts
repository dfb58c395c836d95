import { parseDate } from '../../base/time/parse_date.ts';
import { given } from '../../base/given.ts';
import type { ObjectLock, Retention } from '../../backend/backend.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import type { RequestHeaders } from '../http/headers.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';

const modeHeader = 'x-amz-object-lock-mode';
const untilHeader = 'x-amz-object-lock-retain-until-date';
const holdHeader = 'x-amz-object-lock-legal-hold';
const iso8601 = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(?:\.\d{1,9})?(?:Z|[+-]\d{2}:\d{2})$/;

/**
 * Reads the object lock for a new version.
 * @returns undefined if the request has no lock headers.
 * @throws S3Error InvalidArgument
 */
export function lockHeaders(headers: RequestHeaders, dialect?: Dialect): ObjectLock | undefined {
  const word = (name: string): string | undefined =>
    dialect?.lockHeadersInAnyCase === true ? headers.get(name)?.toUpperCase() : headers.get(name);
  const modeText = word(modeHeader);
  const untilText = headers.get(untilHeader);
  const holdText = word(holdHeader);
  if (modeText === undefined && untilText === undefined && holdText === undefined) return undefined;
  if ((modeText === undefined) !== (untilText === undefined)) {
    throw new S3Error('InvalidArgument', `${untilHeader} and ${modeHeader} must both be supplied`);
  }
  return {
    ...given({
      retention: retentionOf(modeText, untilText),
      legalHold: holdText === undefined ? undefined : legalHoldOf(holdText),
    }),
  };
}

function retentionOf(modeText: string | undefined, untilText: string | undefined): Retention | undefined {
  if (modeText === undefined || untilText === undefined) return undefined;
  const mode = parseMode(modeText);
  if (mode === undefined) throw invalidArgument(modeHeader, modeText, 'Unknown wormMode directive.');
  const untilMs = parseUntil(untilText);
  if (untilMs === undefined) {
    throw invalidArgument(
      untilHeader,
      untilText,
      'The retain until date must be provided in ISO 8601 format',
    );
  }
  return { mode, untilMs };
}

function legalHoldOf(text: string): boolean {
  if (text !== 'ON' && text !== 'OFF') {
    throw invalidArgument(holdHeader, text, 'Legal Hold must be either of ON or OFF');
  }
  return text === 'ON';
}

export function parseMode(text: string): Retention['mode'] | undefined {
  return text === 'GOVERNANCE' || text === 'COMPLIANCE' ? text : undefined;
}

/** Returns milliseconds since 1970, or undefined if the text isn't an ISO 8601 time. */
export function parseUntil(text: string): number | undefined {
  return iso8601.test(text) ? parseDate(text) : undefined;
}

export function asksForBypass(headers: RequestHeaders): boolean {
  return headers.get('x-amz-bypass-governance-retention')?.toLowerCase() === 'true';
}

/** Adds the response headers for a version's object lock. */
export function writeLock(lock: ObjectLock | undefined, headers: Record<string, string>): void {
  if (lock === undefined) return;
  if (lock.retention !== undefined) {
    headers[modeHeader] = lock.retention.mode;
    headers[untilHeader] = new Date(lock.retention.untilMs).toISOString();
  }
  if (lock.legalHold !== undefined) headers[holdHeader] = lock.legalHold ? 'ON' : 'OFF';
}
