/** Retention and legal holds: how an export reads them, and how an import sets and compares them. */
import type { IncomingHttpHeaders } from 'node:http';
import { isAbsent } from '../../s3/client/errors.ts';
import { hasCode } from '../../base/system_errors.ts';
import { given } from '../../base/given.ts';
import { parseMode, parseUntil } from '../../s3/request/object_lock.ts';
import type { BucketCall, BucketClient } from '../../s3/client/bucket_client.ts';
import type { VersionName } from './download.ts';
import { TransferError } from './errors.ts';
import type { Lock } from './records.ts';

const modeHeader = 'x-amz-object-lock-mode';
const untilHeader = 'x-amz-object-lock-retain-until-date';
const holdHeader = 'x-amz-object-lock-legal-hold';

/** Returns whether the bucket has object lock, or undefined if the key may not ask. */
export async function hasObjectLock(client: BucketClient): Promise<boolean | undefined> {
  const text = await readIfAllowed(client, { method: 'GET', query: { 'object-lock': '' } });
  return text?.includes('<ObjectLockEnabled>Enabled<');
}

/**
 * Returns whether the key may read what `shown` lacks. A GET leaves out retention and legal hold without an error if the key
 * may not read them, so their absence proves nothing.
 */
export async function mayReadLock(
  client: BucketClient,
  { key, versionId }: VersionName,
  shown: Lock | undefined,
): Promise<boolean> {
  for (const [name, value] of Object.entries({
    retention: shown?.retention,
    'legal-hold': shown?.legal_hold,
  })) {
    const call = { method: 'GET', key, query: { [name]: '', versionId } } as const;
    if (value === undefined && (await readIfAllowed(client, call)) === undefined) return false;
  }
  return true;
}

/** Returns a document: empty if there is none, undefined if the key may not read it. */
async function readIfAllowed(client: BucketClient, call: BucketCall): Promise<string | undefined> {
  try {
    return (await client.retrying(() => client.send(call))).text;
  } catch (error) {
    if (isAbsent(error)) return '';
    if (hasCode(error, 'AccessDenied')) return undefined;
    throw error;
  }
}

/**
 * Returns the lock that the headers of a GET or HEAD show.
 * @throws TransferError for a retention that can't be read
 */
export function lockOf(headers: IncomingHttpHeaders): Lock | undefined {
  const [modeText = '', untilText = '', hold = ''] = [modeHeader, untilHeader, holdHeader].map((name) =>
    String(headers[name] ?? ''),
  );
  const legalHold = hold === '' ? undefined : { legal_hold: hold === 'ON' };
  if (modeText === '') return legalHold;
  const mode = parseMode(modeText);
  const untilMs = parseUntil(untilText);
  if (mode === undefined || untilMs === undefined)
    throw new TransferError(`the store shows an unknown retention: ${JSON.stringify([modeText, untilText])}`);
  return { retention: { mode, until: new Date(untilMs).toISOString() }, ...legalHold };
}

/** Returns what of a lock still protects its version, if anything. S3 refuses to set a retention that has ended. */
export function inForce(lock: Lock | undefined, nowMs: number): Lock | undefined {
  const { retention, legal_hold: isHeld } = lock ?? {};
  const rest = given({
    retention: retention !== undefined && Date.parse(retention.until) > nowMs ? retention : undefined,
    legal_hold: isHeld === true ? true : undefined,
  });
  return Object.keys(rest).length === 0 ? undefined : rest;
}

/** Returns whether a lock protects its version at least as long and as strictly as `wanted`. */
export function covers(found: Lock | undefined, wanted: Lock | undefined): boolean {
  if (wanted?.legal_hold === true && found?.legal_hold !== true) return false;
  if (wanted?.retention === undefined) return true;
  if (found?.retention === undefined) return false;
  const { mode, until } = found.retention;
  const isAsStrict = mode === 'COMPLIANCE' || wanted.retention.mode === 'GOVERNANCE';
  return isAsStrict && Date.parse(until) >= Date.parse(wanted.retention.until);
}

/** Returns the headers that give a new version its lock. */
export function lockHeaders(lock: Lock | undefined): Record<string, string> {
  return given({
    [modeHeader]: lock?.retention?.mode,
    [untilHeader]: lock?.retention?.until,
    [holdHeader]: lock?.legal_hold === true ? 'ON' : undefined,
  });
}
