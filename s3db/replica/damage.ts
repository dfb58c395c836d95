import { LogDamagedError, RecordDamagedError } from '../../wal/errors.ts';
import { causesOf } from '../../base/text/error_causes.ts';
import { hasCode } from '../../base/system_errors.ts';
import { LevelDamagedError } from '../../base/level/damage.ts';
import { ValueDamagedError } from '../tables/level_tables.ts';
import { ForgottenEntriesError } from '../raft/invariant.ts';
import { RaftLogDamagedError } from '../driver/raft_storage.ts';
import { IdentityDamagedError } from './replica_identity.ts';
import { StateDiffersError } from '../state/state_comparison.ts';

/** Thrown when a replica's data is damaged and there is no other replica to copy it from. */
export class OnlyCopyDamagedError extends Error {
  override readonly name = 'OnlyCopyDamagedError';
}

export const damageKinds = [
  ForgottenEntriesError,
  IdentityDamagedError,
  LevelDamagedError,
  LogDamagedError,
  RaftLogDamagedError,
  RecordDamagedError,
  StateDiffersError,
  ValueDamagedError,
];

/** Whether an error calls for a quarantine. A replica that can fail alone leaves a disk that has I/O errors as it is. */
export function needsQuarantine(
  error: unknown,
  { canFailAlone }: { readonly canFailAlone?: boolean },
): boolean {
  return isDamage(error) && !(canFailAlone === true && isIoError(error));
}

function isIoError(error: unknown): boolean {
  return causesOf(error).some((cause) => hasCode(cause, 'EIO'));
}

/**
 * Whether an error means that stored data is damaged: the bytes are not those that were written. This excludes disk
 * errors (the next read may succeed, or the disk must be replaced), formats of newer versions, and failed invariants (a
 * bug, which a rebuilt replica would also have).
 */
export function isDamage(error: unknown): boolean {
  return causesOf(error).some(
    (cause) => damageKinds.some((kind) => cause instanceof kind) || hasCode(cause, 'LEVEL_CORRUPTION'),
  );
}
