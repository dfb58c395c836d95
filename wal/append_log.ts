/**
 * A segmented, append-only log with group commit. `wal/FORMAT.md` describes the format.
 *
 * - An append resolves only after an fdatasync that covers it and all before it, unless it `defersSync`. If it rejects
 *   because the log has failed, the record may or may not exist after a restart, and the log accepts nothing more (a
 *   failed fsync is never retried).
 * - Records are read in the order in which they were appended.
 * - `read` and `scan` check every CRC before they return any data. Damage is reported; it is never returned as data and
 *   never skipped silently.
 */
export interface AppendLog {
  /**
   * Appends the records together: in the given order, without gaps, in one segment. Returns their positions in the same
   * order. Keys and payloads must not change until the promise settles.
   * @throws LogFullError if there is no space (nothing was written, and the log still works); LogFailedError once the
   * log has failed.
   */
  append(records: readonly LogRecord[], options?: AppendOptions): Promise<readonly Position[]>;
  /**
   * Reads one record.
   * @throws RecordDamagedError if the bytes at `position` fail their checks.
   */
  read(position: Position): Promise<StoredRecord>;
  /** Reads all records from `from` (default: the oldest segment) to the end that the log had when the scan began. */
  scan(from?: LogPoint, options?: ScanOptions): AsyncIterable<ScanItem>;
  /** The point after the last durable record. */
  readonly end: LogPoint;
  /** All segments, oldest first. The last one is active. */
  readonly segments: readonly SegmentInfo[];
  /** Number of fdatasyncs since the log was opened, at most one per group of appends. */
  readonly syncs: number;
  /** Whether the disk behaves like a hard disk, on which a seek costs as much as reading a megabyte. */
  readonly seeks: boolean;
  /** Returns the free space of the log's disk. */
  freeBytes(): Promise<number>;
  /** Seals the active segment and starts a new one. Resolves with the ID of the new segment. */
  roll(): Promise<number>;
  /** Deletes a sealed segment as soon as no reader uses it. */
  dropSegment(id: number): Promise<void>;
  /**
   * The error that stopped the log: a failed write or fsync, or a disk that hangs. Undefined while the log works. Every
   * later append rejects with it.
   */
  readonly failure: Error | undefined;
  close(): Promise<void>;
}

export interface AppendOptions {
  /**
   * Whether the append may use the reserve of free disk space. Set it for deletes and compaction, because they make
   * more space available. Default false.
   */
  readonly essential?: boolean;
  /**
   * Whether the records mean something only after those of earlier appends. Once such an append was refused for lack of
   * space, all later ones are refused too, until the log is opened again. Default false.
   */
  readonly inOrder?: boolean;
  /**
   * Whether to resolve as soon as the records are written. They are durable only once a later append without this option
   * has resolved, so nothing else may refer to them. Default false.
   */
  readonly defersSync?: boolean;
}

export interface ScanOptions {
  /** Whether keys and payloads are valid only until the next item is requested, which saves memory. Default false. */
  readonly transient?: boolean;
  /**
   * Called with the next records, a few hundred at most, before the first of them is yielded. The consumer can then load
   * what it needs for all of them at once.
   */
  readonly prepare?: (records: readonly Pick<StoredRecord, 'type' | 'key'>[]) => Promise<void>;
  /**
   * `use`: a sealed segment with a valid summary isn't read. The scan yields only the records in the summary, and no
   * damage. `renew`: a sealed segment without a valid summary gets one, if it is read completely and has no damage.
   */
  readonly summaries?: 'use' | 'renew' | undefined;
}

export interface LogRecord {
  /** Type from 1 to 255; its meaning is up to the owner of the log. */
  readonly type: number;
  /** Identifies what the record describes, for example a shard. At most 255 bytes. */
  readonly key: Uint8Array;
  /** Payload, optionally in pieces so that the caller need not copy it. At most 16 MiB in total. */
  readonly payload: Uint8Array | readonly Uint8Array[];
  /** CRC-32 of the payload, if the caller has computed it anyway. */
  readonly payloadCrc?: number;
}

/** Position of a record. `lengthBytes` covers header, key and payload. */
export interface Position {
  readonly segment: number;
  readonly offset: number;
  readonly lengthBytes: number;
}

/** Position between two records. */
export interface LogPoint {
  readonly segment: number;
  readonly offset: number;
}

export interface SegmentInfo {
  readonly id: number;
  /** Size in bytes. For an old segment, an estimate until a scan or `Log.checkSegments` has measured it. */
  readonly sizeBytes: number;
  readonly sealed: boolean;
}

export interface StoredRecord {
  readonly type: number;
  readonly key: Uint8Array;
  readonly payload: Uint8Array;
}

/**
 * Result of a scan: a record, or a range of bytes that cannot be read as records. `owner` is the type and key of a
 * damaged record. It is set if these two passed their check, so that only the payload is lost.
 */
export type ScanItem =
  | { readonly kind: 'record'; readonly position: Position; readonly record: StoredRecord }
  | {
      readonly kind: 'damage';
      readonly segment: number;
      readonly from: number;
      readonly to: number;
      readonly reason: string;
      readonly owner?: { readonly type: number; readonly key: Uint8Array };
    };
