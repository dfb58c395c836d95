import { access } from 'node:fs/promises';
import { hasCode } from '../system_errors.ts';

/**
 * Returns whether something exists at the path.
 * @throws the system's error if this can't be determined
 */
export async function isThere(path: string): Promise<boolean> {
  try {
    await access(path);
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw error;
  }
}
