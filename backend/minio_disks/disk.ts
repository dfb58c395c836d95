import fs from 'node:fs';
import { opendir } from 'node:fs/promises';
import { promisify } from 'node:util';
import { DiskCalls } from '../../base/files/disk_calls.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { hasCode, isNoDescriptor, unlessMissing } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { RemoteError } from '../remotes/remote.ts';
import { damaged, outage } from './errors.ts';
import type { Peek } from './peek_thread.ts';
import type { Peekers } from './peekers.ts';
import type { Extent } from './xl_meta.ts';

// These cost half as much as those of node:fs/promises.
const [open, read, close] = [promisify(fs.open), promisify(fs.read), promisify(fs.close)];
const [stat, realpath] = [promisify(fs.stat), promisify(fs.realpath.native)];

/** With O_NONBLOCK, a named pipe in place of a file holds no thread. */
const readFlags = fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK;
const namesPerCall = 1024;

export const formatFile = '.minio.sys/format.json';
/** MinIO changes this folder at its start, and about once a minute. */
export const tmpFolder = '.minio.sys/tmp';
/** s3d's marks: a file for each bucket that is freed key by key. */
export const freedKeysFolder = '.minio.sys/s3d-freed-keys';

export interface FileStats {
  readonly isFile: boolean;
  readonly isDirectory: boolean;
  readonly inode: number;
  /** Changes with the content, or with the names in a folder. */
  readonly stamp: string;
}

/**
 * The files of one disk, for reading. Paths are relative to its root, and have no `.` or `..`. No symbolic link is followed.
 * Methods return nothing for a path that doesn't exist, and throw `UnreadableError` if the disk can't tell.
 */
export interface Disk {
  /** Its name in messages. */
  readonly root: string;
  /** Whether MinIO was still filling this disk. Then it means nothing that a file is absent. */
  isHealing: boolean;
  /** Whether the last `check` has failed. */
  readonly isGone: boolean;
  /** Finds out whether the disk is still there. An unmounted disk would otherwise look like an empty one. */
  check(): Promise<void>;
  /** Returns bytes of a file, fewer at its end. They fill their memory, so they can be kept. */
  read(path: string, extent: Extent): Promise<Buffer | undefined>;
  stat(path: string): Promise<FileStats | undefined>;
  /** Yields the names of the folders and links in a folder of any size, in batches and in no order. */
  folders(path: string): AsyncGenerator<string[]>;
  /** Returns what a small folder has, if that can be told quickly. */
  peek(folder: string): Promise<Peek | undefined>;
}

export interface LocalDiskOptions {
  /** Time after which a disk that doesn't answer counts as missing. */
  readonly timeoutMs: number;
  readonly peekers?: Peekers;
}

/** A disk of this host. */
export class LocalDisk implements Disk {
  /** Absolute path without symbolic links. */
  readonly root: string;
  isHealing = false;
  readonly #timeoutMs: number;
  readonly #peekers: Peekers | undefined;
  #calls: DiskCalls;
  #isRecovering = false;
  #isGone = false;

  private constructor(root: string, { timeoutMs, peekers }: LocalDiskOptions) {
    this.root = root;
    this.#timeoutMs = timeoutMs;
    this.#peekers = peekers;
    this.#calls = this.#newCalls();
  }

  /** Returns undefined if the folder does not exist or hangs. */
  static async open(path: string, options: LocalDiskOptions): Promise<LocalDisk | undefined> {
    const late = (): undefined => undefined;
    const root = await withTimeout(unlessMissing(realpath(path)), { ms: options.timeoutMs, late });
    return root === undefined ? undefined : new LocalDisk(root, options);
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  async check(): Promise<void> {
    try {
      await this.#calls.run(() => stat(`${this.root}/${formatFile}`));
      this.#isGone = false;
    } catch (error) {
      if (error instanceof RemoteError && error.isTransient) throw error;
      this.#isGone = true;
      this.#recover();
    }
  }

  read(path: string, { offset, lengthBytes }: Extent): Promise<Buffer | undefined> {
    return this.#call(path, async (full) => {
      const fd = await open(full, readFlags);
      try {
        // Linux tells the path of an open file without asking the disk.
        refuseLink(
          full,
          process.platform === 'linux' ? fs.readlinkSync(`/proc/self/fd/${fd}`) : await realpath(full),
        );
        const buffer = Buffer.allocUnsafeSlow(lengthBytes);
        const { bytesRead } = await read(fd, buffer, 0, lengthBytes, offset);
        return bytesRead === lengthBytes ? buffer : Buffer.copyBytesFrom(buffer, 0, bytesRead);
      } finally {
        await close(fd);
      }
    });
  }

  stat(path: string): Promise<FileStats | undefined> {
    return this.#call(path, async (full) => {
      const stats = await stat(full);
      const stamp = `${stats.ino} ${stats.ctimeMs} ${stats.nlink} ${stats.size}`;
      return { isFile: stats.isFile(), isDirectory: stats.isDirectory(), inode: stats.ino, stamp };
    });
  }

  async peek(folder: string): Promise<Peek | undefined> {
    return this.#isGone ? undefined : this.#peekers?.peek(this.root, folder);
  }

  async *folders(path: string): AsyncGenerator<string[]> {
    const folder = await this.#call(path, async (full) => {
      refuseLink(full, await realpath(full));
      return opendir(full, { bufferSize: namesPerCall });
    });
    if (folder === undefined) return;
    try {
      for (let isLast = false; !isLast;) {
        const names: string[] = [];
        const hasEnded = await this.#call(path, async () => {
          for (let count = 0; count < namesPerCall; count++) {
            const entry = await folder.read();
            if (entry === null) return true;
            if (!entry.isFile()) names.push(entry.name);
          }
          return false;
        });
        if (hasEnded === undefined) throw damaged(`${this.root}/${path} has vanished`);
        isLast = hasEnded;
        yield names;
      }
    } finally {
      // Nobody waits for this, because the disk may hang. Nothing was written, so a failure loses nothing.
      folder.close().catch(() => undefined);
    }
  }

  async #call<T>(path: string, action: (full: string) => Promise<T>): Promise<T | undefined> {
    if (this.#isGone) throw damaged(`the disk ${this.root} is gone or hangs`);
    const full = path === '' ? this.root : `${this.root}/${path}`;
    try {
      return await this.#calls.run(() => action(full));
    } catch (error) {
      if (
        hasCode(error, 'ENOENT', 'ENOTDIR', 'EISDIR') &&
        (error as { syscall?: string }).syscall !== 'readlink'
      )
        return undefined;
      // No file can have such a name. But a path that is too long as a whole may have been short enough for MinIO.
      if (hasCode(error, 'ENAMETOOLONG') && Buffer.byteLength(full) < 4096) return undefined;
      if (error instanceof RemoteError) throw error;
      if (isNoDescriptor(error) || hasCode(error, 'ENOMEM')) throw outage(messageOf(error));
      throw damaged(hasCode(error, 'ELOOP') ? `${full} is a symbolic link` : messageOf(error));
    }
  }

  /** Gives a disk that has hung another chance, once its calls have returned. */
  #recover(): void {
    if (this.#calls.failure === undefined || this.#isRecovering) return;
    this.#isRecovering = true;
    void this.#calls.idle().then(() => {
      this.#calls = this.#newCalls();
      this.#isRecovering = false;
    });
  }

  #newCalls(): DiskCalls {
    const timeoutMs = this.#timeoutMs;
    return new DiskCalls({
      busy: (waiting) => outage(`${waiting} reads are waiting for ${this.root}`),
      stall: {
        timeoutMs,
        error: () => damaged(`the disk ${this.root} has not answered for ${timeoutMs} ms`),
      },
    });
  }
}

function refuseLink(path: string, real: string): void {
  // A key may be freed while it is read.
  if (real !== path && real !== `${path} (deleted)`) throw damaged(`${path} leads through a symbolic link`);
}
