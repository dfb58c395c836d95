import { causesOf, joinMessages } from '../../base/text/error_causes.ts';
import { hasCode } from '../../base/system_errors.ts';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import type { ErrorKinds } from '../../base/threads/errors.ts';
import { InvariantError } from '../../s3db/raft/invariant.ts';
import { RetiredError, SupersededError } from '../../s3db/cluster/bootstrap.ts';
import { damageKinds, isDamage } from '../../s3db/replica/damage.ts';
import { ShardStoreError } from '../../shards/errors.ts';
import { DiskStalledError, WalError } from '../../wal/errors.ts';
import { CertificateError } from '../certificates/errors.ts';
import { UsageError } from '../errors.ts';
import { nameOf, type DataDirectory, type DiskProblem } from './directories.ts';

/** A directory can't be used because of its disk. */
export class DiskFailedError extends Error {
  override readonly name: string = 'DiskFailedError';
}

/** A directory has to be opened again, which mends it. That is tried even if the process can't do without it. */
export class ReopeningNeededError extends DiskFailedError {
  override readonly name = 'ReopeningNeededError';
}

/** A probe has found something wrong with a directory. */
export class ProbeFailedError extends DiskFailedError {
  override readonly name = 'ProbeFailedError';
  readonly problem: DiskProblem;

  constructor(directory: DataDirectory, problem: DiskProblem) {
    super(`the disk of ${nameOf(directory)}, ${directory.path}, is ${problem.state}: ${problem.reason}`);
    this.problem = problem;
  }
}

/** The classes by which failures are judged, so an error must keep them on its way from a storage thread. */
export const diskErrorKinds: ErrorKinds = [
  ...[UsageError, CertificateError, DirectoryLockedError, InvariantError, RetiredError, SupersededError],
  ...[DiskFailedError, ReopeningNeededError, WalError, DiskStalledError, ShardStoreError, ...damageKinds],
];

/**
 * Returns whether an error concerns only one directory. Wrong settings, ports, certificates and failed assertions concern
 * the whole process, which then ends.
 */
export function isDiskError(error: unknown): boolean {
  const chain = causesOf(error);
  const has = (...kinds: ErrorKinds): boolean =>
    chain.some((one) => kinds.some((kind) => one instanceof kind));
  if (has(UsageError, CertificateError, DirectoryLockedError)) return false;
  // An old disk has come back after its replica was replaced.
  if (has(RetiredError, SupersededError)) return true;
  return has(DiskFailedError, WalError, ShardStoreError) || isDamage(error) || chain.some(isFileError);
}

/** Returns whether the next opening of the directory ends the failure. */
export function isMendedByReopening(error: Error): boolean {
  return (
    error instanceof ReopeningNeededError || causesOf(error).some((one) => one instanceof SupersededError)
  );
}

/** Describes the error with which a directory failed. */
export function problemOf(error: unknown): DiskProblem {
  if (error instanceof ProbeFailedError) return error.problem;
  const chain = causesOf(error);
  const reason = joinMessages(chain);
  if (error instanceof ReopeningNeededError) return { state: 'opening', reason };
  if (chain.some((one) => one instanceof DiskStalledError)) return { state: 'hanging', reason };
  const isReadOnly = chain.some((one) => hasCode(one, 'EROFS') || /read-only file system/i.test(one.message));
  return { state: isReadOnly ? 'read-only' : 'failing', reason };
}

function isFileError(error: Error): boolean {
  if ('code' in error && typeof error.code === 'string' && error.code.startsWith('LEVEL_')) return true;
  return 'syscall' in error && !('address' in error) && !('hostname' in error);
}
