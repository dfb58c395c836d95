import { mkdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { hasCode } from '../system_errors.ts';

/**
 * Creates a directory and its missing parents, and returns the first one that it created, or undefined if all were
 * there. `mkdir` of Node.js with `recursive` does the same, but repeats its attempts forever if a parent exists and the
 * system still answers ENOENT, as in `/proc`.
 */
export async function createDirectories(path: string, mode = 0o777): Promise<string | undefined> {
  try {
    return await createDirectory(path, mode);
  } catch (error) {
    if (!hasCode(error, 'ENOENT') || dirname(path) === path) throw error;
  }
  const first = await createDirectories(dirname(path), mode);
  const own = await createDirectory(path, mode);
  return first ?? own;
}

/** Returns the path if it was created, or undefined if there is such a directory. */
async function createDirectory(path: string, mode: number): Promise<string | undefined> {
  try {
    await mkdir(path, { mode });
    return path;
  } catch (error) {
    if (hasCode(error, 'ENOENT') || !(await isDirectory(path))) throw error;
    return undefined;
  }
}

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch {
    return false;
  }
}
