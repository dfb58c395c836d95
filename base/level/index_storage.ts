/** An ordered map on disk for the shard index. Keys are ordered by their bytes. */
export interface IndexStorage {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  /** Applies all operations atomically. Durable when it resolves. */
  write(operations: readonly IndexOperation[]): Promise<void>;
  /** Yields the entries from `from` (inclusive) to `to` (exclusive) in order, as they were when the iteration began. */
  entries(range: {
    readonly from: Uint8Array;
    readonly to: Uint8Array;
  }): AsyncIterable<readonly [Uint8Array, Uint8Array]>;
  /** Deletes all entries. */
  clear(): Promise<void>;
  close(): Promise<void>;
  /** Closes the map and deletes its files. */
  destroy(): Promise<void>;
}

/** Sets a key, or deletes it if `value` is undefined. */
export interface IndexOperation {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}
