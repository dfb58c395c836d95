import { cpSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../../base/system_errors.ts';

const maxAttempts = 1000;

/**
 * Copies a directory as it was at one moment. Level compacts and the state machine deletes in the background, outside
 * simulated time, so a plain copy can miss a file or mix two states. Files only grow: if all names and sizes are the same
 * before and after the copy, nothing has changed.
 */
export function copyAtOneMoment(from: string, to: string): void {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    try {
      const before = namesAndSizes(from);
      rmSync(to, { recursive: true, force: true });
      cpSync(from, to, { recursive: true });
      if (namesAndSizes(to) === before && namesAndSizes(from) === before) return;
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    }
  }
  throw new Error(`${from} changed during each of ${maxAttempts} copies`);
}

function namesAndSizes(directory: string): string {
  const lines = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => {
    const stats = statSync(join(directory, name));
    return stats.isFile() ? `${name} ${stats.size}` : name;
  });
  return lines.sort().join('\n');
}
