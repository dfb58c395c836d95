import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../base/files/system_errors.ts';

/**
 * Runs a synchronous function while `TMPDIR` names a folder that only this user can open. The HTTP/3 library passes a
 * listener's private key through a temporary file that everybody may read, and whose name can be predicted.
 *
 * Native code sees the variable only if it is set on the main thread, where all listeners of s3d start.
 */
export function withPrivateTemp<T>(use: () => T): T {
  const before = process.env['TMPDIR'];
  const folder = makeFolder();
  process.env['TMPDIR'] = folder;
  try {
    return use();
  } finally {
    if (before === undefined) delete process.env['TMPDIR'];
    else process.env['TMPDIR'] = before;
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Prefers memory: `TMPDIR` may be on a disk, which could be full, and would keep traces of the key. */
function makeFolder(): string {
  try {
    return mkdtempSync('/dev/shm/s3d-key-');
  } catch (error) {
    if (!hasCode(error, 'ENOENT', 'EACCES', 'EPERM', 'EROFS', 'ENOSPC')) throw error;
    return mkdtempSync(join(tmpdir(), 's3d-key-'));
  }
}
