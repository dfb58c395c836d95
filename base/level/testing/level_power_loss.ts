import { readdirSync, realpathSync, statSync } from 'node:fs';
import { cp, readdir, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from 'level';

type Write = (this: { readonly location: string }, operations: unknown, options?: unknown) => Promise<void>;

/**
 * Shows what a power loss leaves of Level databases. LevelDB appends each batch to a log file. What was appended after
 * the last synced batch is only in the page cache, and a power loss can lose all of it.
 */
export class LevelPowerLoss {
  /** Size of each log file at the last synced batch. */
  readonly #synced = new Map<string, number>();
  readonly #stop: () => void;

  /** Begins to watch all Level databases of this process. Call it before they are opened. */
  constructor() {
    const synced = this.#synced;
    const prototype = Level.prototype as unknown as { batch: Write };
    const write = prototype.batch;
    prototype.batch = async function (operations, options) {
      await write.call(this, operations, options);
      if ((options as { sync?: boolean } | undefined)?.sync !== true) return;
      // The location leads through a descriptor.
      const directory = realpathSync.native(this.location);
      for (const name of readdirSync(directory)) {
        const path = join(directory, name);
        if (isLog(name)) synced.set(path, statSync(path).size);
      }
    };
    this.#stop = () => void (prototype.batch = write);
  }

  /** Copies a directory with Level databases as a power loss at this moment would leave it. */
  async copy(from: string, to: string): Promise<void> {
    await cp(from, to, { recursive: true });
    const source = realpathSync.native(from);
    for (const path of await readdir(to, { recursive: true })) {
      if (isLog(path)) await truncate(join(to, path), this.#synced.get(join(source, path)) ?? 0);
    }
  }

  stop(): void {
    this.#stop();
  }
}

function isLog(path: string): boolean {
  return /(?:^|[/\\])\d+\.log$/.test(path);
}
