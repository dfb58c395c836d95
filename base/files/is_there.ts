import { access } from 'node:fs/promises';
import { succeeds } from '../system_errors.ts';

/**
 * Returns whether something exists at the path.
 * @throws the system's error if this can't be determined
 */
export async function isThere(path: string): Promise<boolean> {
  return succeeds(access(path), 'ENOENT');
}
