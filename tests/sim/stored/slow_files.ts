import type { DirectoryLock, File, FileSystem } from '../../../base/files/file_system.ts';

/** A file system whose syncs take simulated time. A crash during that time can lose any subset of what is unsynced. */
export class SlowFiles implements FileSystem {
  readonly #files: FileSystem;
  /** Resolves when the next sync may begin. */
  readonly #sync: () => Promise<void>;

  constructor(files: FileSystem, sync: () => Promise<void>) {
    this.#files = files;
    this.#sync = sync;
  }

  async open(path: string, mode: 'read' | 'write' | 'create'): Promise<File> {
    const file = await this.#files.open(path, mode);
    const dataSync = async (): Promise<void> => {
      await this.#sync();
      await file.dataSync();
    };
    return {
      read: (target, position) => file.read(target, position),
      write: (pieces, position) => file.write(pieces, position),
      dataSync,
      writeDurably: async (pieces, position) => {
        await file.write(pieces, position);
        await dataSync();
      },
      truncate: (sizeBytes) => file.truncate(sizeBytes),
      size: () => file.size(),
      close: () => file.close(),
    };
  }

  makeDirectory(path: string): Promise<void> {
    return this.#files.makeDirectory(path);
  }

  readDirectory(path: string): Promise<readonly string[]> {
    return this.#files.readDirectory(path);
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#sync();
    await this.#files.syncDirectory(path);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#files.rename(from, to);
  }

  unlink(path: string): Promise<void> {
    return this.#files.unlink(path);
  }

  freeBytes(path: string): Promise<number> {
    return this.#files.freeBytes(path);
  }

  lock(directory: string): Promise<DirectoryLock> {
    return this.#files.lock(directory);
  }
}
