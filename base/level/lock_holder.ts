import { readdir, readFile, readlink, realpath, stat } from 'node:fs/promises';

/** Identifies a file: its device and its inode number. */
interface FileIdentity {
  readonly dev: number;
  readonly ino: number;
}

/**
 * Returns the ID of the process that holds the POSIX lock of a file, from Linux's table of locks. Undefined if unknown:
 * on other systems, and for a process outside this container.
 *
 * Use it only for messages. The file must not be opened here: if this process holds the lock itself, closing any
 * descriptor of the file would release it.
 */
export async function lockHolder(file: string): Promise<number | undefined> {
  try {
    const identity = await stat(file);
    for (const line of (await readFile('/proc/locks', 'utf8')).split('\n')) {
      // Example: "1: POSIX  ADVISORY  WRITE 6749 fe:00:9978661 0 EOF". Lines with an arrow are processes that wait.
      const [, pid, major, minor, inode] =
        /^\d+: POSIX +\S+ +WRITE (\d+) ([0-9a-f]+):([0-9a-f]+):(\d+) /.exec(line) ?? [];
      if (pid === undefined || Number(inode) !== identity.ino || pid === '0') continue;
      const device = deviceNumber(Number(`0x${major}`), Number(`0x${minor}`));
      if (device === identity.dev || (await hasOpen(pid, await realpath(file), identity))) return Number(pid);
    }
  } catch {
    // The caller is about to report that the file is locked. That must not fail because the holder is unknown.
  }
  return undefined;
}

/** Combines the two numbers of a device as Linux does for `stat`. */
function deviceNumber(major: number, minor: number): number {
  return (minor % 256) + major * 256 + Math.floor(minor / 256) * 2 ** 20;
}

/**
 * Whether a process has the file open. The device in the table of locks is not enough: it differs from that of `stat` on
 * btrfs and overlay file systems.
 */
async function hasOpen(pid: string, path: string, file: FileIdentity): Promise<boolean> {
  const directory = `/proc/${pid}/fd`;
  for (const descriptor of await readdir(directory)) {
    // The process may have closed this descriptor since it was listed. Other files may be on a disk that hangs, which
    // `stat` would wait for.
    if ((await readlink(`${directory}/${descriptor}`).catch(() => undefined)) !== path) continue;
    const open = await stat(`${directory}/${descriptor}`).catch(() => undefined);
    if (open?.ino === file.ino && open.dev === file.dev) return true;
  }
  return false;
}

/** Thrown when another process, or another part of this one, has the directory of a log or a database open. */
export class DirectoryLockedError extends Error {
  override readonly name = 'DirectoryLockedError';
  /** Error code. It is stable: callers may depend on it. */
  readonly code = 'log_locked';
  /** Who holds the lock, such as `process 7` or `another process`. */
  readonly holder: string;

  /** @param holder the ID of a process, or a name for it */
  constructor(directory: string, holder: number | string = 'another process') {
    const who = typeof holder === 'number' ? `process ${holder}` : holder;
    super(`${directory} is in use by ${who}`);
    this.holder = who;
  }
}
