import { causesOf, joinMessages } from '../../base/text/error_causes.ts';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import { InvariantError } from '../../s3db/raft/invariant.ts';
import { exitCodes, UsageError } from '../errors.ts';

/** Messages of libraries that say less than the error's cause. */
const uninformative = new Set(['Database failed to open']);

/** The system's words for a full disk. LevelDB passes them on without their code. */
const fullDisk = /no space left on device|disk quota exceeded/i;

/** Codes of errors that can pass while the config stays as it is. */
const passingCodes = new Set([
  // A disk is full, or the system lacks another resource.
  ...['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN', 'EBUSY'],
  // A disk or a network file system is away.
  ...['EIO', 'ENODEV', 'ENXIO', 'ESTALE', 'ETIMEDOUT', 'ENOTCONN', 'EHOSTDOWN', 'EHOSTUNREACH'],
  // A certificate seems to be from the future until the clock is set.
  'not-yet-valid',
]);

/**
 * Returns the message for a process that can't start or continue. For errors of the system and of our own types, it is
 * one line with the messages of the error and its causes. All other errors are bugs and are printed with their stack.
 */
export function describeFailure(error: unknown): string {
  const chain = causesOf(error);
  const root = chain.at(-1);
  if (root === undefined) return String(error);
  if (!chain.every(isForOperators)) return chain[0]?.stack ?? root.message;
  const text = joinMessages(chain.filter(({ message }) => !uninformative.has(message)));
  const lacksAdvice = fullDisk.test(root.message) && !chain.some((one) => one instanceof UsageError);
  return lacksAdvice
    ? `${text}; free space on that disk or enlarge it, but delete none of s3d's files`
    : text;
}

/**
 * Returns the exit code of a server that can't start or continue. A service manager doesn't restart it after
 * `exitCodes.config`, so a fault that can pass by itself never has that code.
 */
export function exitCodeOfServer(error: unknown): number {
  if (!(error instanceof UsageError)) return exitCodes.failure;
  return causesOf(error).some(mayPass) ? exitCodes.unavailable : exitCodes.config;
}

function mayPass(error: Error): boolean {
  if (error instanceof UsageError && error.kind === 'unavailable') return true;
  if (error instanceof DirectoryLockedError) return true;
  const code = codeOf(error);
  // A key command that ran may have found its key service down. One that can't be run has a system error as its cause.
  return code === 'command-failed' ? codeOf(error.cause) === undefined : passingCodes.has(code ?? '');
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

function isForOperators(error: Error): boolean {
  if (codeOf(error) !== undefined) return true;
  return !(error instanceof InvariantError) && error.name !== 'Error' && !(error.name in globalThis);
}
