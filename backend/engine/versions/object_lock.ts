import type { Authorize, Bucket, ObjectLock, Retention } from '../../backend.ts';
import { defaultRetentionAt, lockConfigurationOf } from '../../object_lock_configuration.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { existingObject } from './targets.ts';

/**
 * Checks the lock that a client requests for a new version.
 * @throws BackendError InvalidRequest when the bucket has no object lock; InvalidArgument when the retention has
 *   already ended
 */
export function checkLockAsked(
  context: Pick<EngineContext, 'lockClock' | 'clock'>,
  asked: ObjectLock | undefined,
  bucket: Bucket,
): void {
  if (asked === undefined) return;
  requireLockOf(bucket);
  if (asked.retention !== undefined) checkInFuture(context, asked.retention);
}

/** @throws BackendError InvalidRequest when the bucket has no object lock */
export function requireLockOf(bucket: Bucket): void {
  if (lockConfigurationOf(bucket) !== undefined) return;
  refuse('InvalidRequest', 'Bucket is missing Object Lock Configuration');
}

/**
 * Returns the lock of a new version: the requested one, plus the bucket's default retention if no retention was
 * requested.
 */
export function lockAt(
  bucket: Bucket,
  asked: ObjectLock | undefined,
  madeMs: number,
): ObjectLock | undefined {
  if (asked?.retention !== undefined) return asked;
  const retention = defaultRetentionAt(bucket, madeMs);
  return retention === undefined ? asked : { ...asked, retention };
}

/** Returns whether a legal hold or a retention protects the version now. */
export function isLocked(context: Pick<EngineContext, 'lockClock'>, row: VersionRow): boolean {
  return row.lock?.legalHold === true || inForce(context, row.lock?.retention) !== undefined;
}

/** @throws BackendError AccessDenied when a legal hold or a retention protects the version */
export function checkRemovable(
  context: Pick<EngineContext, 'lockClock'>,
  version: { readonly key: string; readonly row: VersionRow; readonly bucket: Bucket },
  bypassGovernance: Authorize | undefined,
): void {
  const { key, row, bucket } = version;
  if (row.lock?.legalHold === true) refuseLocked();
  const retention = inForce(context, row.lock?.retention);
  if (retention === undefined) return;
  if (retention.mode === 'COMPLIANCE' || bypassGovernance === undefined) refuseLocked();
  bypassGovernance(bucket, existingObject(key, row));
}

/**
 * Checks a change of the retention. Anyone who may set a retention can extend an active one. Any other change of an
 * active retention needs the permission to bypass GOVERNANCE, and is impossible under COMPLIANCE.
 * @throws BackendError AccessDenied
 */
export function checkRetentionChange(
  context: Pick<EngineContext, 'lockClock'>,
  version: { readonly key: string; readonly row: VersionRow; readonly bucket: Bucket },
  change: { readonly to: Retention | undefined; readonly bypassGovernance: Authorize | undefined },
): void {
  const { to, bypassGovernance } = change;
  const from = inForce(context, version.row.lock?.retention);
  if (from === undefined) return;
  if (to?.mode === from.mode && to.untilMs >= from.untilMs) return;
  if (from.mode === 'COMPLIANCE' || bypassGovernance === undefined) refuseLocked();
  bypassGovernance(version.bucket, existingObject(version.key, version.row));
}

/** Returns the retention unless it has ended. */
export function inForce(
  context: Pick<EngineContext, 'lockClock'>,
  retention: Retention | undefined,
): Retention | undefined {
  return retention !== undefined && retention.untilMs > context.lockClock.nowMs() ? retention : undefined;
}

/** @throws BackendError InvalidArgument */
export function checkInFuture(
  context: Pick<EngineContext, 'lockClock' | 'clock'>,
  retention: Retention,
): void {
  // The lock clock runs late on purpose, so it alone would take a past date.
  if (retention.untilMs > Math.max(context.clock(), context.lockClock.nowMs())) return;
  refuse('InvalidArgument', 'The retain until date must be in the future!', {
    ArgumentName: 'RetainUntilDate',
    ArgumentValue: new Date(retention.untilMs).toISOString(),
  });
}

function refuseLocked(): never {
  return refuse('AccessDenied', 'Access Denied because object protected by object lock.');
}
