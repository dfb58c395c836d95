import { readFile } from 'node:fs/promises';
import { hasCode } from '../base/system_errors.ts';

/** Returns the version of this installation. */
export async function readVersion(): Promise<string> {
  // The first path is for the sources, where this file is in server/; the second for the bundle.
  for (const path of ['../package.json', '../../package.json']) {
    try {
      const text = await readFile(new URL(path, import.meta.url), 'utf8');
      return (JSON.parse(text) as { version: string }).version;
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    }
  }
  throw new Error('package.json was not found beside the program');
}

/** Newest version of the stored format that this program reads. */
export const formatVersion = 3;
