/** The calls of LevelDB that `LevelStore` makes, on its own thread or on that of the database's disk. */
export interface LevelDatabase {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  /** Missing if the database is on another thread. */
  getSync?(key: Uint8Array): Uint8Array | undefined;
  rows(range: LevelRange): LevelCursor<[Uint8Array, Uint8Array]>;
  keys(range: LevelRange): LevelCursor<Uint8Array>;
  batch(operations: readonly LevelOperation[], sync: boolean): Promise<void>;
  compactRange(first: Uint8Array, last: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

/** Options of `level`. */
export interface DatabaseOptions {
  readonly cacheSize: number;
  readonly writeBufferSize: number;
  readonly compression?: boolean;
  readonly createIfMissing?: boolean;
  readonly errorIfExists?: boolean;
}

export type LevelOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

export interface LevelRange {
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
  readonly reverse?: boolean;
  readonly limit?: number;
  /** Approximate size of the rows that are read in one call on the thread pool. */
  readonly highWaterMarkBytes?: number;
}

/** A consistent view of the rows or keys of a database. */
export interface LevelCursor<T> {
  /** Returns up to `size` items; none at the end. */
  nextv(size: number): Promise<T[]>;
  /** Continues at the first key that is not before `target`. */
  seek(target: Uint8Array): void;
  close(): Promise<void>;
}
