import fs, { fstatSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, open, writeFile, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

interface Entry {
  readonly inode: number;
  readonly isDirectory: boolean;
}

type Sync = (this: FileHandle) => Promise<void>;

/**
 * Shows what a power loss leaves of real files in the worst case: the contents of each file at its last sync, and the
 * entries of each directory at its last sync. It sees only syncs through `FileHandle`, `fs.fsync` and `fs.fdatasync`, and
 * is meant for small trees.
 */
export class PowerLoss {
  /** Called after each sync, so that a test can `copy` what a power loss at that moment leaves. */
  afterSync: () => Promise<void> = () => Promise.resolve();
  readonly #root: string;
  readonly #losesContents: boolean;
  readonly #contents = new Map<number, Buffer>();
  readonly #entries = new Map<number, ReadonlyMap<string, Entry>>();
  #stop: () => void = () => undefined;

  private constructor(root: string, losesContents: boolean) {
    this.#root = root;
    this.#losesContents = losesContents;
  }

  /**
   * Begins to watch a directory. Everything that is in it now counts as durable.
   * @param options `losesContents: false` is for files that native code syncs, such as those of LevelDB: only entries of
   * directories are lost
   */
  static async watch(
    root: string,
    { losesContents = true }: { readonly losesContents?: boolean } = {},
  ): Promise<PowerLoss> {
    const watch = new PowerLoss(root, losesContents);
    for (const path of pathsUnder(root)) watch.#note(path)();
    const probe = await open(root);
    await probe.close();
    const prototype = Object.getPrototypeOf(probe) as { sync: Sync; datasync: Sync };
    const { sync, datasync } = prototype;
    const { fsync, fdatasync } = fs;
    const watched = (original: Sync): Sync =>
      function () {
        return watch.#sync(this.fd, () => original.call(this));
      };
    const watchedCall = (original: typeof fsync) => (descriptor: number, done: (error: unknown) => void) => {
      watch.#sync(descriptor, () => promisify(original)(descriptor)).then(() => done(null), done);
    };
    Object.assign(prototype, { sync: watched(sync), datasync: watched(datasync) });
    Object.assign(fs, { fsync: watchedCall(fsync), fdatasync: watchedCall(fdatasync) });
    watch.#stop = () => {
      Object.assign(prototype, { sync, datasync });
      Object.assign(fs, { fsync, fdatasync });
    };
    return watch;
  }

  /** Creates the directory `to` as a power loss at this moment would leave the watched one. */
  async copy(to: string): Promise<void> {
    // The copy may be below the watched directory, and its files may get inodes that were removed.
    const contents = this.#losesContents ? this.#contents : this.#currentContents();
    await this.#copy(lstatSync(this.#root).ino, { to, contents });
  }

  stop(): void {
    this.#stop();
  }

  async #sync(descriptor: number, run: () => Promise<void>): Promise<void> {
    // Data that is written during the sync may be lost.
    const note = this.#noteInode(fstatSync(descriptor).ino);
    await run();
    note();
    await this.afterSync();
  }

  async #copy(
    directory: number,
    { to, contents }: { readonly to: string; readonly contents: ReadonlyMap<number, Buffer> },
  ): Promise<void> {
    await mkdir(to);
    for (const [name, { inode, isDirectory }] of this.#entries.get(directory) ?? []) {
      const path = join(to, name);
      if (isDirectory) await this.#copy(inode, { to: path, contents });
      else await writeFile(path, contents.get(inode) ?? Buffer.alloc(0));
    }
  }

  #currentContents(): ReadonlyMap<number, Buffer> {
    const contents = new Map(this.#contents);
    for (const path of pathsUnder(this.#root)) {
      const stats = lstatSync(path);
      if (stats.isFile()) contents.set(stats.ino, readFileSync(path));
    }
    return contents;
  }

  #noteInode(inode: number): () => void {
    for (const path of pathsUnder(this.#root)) if (lstatSync(path).ino === inode) return this.#note(path);
    return () => undefined;
  }

  /** Reads a file or directory. The returned function records that what was read is durable. */
  #note(path: string): () => void {
    const stats = lstatSync(path);
    if (!stats.isDirectory()) {
      const content = readFileSync(path);
      return () => void this.#contents.set(stats.ino, content);
    }
    const entries = readdirSync(path).map((name): [string, Entry] => {
      const entry = lstatSync(join(path, name));
      return [name, { inode: entry.ino, isDirectory: entry.isDirectory() }];
    });
    return () => void this.#entries.set(stats.ino, new Map(entries));
  }
}

function* pathsUnder(path: string): Generator<string> {
  yield path;
  if (!lstatSync(path).isDirectory()) return;
  for (const name of readdirSync(path)) yield* pathsUnder(join(path, name));
}
