/** Keeps the files of unit tests in memory. They sync many small files, which takes an eighth of their CPU time. */
import { existsSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';

const ramDisk = '/dev/shm';
/** Containers often have only 64 MiB there. */
const neededBytes = 4 * 1024 ** 3;

/** Returns the function that removes the files. */
export default function useRamDisk(): (() => void) | undefined {
  if (!existsSync(ramDisk) || process.env['TMPDIR'] !== undefined) return undefined;
  const { bavail, bsize } = statfsSync(ramDisk);
  if (bavail * bsize < neededBytes) return undefined;
  const folder = mkdtempSync(`${ramDisk}/s3d-tests-`);
  process.env['TMPDIR'] = folder;
  return () => rmSync(folder, { recursive: true, force: true });
}
