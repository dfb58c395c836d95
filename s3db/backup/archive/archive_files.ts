import { subtle } from 'node:crypto';
import { ByteReader, ByteWriter } from '../../../base/bytes/byte_codec.ts';
import { bytesEqual } from '../../key_bytes.ts';
import { ArchiveDamagedError, ArchiveRefusedError, type ArchiveStore } from './archive_store.ts';
import { readJson, writeJson } from './feed_messages.ts';

interface FileHead {
  readonly name: string;
  readonly cluster: string;
  readonly database: string;
}

const magic = Buffer.from('s3dbarch');
const format = 1;
const digestBytes = 32;

/**
 * Reads and writes the files of one archive. Each file has a checksum, and says what its name is and whose history it
 * belongs to. The first file or database that is seen decides which history that must be.
 */
export class ArchiveFiles {
  readonly store: ArchiveStore;
  readonly #cluster: string;
  #database: string | undefined;

  /** @param cluster ID in `cluster.secret`, which stays the same across restores */
  constructor(store: ArchiveStore, cluster: string) {
    this.store = store;
    this.#cluster = cluster;
  }

  /** ID of the archived database. Known after the first `read` or `checkDatabase`. */
  get database(): string {
    if (this.#database === undefined) throw new Error('the database of the archive is not known yet');
    return this.#database;
  }

  /** @throws ArchiveRefusedError if the archive holds the history of another database than the running one */
  checkDatabase(database: string): void {
    this.#database ??= database;
    if (database === this.#database) return;
    throw new ArchiveRefusedError(
      `${this.store.location} holds the history of database ${this.#database}, but the running one is ${database}: ` +
        'it was restored, recovered or emptied since; archive it to a new directory or prefix',
    );
  }

  async write(name: string, payload: Uint8Array): Promise<void> {
    const out = new ByteWriter(payload.length + 512);
    out.raw(magic);
    out.u8(format);
    writeJson(out, { name, cluster: this.#cluster, database: this.database } satisfies FileHead);
    out.raw(payload);
    out.raw(new Uint8Array(digestBytes));
    const bytes = out.finish();
    bytes.set(await digestOf(bytes.subarray(0, -digestBytes)), bytes.length - digestBytes);
    await this.store.put(name, bytes);
  }

  /**
   * Returns the payload of a file.
   * @throws ArchiveDamagedError, ArchiveRefusedError
   */
  async read(name: string): Promise<Uint8Array> {
    const path = `${this.store.location}/${name}`;
    const bytes = await this.store.get(name);
    if (bytes === undefined) throw new ArchiveDamagedError(`${path} is missing`);
    const body = bytes.subarray(0, -digestBytes);
    if (!bytesEqual(await digestOf(body), bytes.subarray(-digestBytes))) {
      throw new ArchiveDamagedError(`${path} is damaged: its checksum does not match`);
    }
    const input = new ByteReader(body);
    if (!bytesEqual(input.raw(magic.length), magic) || input.u8() !== format) {
      throw new ArchiveRefusedError(`${path} has a format that this version of s3d does not support`);
    }
    const head = readJson(input) as FileHead;
    if (head.name !== name) throw new ArchiveDamagedError(`${path} was written as ${head.name}`);
    this.#checkOrigin(path, head);
    return input.raw(input.remaining);
  }

  #checkOrigin(path: string, { cluster, database }: FileHead): void {
    if (cluster !== this.#cluster) {
      throw new ArchiveRefusedError(
        `${path} belongs to another cluster: ${cluster}, but cluster.secret says ${this.#cluster}`,
      );
    }
    this.#database ??= database;
    if (database !== this.#database) {
      throw new ArchiveRefusedError(
        `${path} belongs to another history: database ${database}, but other files belong to ${this.#database}`,
      );
    }
  }
}

/** A file has megabytes, so it is hashed in the thread pool while this thread serves clients. */
async function digestOf(body: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await subtle.digest('SHA-256', body as Uint8Array<ArrayBuffer>));
}
