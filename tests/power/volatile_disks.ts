import { execFile, fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Random } from '../sim/random.ts';

const run = promisify(execFile);
const sizeBytes = 4 * 1024 ** 3;

interface DisksOptions {
  readonly folder: string;
  readonly count: number;
  /** Such as ext4, xfs or btrfs. */
  readonly fileSystem: string;
  readonly random: Random;
}

/** Real file systems on loop devices, whose disks all lose their power and their write caches at the same moment. */
export class VolatileDisks {
  /** The mount points. */
  readonly paths: readonly string[];
  readonly #options: DisksOptions;
  #supply: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | undefined;

  private constructor(options: DisksOptions) {
    this.#options = options;
    this.paths = Array.from({ length: options.count }, (_, at) => join(options.folder, `disk-${at}`));
  }

  /** Returns empty disks without power. */
  static async create(options: DisksOptions): Promise<VolatileDisks> {
    const disks = new VolatileDisks(options);
    for (const path of [...disks.paths, join(options.folder, 'files'), join(options.folder, 'images')])
      await mkdir(path, { recursive: true });
    for (const at of disks.paths.keys()) await disks.replace(at);
    return disks;
  }

  /** Replaces a disk by an empty one. The power must be off. */
  async replace(at: number): Promise<void> {
    const { folder, fileSystem } = this.#options;
    const image = join(folder, `images/${at}`);
    await writeFile(image, '');
    await truncate(image, sizeBytes);
    await run(`mkfs.${fileSystem}`, ['-q', image]);
  }

  /** Returns a function that restores the present content. The power must be off for both. */
  async snapshot(): Promise<() => Promise<void>> {
    const { folder } = this.#options;
    const copy = async (from: string, to: string): Promise<void> => {
      await rm(join(folder, to), { recursive: true, force: true });
      await run('cp', ['-r', '--sparse=always', join(folder, from), join(folder, to)]);
    };
    await copy('images', 'snapshot');
    return () => copy('snapshot', 'images');
  }

  /** Mounts the disks. The file systems then replay their journals. */
  async powerOn(): Promise<void> {
    const { folder, count, random } = this.#options;
    // In a session of its own, it cleans up after Ctrl-C too.
    const child = fork(
      new URL('./power_supply.ts', import.meta.url),
      [folder, `${count}`, `${random.below(2 ** 31)}`],
      { detached: true },
    );
    this.#supply = { child, exited: once(child, 'exit') };
    await this.#answer();
  }

  /**
   * Cuts the power just before this flush from now, of whichever disk, or at once for 0.
   * @returns the number of flushes since `powerOn`
   */
  cut(flush: number): Promise<number> {
    this.#supply?.child.send(flush);
    return this.#answer();
  }

  /** Cuts the power if it is still on, and unmounts the disks. End their users first. */
  async powerOff(): Promise<void> {
    if (this.#supply?.child.connected === true) this.#supply.child.disconnect();
    await this.#supply?.exited;
  }

  async #answer(): Promise<number> {
    if (this.#supply === undefined) throw new Error('the power is off');
    const { child, exited } = this.#supply;
    const ended = exited.then(() => Promise.reject(new Error('the program of the disks has ended')));
    const message: unknown[] = await Promise.race([
      once(child, 'message', { signal: AbortSignal.timeout(300_000) }),
      ended,
    ]);
    return Number(message[0]);
  }
}
