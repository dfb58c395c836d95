/** Real disks for tests and campaigns: ext4 in a sparse image on a loop device. They need root. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, realpath, rename, rm, statfs, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startScript } from './waiting_script.ts';

const run = promisify(execFile);

/** Whether this machine can make disks. */
export const canMountDisks = process.getuid?.() === 0 && existsSync('/dev/loop-control');

/** A shard node keeps 512 MiB free, so a disk must be well above that. */
const defaultSizeBytes = 2 * 1024 ** 3;
/** A process that waits for a frozen file system can't be killed, so no hang lasts longer than this. */
const longestHangSeconds = 300;

/** Calls EXT4_IOC_SHUTDOWN with a path and flags. Node has no ioctl, and every Debian has Perl. */
const shutDown =
  'open(D, "<", $ARGV[0]) && ioctl(D, 0x8004587D, $flags = pack("L", $ARGV[1])) or die "$ARGV[0]: $!\\n"';

/** Freezes the file system at $1 until the input ends. */
const freezeScript = `
  fsfreeze --freeze "$1" || exit
  echo
  read -r -t ${longestHangSeconds}
  fsfreeze --unfreeze "$1"`;

/** Waits for the end of the input. Then unmounts $1, if what is mounted there is the image in $2, and removes $2. */
const cleanUpScript = `
  echo
  read -r
  device=$(losetup --noheadings --output NAME --associated "$2/image")
  if [ -n "$device" ] && [ "$(findmnt --noheadings --output SOURCE --mountpoint "$1")" = "$device" ]; then
    fsfreeze --unfreeze "$1" 2>/dev/null
    umount --lazy "$1" || exit
  fi
  rm -r "$2"`;

/**
 * A file system at a mount point, with the faults of a real disk. All of them work while files are open. Like a real
 * disk it has a folder `lost+found`. Call one method at a time.
 */
export class Disk {
  /** The mount point. */
  readonly path: string;
  readonly #image: string;
  readonly #sizeBytes: number;
  readonly #cleanUp: () => Promise<void>;
  #state: 'working' | 'read-only' | 'failing' | 'vanished' = 'vanished';
  #thaw: (() => Promise<void>) | undefined;

  private constructor(path: string, image: string, sizeBytes: number, cleanUp: () => Promise<void>) {
    this.path = path;
    this.#image = image;
    this.#sizeBytes = sizeBytes;
    this.#cleanUp = cleanUp;
  }

  /** Mounts an empty disk at `path`, which is made if it is missing. */
  static async mount(path: string, sizeBytes = defaultSizeBytes): Promise<Disk> {
    await mkdir(path, { recursive: true });
    const folder = await mkdtemp(join(tmpdir(), 's3d-disk-'));
    const disk = new Disk(
      path,
      join(folder, 'image'),
      sizeBytes,
      await startScript(cleanUpScript, await realpath(path), folder),
    );
    try {
      await disk.replace();
    } catch (error) {
      await disk.close();
      throw error;
    }
    return disk;
  }

  /** Leaves an empty mount point. Files that are open answer EIO from now on, also after the disk has returned. */
  async vanish(): Promise<void> {
    if (this.#state === 'vanished') return;
    await this.fail();
    await run('umount', ['--lazy', this.path]);
    this.#state = 'vanished';
  }

  /** Stays mounted, and answers EIO when a file is opened, read or written. `stat` and `statfs` still work. */
  async fail(): Promise<void> {
    // A read-only file system can't write its cache out.
    await this.#shutDown({ losesCache: this.#state === 'read-only' });
  }

  /** Loses what wasn't synced, as a power failure does, and works again. Kill its users first. */
  async cutPower(): Promise<void> {
    await this.#shutDown({ losesCache: true });
    await this.restore();
  }

  /** Writes the cache out. */
  async sync(): Promise<void> {
    this.#assertMounted();
    await run('sync', ['--file-system', this.path]);
  }

  /** Refuses every write, as ext4 does after an error. Reads go on. What wasn't synced may be lost. */
  async turnReadOnly(): Promise<void> {
    this.#assertMounted();
    await this.resume();
    await run('mount', ['-o', 'remount,abort', this.path]);
    this.#state = 'read-only';
  }

  /** Makes every write wait in the kernel until `resume`. Reads go on. A process that waits can't end, even by SIGKILL. */
  async hang(): Promise<void> {
    this.#assertMounted();
    this.#thaw ??= await startScript(freezeScript, this.path);
  }

  /** Ends a hang, if there is one. */
  async resume(): Promise<void> {
    const thaw = this.#thaw;
    this.#thaw = undefined;
    await thaw?.();
  }

  /** Ends any fault and keeps the disk's content. The disk is remounted, unless it only hung. */
  async restore(): Promise<void> {
    await this.resume();
    if (this.#state === 'working') return;
    await this.vanish();
    // The old file system lives on while files of it are open, and must not write to the image of the new one.
    if ((await run('losetup', ['--associated', this.#image])).stdout !== '') {
      await run('cp', ['--sparse=always', this.#image, `${this.#image}.copy`]);
      await rename(`${this.#image}.copy`, this.#image);
    }
    await this.#mount();
  }

  /** Keeps a copy of the disk's blocks, in place of the last one, and ends a hang. Disks that hang first get copies of one moment. */
  async takeSnapshot(): Promise<void> {
    await this.hang();
    await run('cp', ['--sparse=always', this.#image, `${this.#image}.snapshot`]);
    await this.resume();
  }

  /** Puts the snapshot in the place of the disk, whose later content is lost. */
  async rollBack(): Promise<void> {
    await this.vanish();
    await rename(`${this.#image}.snapshot`, this.#image);
    await this.#mount();
  }

  /** Puts an empty disk in the place of this one, whose content is lost. */
  async replace(): Promise<void> {
    await this.vanish();
    await rm(this.#image, { force: true });
    await writeFile(this.#image, '');
    await truncate(this.#image, this.#sizeBytes);
    await run('mkfs.ext4', [
      '-q',
      '-b',
      '4096',
      '-m',
      '0',
      '-E',
      'lazy_itable_init=1,lazy_journal_init=1',
      this.#image,
    ]);
    await this.#mount();
  }

  /** Takes all free space but `leftBytes` with a file `ballast-of-test`. It writes no data, so it is quick. */
  async fill(leftBytes = 0): Promise<void> {
    await this.empty();
    const bytes = (await this.freeBytes()) - leftBytes;
    if (bytes <= 0) return;
    try {
      await run('fallocate', ['--length', String(bytes), this.#ballast], {
        env: { ...process.env, LC_ALL: 'C' },
      });
    } catch (error) {
      // Another writer was faster. The file keeps what it got, so the disk is full.
      if (!String(error).includes('No space left')) throw error;
    }
  }

  /** Gives back the space that `fill` took. */
  async empty(): Promise<void> {
    this.#assertMounted();
    await rm(this.#ballast, { force: true });
  }

  async freeBytes(): Promise<number> {
    this.#assertMounted();
    const { bavail, bsize } = await statfs(this.path);
    return bavail * bsize;
  }

  /** Thaws and unmounts the disk and removes its image. The same happens when this process ends, however it ends. */
  async close(): Promise<void> {
    await this.resume();
    this.#state = 'vanished';
    await this.#cleanUp();
  }

  get #ballast(): string {
    return join(this.path, 'ballast-of-test');
  }

  async #shutDown({ losesCache }: { readonly losesCache: boolean }): Promise<void> {
    this.#assertMounted();
    await this.resume();
    await run('perl', ['-e', shutDown, this.path, losesCache ? '2' : '0']);
    this.#state = 'failing';
  }

  async #mount(): Promise<void> {
    // The kernel detaches the loop device when the file system is unmounted and its last file is closed.
    await run('mount', [
      '-t',
      'ext4',
      '-o',
      'loop,discard,noatime,noinit_itable,errors=remount-ro',
      this.#image,
      this.path,
    ]);
    this.#state = 'working';
  }

  /** Without a mount, the path belongs to the machine's own file system, which no fault may hit. */
  #assertMounted(): void {
    if (this.#state === 'vanished') throw new Error(`the disk ${this.path} is not mounted`);
  }
}
