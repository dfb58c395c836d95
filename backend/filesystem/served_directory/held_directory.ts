import { constants, existsSync } from 'node:fs';
import {
  copyFile,
  link,
  lstat,
  mkdir,
  open,
  readdir,
  rename,
  rmdir,
  unlink,
  type FileHandle,
} from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode, succeeds, unlessMissing } from '../../../base/system_errors.ts';

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = constants;

/**
 * Type of a directory entry. Symbolic links, devices, sockets and pipes are `other`. They are never followed or opened.
 */
type EntryKind = 'file' | 'directory' | 'other';

/**
 * Open directory that gives access to its entries. On Linux, every step uses the open descriptor
 * (`/proc/self/fd/N/name`, like openat) with O_NOFOLLOW. So nobody can lead the process out of the tree by replacing a
 * directory with a symbolic link while a key is resolved. On other systems, each component of the path is opened by
 * name with O_NOFOLLOW, so those who can write into the tree could still exploit this race.
 */
export class HeldDirectory {
  readonly #handle: FileHandle;
  readonly #path: string;

  private constructor(handle: FileHandle, path: string) {
    this.#handle = handle;
    this.#path = viaDescriptor ? `/proc/self/fd/${handle.fd}` : path;
  }

  /** Opens the top directory. Its path comes from the configuration and may be a symbolic link. */
  static async open(path: string): Promise<HeldDirectory> {
    return new HeldDirectory(await open(path, O_RDONLY | O_DIRECTORY), path);
  }

  /** Opens a subdirectory. Undefined if the name doesn't exist, or belongs to a file or a symbolic link. */
  async enter(name: string): Promise<HeldDirectory | undefined> {
    const path = this.#at(name);
    const handle = await unlessMissing(open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW), 'ENOTDIR', 'ELOOP');
    return handle && new HeldDirectory(handle, path);
  }

  /** Creates a directory durably. Resolves with false if the name is already used. */
  async make(name: string, mode = 0o777): Promise<boolean> {
    try {
      await mkdir(this.#at(name), { mode });
    } catch (error) {
      if (!hasCode(error, 'EEXIST')) throw error;
      return false;
    }
    await this.sync();
    return true;
  }

  async rights(): Promise<{ readonly gid: number; readonly mode: number }> {
    const { gid, mode } = await this.#handle.stat();
    return { gid, mode };
  }

  /**
   * Returns a text that identifies the directory. For another directory that later replaces it at the same path, the
   * text is different. The text also changes with the directory's owner, group and permissions.
   */
  async identity(): Promise<string> {
    const { ino, birthtimeNs, uid, gid, mode } = await this.#handle.stat({ bigint: true });
    return [ino, birthtimeNs, uid, gid, mode].join(':');
  }

  /** Opens a file for reading. Undefined if there is no regular file with this name. */
  async openFile(name: string): Promise<FileHandle | undefined> {
    let file: FileHandle;
    try {
      // With O_NONBLOCK, opening a pipe doesn't wait for its other end.
      file = await open(this.#at(name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    } catch (error) {
      if (hasCode(error, 'ENOENT', 'ENOTDIR', 'ELOOP', 'ENXIO', 'ENODEV')) return undefined;
      throw error;
    }
    let kept = false;
    try {
      kept = (await file.stat()).isFile();
    } finally {
      if (!kept) await file.close();
    }
    return kept ? file : undefined;
  }

  /** Creates a file. Nothing with this name may exist. */
  async createFile(name: string): Promise<FileHandle> {
    const { O_WRONLY, O_CREAT, O_EXCL } = constants;
    return open(this.#at(name), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0o666);
  }

  async kindOf(name: string): Promise<EntryKind | undefined> {
    const stats = await unlessMissing(lstat(this.#at(name)), 'ENOTDIR');
    return stats && kindFrom(stats);
  }

  /**
   * Returns all entries whose names are valid UTF-8, in no particular order.
   * @param onInvalidName called with the name of each other file and directory
   */
  async entries(
    onInvalidName?: (name: Uint8Array) => void,
  ): Promise<{ readonly name: string; readonly kind: EntryKind }[]> {
    const all = await readdir(this.#path, { withFileTypes: true, encoding: 'buffer' });
    const named: { name: string; kind: EntryKind }[] = [];
    for (const entry of all) {
      const name = entry.name.toString('utf8');
      const kind = kindFrom(entry);
      if (Buffer.from(name, 'utf8').equals(entry.name)) named.push({ name, kind });
      else if (kind !== 'other') onInvalidName?.(entry.name);
    }
    return named;
  }

  /** Moves a file of this directory to the target and replaces a file there. Symbolic links are not followed. */
  async moveTo(
    name: string,
    target: { readonly directory: HeldDirectory; readonly name: string },
  ): Promise<void> {
    await rename(this.#at(name), target.directory.#at(target.name));
  }

  /**
   * Moves a file of this directory to an unused name. Resolves with false if the name is already used. On file systems
   * without hard links, this check isn't atomic.
   */
  async moveToFree(
    name: string,
    target: { readonly directory: HeldDirectory; readonly name: string },
  ): Promise<boolean> {
    try {
      await link(this.#at(name), target.directory.#at(target.name));
    } catch (error) {
      if (hasCode(error, 'EEXIST')) return false;
      if (!hasCode(error, 'EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK')) throw error;
      if ((await target.directory.kindOf(target.name)) !== undefined) return false;
      await this.moveTo(name, target);
      return true;
    }
    await this.unlink(name);
    return true;
  }

  /** Copies a file of this directory to an unused name, which may be on another file system. */
  async copyTo(
    name: string,
    target: { readonly directory: HeldDirectory; readonly name: string },
  ): Promise<void> {
    const { COPYFILE_EXCL, COPYFILE_FICLONE } = constants;
    await copyFile(this.#at(name), target.directory.#at(target.name), COPYFILE_EXCL | COPYFILE_FICLONE);
  }

  /** Deletes a file. Resolves with false if it didn't exist. */
  async unlink(name: string): Promise<boolean> {
    return succeeds(unlink(this.#at(name)), 'ENOENT', 'ENOTDIR');
  }

  /** Deletes a directory. Resolves with false if it isn't empty or doesn't exist. */
  async removeEmpty(name: string): Promise<boolean> {
    return succeeds(rmdir(this.#at(name)), 'ENOTEMPTY', 'EEXIST', 'ENOENT', 'ENOTDIR', 'EBUSY');
  }

  /** Makes changes of the directory's entries durable. */
  async sync(): Promise<void> {
    await this.#handle.sync();
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  #at(name: string): string {
    return join(this.#path, name);
  }
}

const viaDescriptor = existsSync('/proc/self/fd');

function kindFrom(entry: { isFile(): boolean; isDirectory(): boolean }): EntryKind {
  if (entry.isFile()) return 'file';
  return entry.isDirectory() ? 'directory' : 'other';
}
