/** Tries what s3d needs of a file system, because some lack a part that it would first miss when it holds objects. */
import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../files/durable_files.ts';
import { isOnLocalFileSystem } from '../files/local_file_system.ts';
import { hasCode } from '../system_errors.ts';
import { causesOf } from '../text/error_causes.ts';
import type { LevelDatabase } from './level_database.ts';

const otherFileSystem = 'use another file system, such as ext4 or XFS';
/** The ways in which a file system says that it lacks a call. LevelDB passes on only their texts. */
const lackingCodes = ['ENODEV', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'ENOLCK', 'EINVAL', 'EPERM', 'EXDEV'];
const lackingText = /No such device$|(?:not implemented|not supported|No locks available|Invalid argument)$/i;

class UnsuitableFileSystemError extends Error {
  override readonly name = 'UnsuitableFileSystemError';
  /** Like the codes of LevelDB's own errors, it marks a fault of one disk. */
  readonly code = 'LEVEL_UNSUITABLE_FILE_SYSTEM';
}

/** Whether an error says that the file system doesn't have a call. */
export function isLacking(error: unknown): boolean {
  const cause = causesOf(error).at(-1);
  return hasCode(cause, ...lackingCodes) || lackingText.test(cause?.message ?? '');
}

/**
 * Probes the file system of a directory that no other process uses, unless it is a well-known local one.
 * @throws UnsuitableFileSystemError, and the errors of a disk that is full or fails
 */
export async function probeFileSystem(
  directory: string,
  openLevel: (directory: string) => Promise<LevelDatabase>,
): Promise<void> {
  if (await isOnLocalFileSystem(directory)) return;
  const folder = join(directory, 'PROBE');
  const need = async (
    what: string,
    works: () => Promise<boolean>,
    remedy = otherFileSystem,
  ): Promise<void> => {
    const hasPassed = await works().catch((error: unknown) => {
      if (!isLacking(error)) throw error;
      return false;
    });
    if (!hasPassed)
      throw new UnsuitableFileSystemError(`the file system of ${directory} can't ${what}; ${remedy}`);
  };
  const withLevel = async (works: (level: LevelDatabase) => Promise<boolean>): Promise<boolean> => {
    const level = await openLevel(folder);
    return works(level).finally(() => level.close());
  };
  const [file, key] = [join(folder, 'file'), Uint8Array.of(1)];
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { mode: 0o700 });
  try {
    await need('replace a file and sync its folder', async () => {
      for (const content of ['old', 'new one'])
        await replaceFile(file, { temporary: `${file}.new`, content });
      return (await readFile(file, 'latin1')) === 'new one';
    });
    await need('change a file in place', async () => {
      await using handle = await open(file, 'r+');
      await handle.write('O', 4);
      await handle.truncate(5);
      await handle.datasync();
      return (await readFile(file, 'latin1')) === 'new O';
    });
    await need(
      'lock a file',
      () => withLevel((level) => level.batch([{ type: 'put', key, value: key }], false).then(() => true)),
      `mount NFS with a lock service or with the option nolock, or ${otherFileSystem}`,
    );
    // The second opening moves the row into a table, which LevelDB maps to read it.
    await need(
      'map files into memory (mmap)',
      () => withLevel(async (level) => (await level.get(key)) !== undefined),
      'mount mergerfs with cache.files=auto-full instead of cache.files=off, and other FUSE file systems without direct_io',
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
