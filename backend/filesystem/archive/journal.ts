import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from '@node-rs/crc32';
import { ByteReader, ByteWriter } from '../../../base/bytes/byte_codec.ts';
import { syncDirectory } from '../../../base/files/durable_files.ts';
import { asBuffer } from '../../../s3db/key_bytes.ts';
import { readEntry, writeEntry, type Entry } from './entries.ts';

/** A file with the entries that follow the index `after`. */
export interface JournalFile {
  readonly chain: number;
  readonly after: number;
}

interface JournalFolder {
  readonly path: string;
  confirmPlace(): Promise<void>;
}

const headBytes = 8;
/** A file is read as a whole. */
const fileBytes = 4 * 1024 * 1024;

export function journalName({ chain, after }: JournalFile): string {
  return `${String(chain).padStart(4, '0')}-${String(after).padStart(12, '0')}.journal`;
}

/** Returns the files of the journal among these names, oldest first. */
export function journalsAmong(names: readonly string[]): JournalFile[] {
  return names
    .flatMap((name) => {
      const [, chain, after] = /^(\d+)-(\d+)\.journal$/.exec(name) ?? [];
      return chain === undefined ? [] : { chain: Number(chain), after: Number(after) };
    })
    .sort((a, b) => a.chain - b.chain || a.after - b.after);
}

/** Returns the entries of a file, up to the first that is torn or damaged. */
export function entriesOfJournal(file: Uint8Array): Entry[] {
  const bytes = asBuffer(file);
  const entries: Entry[] = [];
  for (let at = 0; at + headBytes < bytes.length;) {
    const end = at + headBytes + bytes.readUInt32LE(at + 4);
    if (end > bytes.length || crc32(bytes.subarray(at + 4, end)) !== bytes.readUInt32LE(at)) break;
    entries.push(readEntry(new ByteReader(bytes.subarray(at + headBytes, end))));
    at = end;
  }
  return entries;
}

/**
 * Appends entries to files that are never renamed or merged. So whoever lists the folder and copies it later gets all that
 * was appended before the listing. Only one `append` or `endFile` may run at a time; `sync` may run beside them.
 */
export class JournalWriter {
  readonly #folder: JournalFolder;
  readonly #chain: number;
  #file: FileHandle | undefined;
  #sizeBytes = 0;
  #isDirty = false;
  /** Whether the file's name is durable, or a sync of it has begun. */
  #isListed = true;
  /** Stays rejected after a failure, because a later sync could succeed without the lost pages. */
  #synced = Promise.resolve();

  constructor(folder: JournalFolder, chain: number) {
    this.#folder = folder;
    this.#chain = chain;
  }

  /** Resolves with the size of the entry, which is durable after the next `sync`. */
  async append(entry: Entry): Promise<number> {
    if (this.#sizeBytes >= fileBytes) await this.endFile();
    const file = this.#file ?? (await this.#beginFile(entry.position.index - 1));
    const bytes = encodeRecord(entry);
    for (let at = 0; at < bytes.length;) at += (await file.write(bytes, at)).bytesWritten;
    this.#sizeBytes += bytes.length;
    this.#isDirty = true;
    return bytes.length;
  }

  sync(): Promise<void> {
    const file = this.#file;
    if (this.#isDirty && file !== undefined) this.#synced = this.#synced.then(() => file.datasync());
    if (!this.#isListed) this.#synced = this.#synced.then(() => syncDirectory(this.#folder.path));
    [this.#isDirty, this.#isListed] = [false, true];
    return this.#synced;
  }

  /** Syncs the last file of a process that may have been killed. Otherwise a power cut could leave a gap before our files. */
  async syncFormer(former: JournalFile): Promise<void> {
    await using file = await open(join(this.#folder.path, journalName(former)), 'r+');
    await file.datasync();
    await syncDirectory(this.#folder.path);
  }

  /** Syncs and closes the current file. The next entry begins another. */
  async endFile(): Promise<void> {
    const [file, synced] = [this.#file, this.sync()];
    [this.#file, this.#sizeBytes] = [undefined, 0];
    await synced.finally(() => file?.close());
  }

  async #beginFile(after: number): Promise<FileHandle> {
    await this.#folder.confirmPlace();
    // If the file exists, it is that of another process which has taken the store over.
    this.#file = await open(join(this.#folder.path, journalName({ chain: this.#chain, after })), 'wx', 0o600);
    this.#isListed = false;
    return this.#file;
  }
}

function encodeRecord(entry: Entry): Buffer {
  let sizeBytes = 64;
  for (const one of entry.operations)
    sizeBytes += 8 + one.key.length + (one.type === 'put' ? one.value.length : 0);
  const out = new ByteWriter(sizeBytes);
  out.u64(0n);
  writeEntry(out, entry);
  const bytes = asBuffer(out.finish());
  bytes.writeUInt32LE(bytes.length - headBytes, 4);
  bytes.writeUInt32LE(crc32(bytes.subarray(4)));
  return bytes;
}
