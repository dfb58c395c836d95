import type { Batch, Condition, Operation } from '../s3db/database.ts';

/** Only a large body from a quick client has chunks of this size. */
export const largeChunkBytes = 480 * 1024;

/**
 * Stores the content of objects for the engine. It knows nothing of object keys or versions: content is found only by
 * its locator, and is never changed in place.
 */
export interface DataStore {
  /**
   * Stores `body` under an ID that was created for this write. Resolves when the bytes are durable. If `body` throws or
   * the signal aborts, the bytes stored so far are removed and the error is rethrown. A chunk of `body` is valid only
   * until the next one is requested.
   */
  write(
    id: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: WriteContentOptions,
  ): Promise<WrittenContent>;
  /**
   * Reads the bytes in `range` (default: all). Bytes are verified before they are yielded. The caller may keep the
   * yielded chunks. Rejects before the first byte if the content is not available at all.
   * @throws ContentMissingError when the file isn't where the locator says, or too many shards aren't. The content may
   *   have moved: re-read the metadata before treating it as lost.
   * @throws ContentDamagedError when the file is damaged, or too many shards are.
   * @throws UnavailableError when too few nodes answer.
   */
  read(locator: Locator, options?: ReadContentOptions): Promise<AsyncIterable<Uint8Array>>;
  /**
   * Removes the content. Removing missing content is not an error. What can't be removed now is removed later: the
   * returned operations queue this, and belong in the batch that deletes the content's row.
   */
  remove(locator: Locator): Promise<readonly Operation[]>;
  /**
   * Starts to repair content that was read wrong although each block had the right CRC. Only bytes that pass `isRight`
   * are written. `onRight` is called once no wrong bytes are left, and must not throw. Absent if the store has no redundancy.
   */
  heal?(id: ContentId, isRight: ContentCheck, onRight?: () => Promise<void>): void;
  /** Returns whether the content has all its redundancy on disks that work now. Absent if the store has none. */
  isWhole?(locator: Locator): Promise<boolean>;
  /** Returns whether the locator contains the content itself. Absent: never. */
  isInline?(locator: Locator): boolean;
  /** Returns whether a write in this class would store the content as it is stored now. Absent: always. */
  isStoredAs?(locator: Locator, storageClass: string): boolean;
  /**
   * Prepares stored content for a new place in the metadata. The returned rows belong in that batch: with them, a job that
   * walks over the versions to change their code can't miss the content. Absent: it needs none.
   * @param options.isRetry whether an earlier batch has failed, possibly because of these conditions
   */
  adopt?(
    locators: readonly Locator[],
    options: { readonly storageClass: string; readonly isRetry: boolean },
  ): Promise<Batch & { readonly isStoredAlike: boolean }>;
  close(): Promise<void>;
}

/** Reads a range of the stored bytes. */
export type ReadStored = (range: ContentRange) => Promise<AsyncIterable<Uint8Array>>;

/** Reads all stored bytes through `read`, and returns whether they are those that were written. */
export type ContentCheck = (read: ReadStored) => Promise<boolean>;

/**
 * Unique ID of written content: the SHA-256 (32 bytes) over bucket name, object key and a unique ID of the write, each
 * preceded by its length.
 */
export type ContentId = Uint8Array;

export interface WriteContentOptions {
  /** Whether even small content is kept out of the metadata. */
  readonly avoidsInline?: boolean;
  /** Length of the content, if known in advance. Small content can then use small blocks. */
  readonly sizeBytes?: number;
  /**
   * Selects how the content is stored, if the store supports several ways. Unknown classes are stored like the default.
   */
  readonly storageClass?: string;
  readonly signal?: AbortSignal;
}

export interface WrittenContent {
  readonly locator: Locator;
  readonly sizeBytes: number;
  /**
   * Conditions that must be in the same metadata batch as the row with the locator, together with `operations`. They
   * require that the epoch under which the content was written hasn't ended, because after that an audit may delete the
   * content as an orphan. The operations queue the repair of missing shards.
   */
  readonly conditions: readonly Condition[];
  readonly operations: readonly Operation[];
}

export interface ReadContentOptions {
  readonly range?: ContentRange;
  readonly signal?: AbortSignal;
}

/** Range from byte `offset` to `offset + lengthBytes - 1`. It must lie within the content. */
export interface ContentRange {
  readonly offset: number;
  readonly lengthBytes: number;
}

/**
 * Location of the content: versioned CBOR that only the store that created it can read. The engine keeps it in the
 * content's row. It may contain small content itself. Otherwise, it is smaller than a kilobyte.
 */
export type Locator = Uint8Array;

/** The content isn't where its locator says: its file is missing there, or too many of its shards are. */
export class ContentMissingError extends Error {
  override readonly name = 'ContentMissingError';
}

/** The content was found, but its file is damaged, or too many of its shards are. */
export class ContentDamagedError extends Error {
  override readonly name = 'ContentDamagedError';
}

/** Each block had the right CRC, but the content has a wrong checksum, or can't be decrypted or decompressed. */
export class ContentMismatchError extends ContentDamagedError {}
