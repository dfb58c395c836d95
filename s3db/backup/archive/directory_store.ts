import { randomBytes } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../../base/files/durable_files.ts';
import { freeSpaceOf } from '../../../base/files/free_space.ts';
import { makeDirectory } from '../../../base/files/durable_directories.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { ArchiveUnavailableError, type ArchiveStore } from './archive_store.ts';

/** Four times the free space at which a replica on the same disk would begin to refuse writes. */
const defaultReserveBytes = 1024 * 1024 * 1024;
const temporaryName = /^archive-[0-9a-f]{16}\.tmp$/;

/** An archive in a directory. Other files in the directory, such as backups, are left alone. */
export class DirectoryStore implements ArchiveStore {
  readonly location: string;
  readonly #reserveBytes: number;
  #isPrepared = false;

  /** @param reserveBytes free space that the archive leaves on its disk */
  constructor(directory: string, reserveBytes = defaultReserveBytes) {
    this.location = directory;
    this.#reserveBytes = reserveBytes;
  }

  async list(): Promise<readonly string[]> {
    return (await unlessMissing(readdir(this.location))) ?? [];
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    return unlessMissing(readFile(join(this.location, name)));
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    if (!this.#isPrepared) await this.#prepare();
    if ((await freeSpaceOf(this.location)) - bytes.length < this.#reserveBytes) {
      throw new ArchiveUnavailableError(
        `the disk of ${this.location} has less than ${this.#reserveBytes / 2 ** 20} MiB free: add space, or shorten [archive] window`,
      );
    }
    const temporary = join(this.location, `archive-${randomBytes(8).toString('hex')}.tmp`);
    try {
      await replaceFile(join(this.location, name), { temporary, content: bytes });
    } catch (error) {
      await rm(temporary, { force: true });
      throw error;
    }
  }

  async delete(name: string): Promise<void> {
    await rm(join(this.location, name), { force: true });
  }

  /** Creates the directory, and deletes the temporary files of a process that was killed. */
  async #prepare(): Promise<void> {
    await makeDirectory(this.location);
    for (const name of await this.list()) if (temporaryName.test(name)) await this.delete(name);
    this.#isPrepared = true;
  }
}
