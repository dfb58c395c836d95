import { crc32 } from 'node:zlib';
import type { Disk } from './disk.ts';
import { asUnreadable, damaged, UnreadableError } from './errors.ts';
import type { Hashes } from './hashes.ts';
import type { Peek } from './peek_thread.ts';
import {
  firstReadBytes,
  legacyVersion,
  locateInline,
  metadataEnd,
  parseVersions,
  type DiskVersion,
  type Extent,
  type SeenEntries,
} from './xl_meta.ts';

/** Returns a checksum of the beginning of an `xl.meta`, which has the length of its metadata and its newest versions. */
export function stampOf(start: Uint8Array): number {
  return crc32(start.subarray(0, firstReadBytes));
}

export interface ReadOptions {
  readonly folder: string;
  readonly hashes: Hashes;
  /** Saves the first read. */
  readonly peek?: Peek | undefined;
  readonly seen?: SeenEntries;
}

/** The `xl.meta` of one key on one disk. */
export class KeyFile {
  readonly versions: readonly DiskVersion[];
  readonly #disk: Disk;
  readonly #path: string;
  /** The beginning of the file, with all metadata. */
  readonly #start: Buffer;
  #inline: Promise<Map<string, Extent>> | undefined;

  private constructor(disk: Disk, file: { path: string; start: Buffer; versions: readonly DiskVersion[] }) {
    this.#disk = disk;
    this.#path = file.path;
    this.#start = file.start;
    this.versions = file.versions;
  }

  /**
   * Returns undefined if the folder is no key on this disk.
   * @throws UnreadableError
   */
  static async read(disk: Disk, { folder, hashes, peek, seen }: ReadOptions): Promise<KeyFile | undefined> {
    const path = `${folder}/xl.meta`;
    if (peek !== undefined && peek.file === undefined) return undefined;
    let start =
      peek?.file === undefined
        ? await disk.read(path, { offset: 0, lengthBytes: firstReadBytes })
        : Buffer.from(peek.file.buffer, peek.file.byteOffset, peek.file.length);
    if (start === undefined) {
      const isLegacy = (await disk.stat(`${folder}/xl.json`))?.isFile === true;
      return isLegacy
        ? new KeyFile(disk, { path, start: Buffer.alloc(0), versions: [legacyVersion()] })
        : undefined;
    }
    try {
      const lengthBytes = metadataEnd(start);
      if (start.length === firstReadBytes && lengthBytes > firstReadBytes)
        start = (await disk.read(path, { offset: 0, lengthBytes })) ?? start;
      return new KeyFile(disk, { path, start, versions: await parseVersions(start, { hashes, seen }) });
    } catch (error) {
      const { reason, message } = asUnreadable(error);
      throw new UnreadableError(reason, `${disk.root}/${path}: ${message}`);
    }
  }

  get stamp(): number {
    return stampOf(this.#start);
  }

  /** Approximate memory that this takes. */
  get memoryBytes(): number {
    return this.#start.length + 600 * (1 + this.versions.length);
  }

  /** Returns where a version's shard lies in this file, if it does. */
  async inlineShard(versionId: string): Promise<Extent | undefined> {
    this.#inline ??= locateInline(metadataEnd(this.#start), (extent) => this.bytes(extent));
    try {
      return (await this.#inline).get(versionId);
    } catch (error) {
      this.#inline = undefined;
      throw error;
    }
  }

  /** Returns bytes of the file, fewer at its end. */
  async bytes({ offset, lengthBytes }: Extent): Promise<Buffer> {
    if (this.#start.length < firstReadBytes || offset + lengthBytes <= this.#start.length)
      return this.#start.subarray(offset, offset + lengthBytes);
    const bytes = await this.#disk.read(this.#path, { offset, lengthBytes });
    if (bytes === undefined) throw damaged(`${this.#disk.root}/${this.#path} has vanished`);
    return bytes;
  }
}
