import type { LogPoint } from '../wal/append_log.ts';

/**
 * Storage for shards on one node. A shard is one of the pieces that erasure coding makes of an object; it is stored as
 * a sequence of blocks. Implemented by `ShardStore` on an `AppendLog`; other nodes access it through `transport/`.
 */
export interface ShardStorage {
  /**
   * Stores one shard. `body` is cut into blocks of `blockSizeBytes` (the last may be shorter). Blocks of other puts may
   * be stored between them. Resolves only when everything is durable. If the body throws, the put has no visible
   * effect. A second put of the same shard replaces the first one when it completes. If `signal` aborts, the shard is not
   * stored, unless its last record was already being written. Chunks that are lent from the buffer pool go back to it.
   */
  put(
    shard: ShardKey,
    options: PutOptions,
    body: AsyncIterable<Uint8Array>,
    signal?: AbortSignal,
  ): Promise<ShardStat>;
  /**
   * Reads the bytes of `range` (default: all). Every block is checked before any of its bytes is yielded.
   * @throws ShardNotFoundError before the first byte; ShardDamagedError if a block fails its checks.
   */
  get(
    shard: ShardKey,
    range?: ByteRange,
  ): Promise<{ readonly stat: ShardStat; readonly body: AsyncIterable<Uint8Array> }>;
  stat(shard: ShardKey): Promise<ShardStat | undefined>;
  /** Deletes a shard durably. Resolves with whether it existed; deleting a missing shard is not an error. */
  delete(shard: ShardKey, options?: DeleteOptions): Promise<boolean>;
  /** Lists shards after `startAfter`, ordered by content ID, then index. Used for repair and audits. */
  scan(options: { readonly startAfter?: ShardKey; readonly limit: number }): Promise<readonly ShardStat[]>;
  /**
   * Lists shards of the epoch `since` and later ones, in the order of `scan`. Each call reads a limited part of the index,
   * so it may find few shards or none although there are more.
   */
  scanRecent(options: RecentScan): Promise<RecentShards>;
  usage(): Promise<StorageUsage>;
  /**
   * Returns the lineage mark of the store, which identifies the metadata that last used it; undefined if there is none.
   * With `change`, first changes the mark to `change.to`, but only if it is `change.from`. The returned mark is
   * durable.
   */
  mark(change?: MarkChange): Promise<LineageMark | undefined>;
  readonly background: BackgroundStorage;
}

/** Limits for the shards of one call of `BackgroundStorage`. */
export const maxBatchShards = 1024;
export const maxBatchBytes = 16 * 1024 * 1024;

/**
 * Calls for repair and rebalancing. The node slows them down to the rate of its disk, and doesn't count them as the work
 * of clients. Answers are in the order of the shards that were given.
 */
export interface BackgroundStorage extends Pick<ShardStorage, 'get' | 'put'> {
  statMany(shards: readonly ShardKey[]): Promise<readonly (ShardStat | undefined)[]>;
  /** Reads and checks whole shards. Undefined stands for one that is missing, damaged or of another size. */
  getMany(shards: readonly WantedShard[], signal?: AbortSignal): Promise<readonly (WholeShard | undefined)[]>;
  /**
   * Resolves when all shards are durable. After an error, some of them may be stored, each of them completely. Pieces
   * that are lent by the buffer pool may be gone afterwards.
   */
  putMany(shards: readonly NewShard[], signal?: AbortSignal): Promise<void>;
  /**
   * Lists shards in the order in which they lie on the disk. It is only a hint for the order of other work: it may list
   * deleted shards and leave out damaged ones. Undefined if the order doesn't matter for this disk, or the node is older.
   */
  scanLog(scan: LogScan): Promise<LogPage | undefined>;
}

export interface LogScan {
  /** The `next` of an earlier page. The log begins at segment 0 and offset 0. */
  readonly from: LogPoint;
  /** Maximum number of shards. With 0, the call doesn't use the disk. */
  readonly limit: number;
}

export interface LogPage {
  /** A page can be short or empty without being the last. */
  readonly shards: readonly ShardKey[];
  /** Undefined at the end of the log. */
  readonly next: LogPoint | undefined;
  /** Estimated number of live shards from `from` to the end of the log. */
  readonly shardsLeft: number;
}

export interface WantedShard extends ShardKey {
  readonly sizeBytes: number;
}

export interface WholeShard {
  readonly epoch: bigint;
  readonly pieces: readonly Uint8Array[];
}

export interface NewShard extends ShardStat, WholeShard {}

/** A point in the history of a cluster's metadata. */
export interface LineageMark {
  /** ID of the history: 16 bytes as 32 hex digits. */
  readonly lineage: string;
  /** Position in the history: an unsigned 64-bit number that grows and is never repeated within a lineage. */
  readonly point: bigint;
}

export interface MarkChange {
  readonly from: LineageMark | undefined;
  readonly to: LineageMark;
}

export interface ShardKey {
  /** ID of the object's content, 32 bytes: a hash of the bucket, the object key and a unique ID of the write. */
  readonly contentId: Uint8Array;
  /** Shard index, 0 to 255. */
  readonly index: number;
}

export interface RecentScan {
  readonly since: bigint;
  readonly startAfter?: ShardKey;
}

export interface RecentShards {
  readonly shards: readonly ShardStat[];
  /** Value of `startAfter` for the next call. Undefined at the end of the index. */
  readonly next?: ShardKey | undefined;
}

export interface PutOptions {
  /**
   * Epoch in which a gateway wrote the shard. After the end of this epoch, the audit for orphans deletes the shard if
   * no metadata references it.
   */
  readonly epoch: bigint;
  readonly blockSizeBytes: number;
}

export interface DeleteOptions {
  /**
   * Deletes the shard only if it was written in this epoch. Otherwise, another put has replaced it meanwhile: the shard
   * stays, and `delete` returns false.
   */
  readonly epoch?: bigint;
}

/** Range of a shard: bytes `offset` to `offset + lengthBytes - 1`. */
export interface ByteRange {
  readonly offset: number;
  readonly lengthBytes: number;
  /** About how many bytes after the range the caller will ask for next. A hard disk reads them ahead. Default 0. */
  readonly followingBytes?: number | undefined;
}

export interface ShardStat extends ShardKey {
  readonly sizeBytes: number;
  readonly blockSizeBytes: number;
  readonly epoch: bigint;
}

export interface StorageUsage {
  /** Total size of all live shards. */
  readonly liveBytes: number;
  /** Total size of all segments on disk. */
  readonly usedBytes: number;
  readonly freeBytes: number;
  readonly shards: number;
  /** True while the node may have lost shards without the metadata saying so. Earlier versions don't report it. */
  readonly isUnchecked?: true;
}
