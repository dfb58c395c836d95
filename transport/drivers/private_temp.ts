import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../base/system_errors.ts';
import { tempFolder, withTempFolder } from '../../base/files/temp_folder.ts';

/**
 * Runs a synchronous function while `TMPDIR` names a folder that only this user can open. The HTTP/3 library passes a
 * listener's private key through a temporary file that everybody may read, and whose name can be predicted.
 */
export function withPrivateTemp<T>(use: () => T): T {
  const folder = makePrivateFolder();
  try {
    return withTempFolder(folder, use);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Returns a new folder for a private key. It prefers memory: `TMPDIR` may be on a disk, which could be full, and would keep traces of the key. */
export function makePrivateFolder(): string {
  try {
    return mkdtempSync('/dev/shm/s3d-key-');
  } catch (error) {
    if (!hasCode(error, 'ENOENT', 'EACCES', 'EPERM', 'EROFS', 'ENOSPC')) throw error;
    return mkdtempSync(join(tempFolder(), 's3d-key-'));
  }
}
