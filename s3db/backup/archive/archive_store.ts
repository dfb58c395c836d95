/** Where the files of an archive are kept: a directory or a bucket. */
export interface ArchiveStore {
  /** Path or URL, for messages. */
  readonly location: string;
  /** Returns the names of all files, in any order. */
  list(): Promise<readonly string[]>;
  /** Returns the bytes of a file, or undefined if it doesn't exist. */
  get(name: string): Promise<Uint8Array | undefined>;
  /** Stores a file completely or not at all. It is durable when this resolves. */
  put(name: string, bytes: Uint8Array): Promise<void>;
  /** Deletes a file if it exists. */
  delete(name: string): Promise<void>;
}

/** The store or the database failed. Another attempt may succeed. */
export class ArchiveUnavailableError extends Error {
  override readonly name = 'ArchiveUnavailableError';
}

/** The archive can't be used for what was asked. Another attempt would fail too. */
export class ArchiveRefusedError extends Error {
  override readonly name: string = 'ArchiveRefusedError';
}

/** A file of the archive is missing or is not what was written. */
export class ArchiveDamagedError extends ArchiveRefusedError {
  override readonly name = 'ArchiveDamagedError';
}

/**
 * Start of the content IDs of an archive's files on the shard nodes. Other IDs are hashes of random bytes. The zeros put
 * the archive first in every scan, repair and rebalancing.
 */
export const archivePrefix: Uint8Array = Buffer.from('\0\0\0\0s3da');
