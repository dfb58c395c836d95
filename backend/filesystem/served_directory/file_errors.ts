import { BackendError } from '../../errors.ts';
import { hasCode } from '../../../base/system_errors.ts';

/** Translates errors of the file system into errors that a client may see. They contain no paths. */
export async function translateFileErrors<Answer>(operation: () => Promise<Answer>): Promise<Answer> {
  try {
    return await operation();
  } catch (error) {
    if (hasCode(error, 'EACCES', 'EPERM', 'EROFS', 'EBUSY')) {
      throw caused(
        new BackendError('AccessDenied', 'The directory behind this bucket does not allow it.'),
        error,
      );
    }
    if (hasCode(error, 'ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE')) {
      throw caused(
        new BackendError('ServiceUnavailable', 'Service is unable to handle request. Please try again.'),
        error,
      );
    }
    throw error;
  }
}

/**
 * Whether an error concerns one file or folder, so that the others can still be listed. Errors of the process, such as
 * too many open files, concern all of them, and errors of the metadata don't come from a system call.
 */
export function isOfOneEntry(error: unknown): boolean {
  if (!(error instanceof Error) || !('syscall' in error)) return false;
  return !hasCode(error, 'EMFILE', 'ENFILE', 'ENOMEM', 'EBADF');
}

function caused(refusal: BackendError, cause: unknown): BackendError {
  refusal.cause = cause;
  return refusal;
}
