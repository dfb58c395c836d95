import { execFile, spawn } from 'node:child_process';
import { mkdir, mkdtemp, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { startScript } from '../../harness/waiting_script.ts';
import type { Counters } from './counters.ts';

const run = promisify(execFile);
const sizeBytes = 100 * 1024 ** 3;

/** Waits for the end of the input. Then ends the model, as soon as no loop device uses it, and removes the folder $1. */
const folderScript = `
  echo
  read -r
  for attempt in {1..600}; do
    if ! mountpoint --quiet "$1/files" || umount "$1/files"; then exec rm -r --one-file-system "$1"; fi
    sleep 0.2
  done
  exit 1`;

/**
 * Attaches a loop device to the file $1, and links $2 to it. It has the read-ahead $4 and the flag `rotational` $5 until
 * the input ends. Then $3 is unmounted. The kernel keeps both settings for the device's next user, so they are put back.
 * The flag comes first, because recent kernels raise the read-ahead when it is set.
 */
const loopScript = `
  trap '' PIPE
  device=$(losetup --find --show "$1") || exit
  trap 'losetup --detach "$device"' EXIT
  queue=/sys/block/\${device#/dev/}/queue
  read_ahead=$(< "$queue/read_ahead_kb") rotational=$(< "$queue/rotational")
  ln -s "$device" "$2" && echo "$5" > "$queue/rotational" && echo "$4" > "$queue/read_ahead_kb" && echo && read -r
  for attempt in {1..300}; do
    if ! findmnt --mountpoint "$3" > /dev/null || umount "$3"; then break; fi
    sleep 0.2
  done
  echo "$rotational" > "$queue/rotational" && echo "$read_ahead" > "$queue/read_ahead_kb"`;

export interface DiskOptions {
  readonly count: number;
  /** Whether the kernel says that the disks rotate. The model is the same either way. */
  readonly isRotational: boolean;
  readonly readAheadKiB: number;
}

/** Sends a line to the model, and returns the counters of each disk. */
type Ask = (line: string) => Promise<Counters[]>;

/**
 * XFS on loop devices, whose images `model.c` serves. Scripts in sessions of their own take it all down, so they do that
 * also after Ctrl-C and SIGKILL.
 */
export class ModelledDisks {
  /** Folder on an ordinary disk, which is removed with the disks. */
  readonly folder: string;
  /** The mount points. */
  readonly paths: readonly string[];
  readonly #ask: Ask;

  private constructor(paths: readonly string[], { folder, ask }: { folder: string; ask: Ask }) {
    this.folder = folder;
    this.paths = paths;
    this.#ask = ask;
  }

  /** Returns empty disks, mounted and fast, which last until `stack` ends. */
  static async create(stack: AsyncDisposableStack, options: DiskOptions): Promise<ModelledDisks> {
    const folder = await mkdtemp(join(tmpdir(), 's3d-hard-disks-'));
    stack.defer(await startScript(folderScript, folder));
    const paths = Array.from({ length: options.count }, (_, at) => join(folder, `d${at + 1}`));
    for (const path of paths) {
      await mkdir(path);
      await format(path);
    }
    const ask = await startModel(folder, paths.map(imageOf));
    const settings = [`${options.readAheadKiB}`, options.isRotational ? '1' : '0'];
    for (const [at, path] of paths.entries())
      stack.defer(
        await startScript(loopScript, join(folder, `files/${at}`), deviceOf(path), path, ...settings),
      );
    const disks = new ModelledDisks(paths, { folder, ask });
    stack.defer(() => disks.setSpeed('fast'));
    await disks.#mount();
    return disks;
  }

  /** Turns the waiting on or off. The counters run at both speeds. */
  async setSpeed(speed: 'slow' | 'fast'): Promise<void> {
    await this.#ask(speed);
  }

  /** Returns the counters of each disk. */
  counters(): Promise<Counters[]> {
    return this.#ask('counters');
  }

  /**
   * Mounts the disks again, so that the kernel has nothing of them in memory. They are fast afterwards.
   * @param replaced mount point of a disk that comes back empty
   */
  async remount(replaced?: string): Promise<void> {
    await this.setSpeed('fast');
    await run('umount', this.paths);
    if (replaced !== undefined) {
      await format(replaced);
      await run('blockdev', ['--flushbufs', deviceOf(replaced)]);
    }
    await this.#mount();
  }

  /** Drops files from the page cache while they are in use. `large` spares the small files of indexes and metadata. */
  async evict(files: 'large' | 'all'): Promise<void> {
    const sizes = files === 'large' ? ['-size', '+4M'] : [];
    const drop = ['-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none', ';'];
    await run('find', [...this.paths, '-ignore_readdir_race', '-type', 'f', ...sizes, ...drop]);
  }

  async #mount(): Promise<void> {
    for (const path of this.paths) await run('mount', ['-t', 'xfs', '-o', 'noatime', deviceOf(path), path]);
  }
}

function imageOf(path: string): string {
  return `${path}.image`;
}

function deviceOf(path: string): string {
  return `${path}.device`;
}

/** Writes an empty file system into the disk's image. The file stays the same one, because the model keeps it open. */
async function format(path: string): Promise<void> {
  await writeFile(imageOf(path), '');
  await truncate(imageOf(path), sizeBytes);
  await run('mkfs.xfs', ['-q', imageOf(path)]);
}

/** Compiles the model, and mounts it at `files` in the folder. */
async function startModel(folder: string, images: readonly string[]): Promise<Ask> {
  const [program, files] = [join(folder, 'model'), join(folder, 'files')];
  await run('cc', ['-O2', '-pthread', '-o', program, join(import.meta.dirname, 'model.c')]);
  await mkdir(files);
  // A real disk doesn't wait for a core. The session of its own keeps Ctrl-C from ending it below mounted file systems.
  const model = spawn('nice', ['-n', '-10', program, files, ...images], {
    detached: true,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  // If the model has ended, the missing answer reports that.
  model.stdin.on('error', () => undefined);
  const lines = createInterface({ input: model.stdout })[Symbol.asyncIterator]();
  const ask: Ask = async (line) => {
    model.stdin.write(`${line}\n`);
    const answer = await lines.next();
    if (answer.done === true) throw new Error('the model of the disks has ended');
    return JSON.parse(answer.value) as Counters[];
  };
  await ask('fast');
  return ask;
}
