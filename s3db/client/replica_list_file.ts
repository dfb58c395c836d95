import { randomUUID } from 'node:crypto';
import { chmod, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { replaceFile } from '../../base/files/durable_files.ts';
import { hasCode } from '../../base/system_errors.ts';
import { decodeReplicaList, isNewer, type ReplicaList } from '../cluster/replica_list.ts';

/**
 * The last known replica list on a host's disk. All processes of the host may share the file. They can work without it,
 * so its failures are warnings.
 */
export class ReplicaListFile {
  readonly path: string;
  readonly #warn: (message: string) => void;
  #saved: ReplicaList | undefined;
  #hasWarned = false;

  constructor(path: string, warn: (message: string) => void) {
    this.path = path;
    this.#warn = warn;
  }

  /** Returns the list; undefined if the file is missing or cannot be used. */
  async load(): Promise<ReplicaList | undefined> {
    try {
      const list = decodeReplicaList(await readFile(this.path));
      if (list === undefined) this.#warnOnce('is damaged and is ignored');
      return list;
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) this.#warnOnce(`cannot be read and is ignored: ${String(error)}`);
      return undefined;
    }
  }

  /**
   * Saves the list, unless the file has a newer one. Does no I/O if this list was saved last.
   * @param options.isCurrent the list comes from a linearizable read, and replaces any other
   */
  async save(list: ReplicaList, options: { readonly isCurrent?: boolean } = {}): Promise<void> {
    if (isDeepStrictEqual(list, this.#saved)) return;
    try {
      const found = await this.load();
      const isOutdated = found !== undefined && options.isCurrent !== true && isNewer(found, list);
      if (!isOutdated && !isDeepStrictEqual(list, found)) await this.#write(list);
      this.#saved = list;
      this.#hasWarned = false;
    } catch (error) {
      this.#warnOnce(`cannot be written, so the next start may not find the database: ${String(error)}`);
    }
  }

  async #write(list: ReplicaList): Promise<void> {
    const temporary = `${this.path}.${randomUUID()}.tmp`;
    await makeDirectory(dirname(this.path));
    try {
      await replaceFile(this.path, { temporary, content: `${JSON.stringify(list, undefined, 2)}\n` });
    } finally {
      await rm(temporary, { force: true });
    }
    // The list has no secrets, and a service must be able to read what an administrator's command wrote.
    await chmod(this.path, 0o644);
  }

  #warnOnce(problem: string): void {
    if (!this.#hasWarned) this.#warn(`${this.path} ${problem}`);
    this.#hasWarned = true;
  }
}
