import { stat, unlink } from 'node:fs/promises';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { unobserved, type DiskObserver } from '../../base/files/disk_observer.ts';
import type { File } from '../../base/files/file_system.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { native } from '../../base/runtime/native.ts';
import { hasCode, isNoDescriptor, isNoSpace, unlessMissing } from '../../base/system_errors.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { toHex } from '../../s3db/key_bytes.ts';
import { openLineageFile } from './open_lineage_file.ts';
import type { Operation } from '../../s3db/database.ts';
import type { LineageMark, MarkChange } from '../../shards/shard_client.ts';
import {
  ContentMissingError,
  type ContentId,
  type DataStore,
  type Locator,
  type ReadContentOptions,
  type WriteContentOptions,
  type WrittenContent,
} from '../data_store.ts';
import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { OwnedStream } from '../../base/async/owned_stream.ts';
import { inlineId, rangeWithin, readInline, writeInline } from '../distributed/inline_content.ts';
import {
  defaultBlockBytes,
  fileBytesOf,
  readBlocks,
  storedRange,
  verifyBlocks,
  writeBlocks,
  type BlockFileShape,
  type BlockRead,
} from './block_file.ts';
import {
  contentName,
  prepareDirectory,
  requireOwn,
  storedContents,
  type ContentDirectory,
  type StoredContent,
} from './content_directory.ts';
import type { DiskSpace } from './disk_space.ts';
import { DiskStatus } from './disk_status.ts';
import { NewFile, type NewFilePorts } from './new_file.ts';

type LineageFile = Awaited<ReturnType<typeof openLineageFile>>;

const contentIdBytes = 32;
/** Maximum size of a read that is tried without the thread pool. Other requests wait while it copies. */
const maxCachedReadBytes = 512 * 1024;

interface Place extends StoredContent, BlockFileShape {
  readonly sizeBytes: number;
}

interface ContentFilesOptions {
  readonly blockBytes?: number;
  /** Most bytes in one read or write of a content file, a multiple of 4 KiB. Default: 1 MiB. */
  readonly runBytes?: number | undefined;
  /** Content up to this size is stored in its locator. Default: 0. */
  readonly inlineBytes?: number;
  /** Refuses writes before the disk is full. */
  readonly space?: DiskSpace;
  readonly disk?: DiskObserver;
  /** Must be the same for all threads that use the directory. */
  readonly status?: DiskStatus;
}

/**
 * Stores content as files in which each block has a checksum, and small content inline; see FORMAT.md. Each thread has an
 * instance of its own. After a failed sync, all refuse to write, because the state of the disk is then unknown.
 */
export class ContentFiles implements DataStore {
  readonly directory: ContentDirectory;
  readonly status: DiskStatus;
  readonly #blockBytes: number;
  readonly #runBytes: number | undefined;
  readonly #inlineBytes: number;
  readonly #space: DiskSpace | undefined;
  readonly #disk: DiskObserver;
  readonly #fileSystem = new NodeFileSystem();
  readonly #newFiles: NewFilePorts;
  #closed = false;

  constructor(directory: ContentDirectory, options: ContentFilesOptions) {
    this.directory = directory;
    this.status = options.status ?? new DiskStatus();
    this.#blockBytes = options.blockBytes ?? defaultBlockBytes;
    this.#runBytes = options.runBytes;
    this.#inlineBytes = options.inlineBytes ?? 0;
    this.#space = options.space;
    this.#disk = options.disk ?? unobserved;
    const { isLocal } = directory;
    this.#newFiles = {
      disk: this.#disk,
      space: this.#space,
      isLocal,
      hasDirectIo: isLocal,
      sync: (run) => this.#sync(run),
    };
  }

  async write(
    id: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: WriteContentOptions,
  ): Promise<WrittenContent> {
    this.#assertUsable();
    if (id.length !== contentIdBytes) throw new RangeError(`a content id has 32 bytes, not ${id.length}`);
    const { sizeBytes, signal } = options;
    signal?.throwIfAborted();
    await this.#space?.requireRoom();
    const inlineBytes = (await this.#space?.hasInlineRoom()) === false ? 0 : this.#inlineBytes;
    const rest = await writeInline(id, body, { sizeBytes, signal, inlineBytes });
    return 'locator' in rest ? rest : this.#writeFile(id, rest, options);
  }

  async #writeFile(
    contentId: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: WriteContentOptions,
  ): Promise<WrittenContent> {
    const { directory } = this;
    await requireOwn(directory);
    // A release that can't read format 2 can't read inline content either.
    const format = this.#inlineBytes > 0 ? 2 : directory.format;
    const shape = { format, contentId, run: directory.run, blockBytes: this.#blockBytes };
    const temporary = `${directory.path}/tmp/${toHex(contentId)}`;
    const file = new NewFile({ final: pathOf(directory, shape), temporary }, this.#newFiles);
    try {
      const sizeBytes = await writeBlocks(file, body, { ...options, ...shape, runBytes: this.#runBytes });
      await requireOwn(directory);
      this.status.count('writes');
      return { locator: encodePlace({ ...shape, sizeBytes }), sizeBytes, conditions: [], operations: [] };
    } catch (error) {
      await file.discard();
      if (!isNoSpace(error)) throw error;
      throw this.#space?.refuse(error) ?? new UnavailableError('the disk is full', { cause: error });
    }
  }

  async read(
    locator: Locator,
    { range, signal }: ReadContentOptions = {},
  ): Promise<AsyncIterable<Uint8Array>> {
    if (this.#closed) throw new UnavailableError('the data store is closed');
    signal?.throwIfAborted();
    const inline = readInline(locator, range);
    if (inline !== undefined) return inline;
    const place = decodePlace(locator);
    const read = {
      file: place,
      range: rangeWithin(place.sizeBytes, range),
      signal,
      disk: this.#disk,
      runBytes: this.#runBytes,
    };
    const cached = this.#readCached(place, read);
    if (cached !== undefined) return cached;
    const file = await this.#openForReading(place);
    const blocks = readBlocks((target, position) => file.read(target, position), read);
    return new OwnedStream(blocks, () => file.close());
  }

  /** Reads a short range at once. Returns undefined unless all of it is in the page cache. */
  #readCached(place: Place, read: BlockRead): AsyncIterable<Uint8Array> | undefined {
    const { offset: position, lengthBytes } = storedRange(read);
    if (native === undefined || !this.directory.isLocal || lengthBytes > maxCachedReadBytes) return undefined;
    const bytes = bufferPool.take(lengthBytes);
    if (native.readCachedFile(pathOf(this.directory, place), [bytes], position)) {
      return verifyBlocks({ bytes, position }, read);
    }
    bufferPool.give(bytes.buffer);
    return undefined;
  }

  /**
   * Checks that the file of a locator is there and long enough, without reading it.
   * @throws ContentMissingError, and system errors
   */
  async requireFile(locator: Locator): Promise<void> {
    const place = decodePlace(locator);
    const { size } = await stat(pathOf(this.directory, place));
    if (size < fileBytesOf(place.sizeBytes, place.blockBytes))
      throw new ContentMissingError('the content file is shorter than its content');
  }

  isInline(locator: Locator): boolean {
    return inlineId(locator) !== undefined;
  }

  async remove(locator: Locator): Promise<readonly Operation[]> {
    if (!this.isInline(locator)) await removeIfThere(this.directory, decodePlace(locator));
    return [];
  }

  async close(): Promise<void> {
    this.#closed = true;
  }

  /**
   * Runs an operation that makes data durable. After a failed sync, no further write is allowed: the next one could
   * succeed without having written the data. If a file could only not be opened, nothing was synced.
   */
  async #sync(write: () => Promise<void>): Promise<void> {
    try {
      await this.#disk.timed('sync', write);
    } catch (error) {
      if (!isNoSpace(error) && !isNoDescriptor(error)) this.status.fail(error);
      throw error;
    }
  }

  async #openForReading(place: Place): Promise<File> {
    try {
      return await this.#fileSystem.open(pathOf(this.directory, place), 'read');
    } catch (error) {
      if (!hasCode(error, 'ENOENT', 'ENOTDIR')) throw error;
      throw new ContentMissingError(`no file holds content ${toHex(place.contentId)}`, { cause: error });
    }
  }

  #assertUsable(): void {
    if (this.#closed) throw new UnavailableError('the data store is closed');
    const cause = this.status.failure;
    if (cause !== undefined) {
      throw new UnavailableError('the disk failed; nothing is written until s3d is restarted', { cause });
    }
  }
}

/** The content files in the thread that owns their directory, with what the audit needs. */
export class FileDataStore extends ContentFiles {
  readonly #lineage: LineageFile;

  private constructor(
    directory: ContentDirectory,
    options: ContentFilesOptions & { readonly lineage: LineageFile },
  ) {
    super(directory, options);
    this.#lineage = options.lineage;
  }

  /** Opens the store. The caller must ensure that no other process has the directory open. */
  static async open(path: string, options: ContentFilesOptions = {}): Promise<FileDataStore> {
    const directory = await prepareDirectory(path);
    return new FileDataStore(directory, { ...options, lineage: await openLineageFile(directory.path) });
  }

  /**
   * Returns the directory's lineage mark, which is stored in `lineage.json`. With `change`, first replaces it if it
   * equals `change.from`.
   */
  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    await requireOwn(this.directory);
    return this.#lineage.mark(change);
  }

  /** Returns whether the store had no content before this start. */
  async isEmpty(): Promise<boolean> {
    for await (const _ of this.earlierContents()) return false;
    return true;
  }

  /** Yields the content that was stored before this start, directory by directory. */
  async *earlierContents(): AsyncIterable<StoredContent> {
    for await (const stored of storedContents(this.directory.path))
      if (stored.run < this.directory.run) yield stored;
  }

  /** Removes content that no locator references. */
  async removeStored(stored: StoredContent): Promise<void> {
    await removeIfThere(this.directory, stored);
  }
}

function pathOf(directory: ContentDirectory, stored: StoredContent): string {
  return `${directory.path}/${contentName(stored)}`;
}

async function removeIfThere(directory: ContentDirectory, stored: StoredContent): Promise<void> {
  await requireOwn(directory);
  await unlessMissing(unlink(pathOf(directory, stored)), 'ENOTDIR');
}

function encodePlace({ format, ...fields }: Place): Locator {
  return encodeRecord(format, fields);
}

function decodePlace(locator: Locator): Place {
  const fields = decodeRecord(locator, { kind: 'file locator', newest: 2 });
  return {
    format: fields.version === 1 ? 1 : 2,
    contentId: fields.bytes('contentId'),
    run: fields.integer('run'),
    sizeBytes: fields.integer('sizeBytes'),
    blockBytes: fields.integer('blockBytes'),
  };
}
