import { unlessMissing } from '../system_errors.ts';
import type { PinnedFolder } from './pinned_folder.ts';

/**
 * All file access of `wal/` uses this interface, so that tests can replace the disk by a simulated one that loses,
 * tears and refuses data like a real one. Paths are created with `node:path`. Errors are system errors with their
 * `code` (`EIO`, `ENOSPC`, ...).
 */
export interface FileSystem {
  /** Opens a file. `read` and `write` require that it exists; `create` (for reading and writing) that it does not. */
  open(path: string, mode: 'read' | 'write' | 'create'): Promise<File>;
  /** Creates the directory and its parents if they do not exist. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the names of the entries; empty if the directory does not exist. */
  readDirectory(path: string): Promise<readonly string[]>;
  /** Makes created, renamed and deleted entries of the directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** Renames a file and replaces `to` if it exists. Durable after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  freeBytes(path: string): Promise<number>;
  /**
   * Locks a directory until the lock is released or the process ends.
   * @throws DirectoryLockedError if it is already locked
   */
  lock(directory: string): Promise<DirectoryLock>;
}

export interface File {
  /** Reads from `position` until `target` is full or the file ends. Resolves with the number of bytes read. */
  read(target: Uint8Array, position: number): Promise<number>;
  /**
   * Writes all pieces, one after the other. Not durable before `dataSync`. Only one write may run at a time. A large one
   * that ends at a block boundary bypasses the page cache (`direct_io.ts`).
   */
  write(pieces: readonly Uint8Array[], position: number): Promise<void>;
  /** Makes contents and length durable (fdatasync). */
  dataSync(): Promise<void>;
  /**
   * Like `write`, but makes these bytes durable, with one system call if possible. Earlier writes may stay unsynced. An
   * `ENOSPC` error can come from the write or from the sync. If it came from the sync, the next `dataSync` fails too.
   */
  writeDurably(pieces: readonly Uint8Array[], position: number): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface DirectoryLock {
  /** Whether the last holder may only be paused. A write that it had begun can then still arrive. */
  readonly wasSeized?: boolean;
  /**
   * Runs a write, unless another process has taken the directory over. Absent if none can. A write that is acknowledged
   * afterwards needs `isDurable`.
   */
  readonly guard?: <T>(write: () => Promise<T>, options: { readonly isDurable: boolean }) => Promise<T>;
  /** Leads to the locked directory and the files beside it, whatever is mounted there later. Absent if nothing can be. */
  readonly pinned?: Pick<PinnedFolder, 'pathOf' | 'explain'>;
  readonly release: () => Promise<void>;
}

/** Writes a small file atomically and durably: temporary file, fdatasync, rename, fsync of the directory. */
export async function writeFileDurably(
  fileSystem: FileSystem,
  file: { readonly directory: string; readonly name: string; readonly bytes: Uint8Array },
): Promise<void> {
  const path = `${file.directory}/${file.name}`;
  const temporary = `${path}.tmp`;
  const names = await fileSystem.readDirectory(file.directory);
  if (names.includes(`${file.name}.tmp`)) await fileSystem.unlink(temporary);
  const handle = await fileSystem.open(temporary, 'create');
  try {
    await handle.write([file.bytes], 0);
    await handle.dataSync();
  } finally {
    await handle.close();
  }
  await fileSystem.rename(temporary, path);
  await fileSystem.syncDirectory(file.directory);
}

/** Reads a small file. Returns undefined if it does not exist. Reads at most `limitBytes`. */
export async function readSmallFile(
  fileSystem: FileSystem,
  path: string,
  limitBytes = 64 * 1024,
): Promise<Buffer | undefined> {
  const handle = await unlessMissing(fileSystem.open(path, 'read'));
  if (handle === undefined) return undefined;
  try {
    const bytes = Buffer.alloc(Math.min(await handle.size(), limitBytes));
    const length = await handle.read(bytes, 0);
    return bytes.subarray(0, length);
  } finally {
    await handle.close();
  }
}
