import { rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../base/logger.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { freeSpaceOf } from '../../base/files/free_space.ts';
import { isNoSpace, unlessMissing } from '../../base/system_errors.ts';

interface BallastSizes {
  /**
   * Size of each file. It must be enough for what opening the databases and logs writes: new logs, and write buffers
   * that become tables.
   */
  readonly ballastBytes: number;
  /** Free space above which a ballast is created. A ballast must not be what fills the disk. */
  readonly roomyBytes: number;
}

const defaultSizes: BallastSizes = { ballastBytes: 64 * 1024 * 1024, roomyBytes: 1024 * 1024 * 1024 };
/** Time after the start. Until then, processes of a short test leave nothing behind. */
const delayMs = 60_000;
/** Time for which the other directories wait for one whose disk is slow. */
const waitMs = 3000;
const pieceBytes = 256 * 1024;
const name = 'ballast';

/**
 * File of zeros on each disk with data. If the disk is full, even to its last byte, the next start deletes the file:
 * that is room enough to open the databases and logs, and to serve reads and deletions. New writes are refused, because
 * the reserve of free space is not there.
 */
export class Ballast {
  readonly #directories: () => readonly string[];
  readonly #logger: Logger;
  readonly #sizes: BallastSizes;
  /** Directories with a call under way. One whose disk hangs gets no second call. */
  readonly #busy = new Set<string>();
  #timer: NodeJS.Timeout | undefined;

  /** @param directories returns the directories that are in use at present */
  constructor(directories: () => readonly string[], logger: Logger, sizes: BallastSizes = defaultSizes) {
    this.#directories = directories;
    this.#logger = logger;
    this.#sizes = sizes;
  }

  /** Deletes the ballast of disks that are full. Call this before anything is opened. */
  async drop(directories = this.#directories()): Promise<void> {
    await Promise.all(directories.map((directory) => this.#visit(directory, () => this.#dropIn(directory))));
  }

  /** Creates the missing ballasts after a while, and then checks again from time to time. */
  keep(): void {
    this.#timer = setTimeout(() => void this.create().then(() => this.keep()), delayMs).unref();
  }

  /** Creates the missing ballasts on disks with much free space. */
  async create(): Promise<void> {
    const devices = new Set<number>();
    for (const directory of this.#directories())
      await this.#visit(directory, () => this.#createIn(directory, devices));
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  /** Works in one directory. A disk that fails or hangs must not hold up the others. */
  async #visit(directory: string, work: () => Promise<void>): Promise<void> {
    if (this.#busy.has(directory)) return;
    this.#busy.add(directory);
    const done = work()
      .catch((error: unknown) =>
        this.#logger.warn(
          { directory, err: error },
          'could not create or delete the ballast for a full disk',
        ),
      )
      .finally(() => this.#busy.delete(directory));
    await withTimeout(done, { ms: waitMs, late: () => undefined });
  }

  async #dropIn(directory: string): Promise<void> {
    const free = await unlessMissing(freeSpaceOf(directory));
    if (free === undefined || free >= this.#sizes.ballastBytes) return;
    const path = join(directory, name);
    if ((await sizeOf(path)) === 0) return;
    await rm(path);
    this.#logger.warn(
      { directory, freeBytes: free },
      'the disk is full: it serves reads and deletions, and refuses writes until there is free space',
    );
  }

  async #createIn(directory: string, devices: Set<number>): Promise<void> {
    const { ballastBytes, roomyBytes } = this.#sizes;
    const free = await unlessMissing(freeSpaceOf(directory));
    if (free === undefined) return;
    const { dev } = await stat(directory);
    // One ballast is enough for a disk.
    if (devices.has(dev)) return;
    devices.add(dev);
    const path = join(directory, name);
    if (free < roomyBytes || (await sizeOf(path)) === ballastBytes) return;
    try {
      await writeFile(path, zeros(ballastBytes), { flush: true, mode: 0o600 });
    } catch (error) {
      await rm(path, { force: true });
      if (!isNoSpace(error)) throw error;
    }
  }
}

/** Yields `bytes` zeros in small pieces, so that a ballast doesn't have to fit into memory. */
function* zeros(bytes: number): Generator<Buffer> {
  const piece = Buffer.alloc(pieceBytes);
  for (let left = bytes; left > 0; left -= pieceBytes) yield piece.subarray(0, left);
}

async function sizeOf(path: string): Promise<number> {
  return (await unlessMissing(stat(path)))?.size ?? 0;
}
