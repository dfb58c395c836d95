/** Whether an error has one of these codes, such as the system's ENOENT. */
export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && 'code' in error && codes.some((code) => code === error.code);
}

/**
 * Waits for an operation on a file. Resolves with undefined if it fails with ENOENT, or with one of the further codes
 * that mean the same to the caller.
 */
export async function unlessMissing<T>(
  operation: Promise<T>,
  ...codes: readonly string[]
): Promise<T | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (hasCode(error, 'ENOENT', ...codes)) return undefined;
    throw error;
  }
}

/** Waits for an operation. Resolves with false if it fails with one of these codes, and with true if it succeeds. */
export async function succeeds(operation: Promise<unknown>, ...codes: readonly string[]): Promise<boolean> {
  try {
    await operation;
    return true;
  } catch (error) {
    if (hasCode(error, ...codes)) return false;
    throw error;
  }
}

/** Whether an error means that the process or the system has too many open files. It can go away by itself. */
export function isNoDescriptor(error: unknown): boolean {
  return hasCode(error, 'EMFILE', 'ENFILE');
}

/** Whether an error means that the disk, or the user's quota, is full. */
export function isNoSpace(error: unknown): boolean {
  return hasCode(error, 'ENOSPC', 'EDQUOT');
}
