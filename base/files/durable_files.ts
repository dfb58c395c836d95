import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { hasCode } from '../system_errors.ts';

type Content = string | Uint8Array | AsyncIterable<Uint8Array>;

/**
 * Writes and syncs a file that only its owner can read. Its directory entry is durable after `syncDirectory`.
 * With `isExclusive`, it throws EEXIST instead of writing into a file that exists.
 */
export async function writeSynced(
  path: string,
  content: Content,
  { isExclusive = false } = {},
): Promise<void> {
  const file = await open(path, isExclusive ? 'wx' : 'w', 0o600);
  try {
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Creates a file durably, and removes it if that fails. It never writes into a file that exists, because others may be able
 * to read that one.
 * @throws the system's error, such as EEXIST
 */
export async function createFile(
  path: string,
  { content, mode = 0o600 }: { readonly content: string | Uint8Array; readonly mode?: number },
): Promise<void> {
  const file = await open(path, 'wx', mode);
  try {
    await file.writeFile(content);
    await file.sync();
    await syncDirectory(dirname(path)).catch((error: unknown) => {
      // A user may be allowed to write to a directory but not to open it, and some shared folders can't be synced.
      if (!hasCode(error, 'EACCES', 'EINVAL')) throw error;
    });
  } catch (error) {
    await rm(path);
    throw error;
  } finally {
    await file.close();
  }
}

/**
 * Replaces the content of a file atomically and durably. The new content is first written to `temporary`, which must be
 * on the same file system, and stays after a failure. With `isExclusive`, `temporary` must not exist.
 */
export async function replaceFile(
  path: string,
  options: { readonly temporary: string; readonly content: Content; readonly isExclusive?: boolean },
): Promise<void> {
  await writeSynced(options.temporary, options.content, options);
  await rename(options.temporary, path);
  await syncDirectory(dirname(path));
}

/** Makes the entries of a directory durable: files that were created, renamed or deleted in it. */
export async function syncDirectory(path: string): Promise<void> {
  // Windows cannot open a directory to sync it; NTFS journals its entries.
  if (process.platform === 'win32') return;
  const directory = await open(path, 'r');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
