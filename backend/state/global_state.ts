import type { Batch, ReadOptions, ScanPage, ScanRequest, WriteOptions } from '../../s3db/database.ts';

/**
 * Metadata store that all gateways (S3 servers) share: buckets, objects, versions and uploads. Throws the errors of
 * `s3db/errors.ts`. Implemented by `LocalState` (LevelDB, one process) and `DistributedState` (s3db).
 */
export interface GlobalState {
  get(table: Table, key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined>;
  set(table: Table, key: Uint8Array, value: Uint8Array): Promise<void>;
  delete(table: Table, key: Uint8Array): Promise<void>;
  exists(table: Table, key: Uint8Array, options?: ReadOptions): Promise<boolean>;
  /** Yields the keys under a prefix in order. Pages are fetched as needed. */
  listKeys(table: Table, prefix: Uint8Array): AsyncIterable<Uint8Array>;
  scan(request: ScanRequest & { readonly table: Table }, options?: ReadOptions): Promise<ScanPage>;
  /**
   * Applies all operations or none.
   * @throws ConditionFailedError, UnavailableError, UnknownOutcomeError
   * @throws InvalidRequestError if it writes a key of table `state` that keys.ts doesn't declare
   */
  batch(batch: Batch, options?: WriteOptions): Promise<void>;
  /**
   * Returns the store's own time in milliseconds since 1970. Everything that expires or is deleted by age uses it. It
   * is the same for all gateways, and changes to a wall clock don't affect it once the store exists. It can be behind
   * real time by as long as the store was switched off. Undefined while it isn't known; it is known after a
   * linearizable read or a batch.
   */
  timeMs(): number | undefined;
  /**
   * Waits for the check of the store's files that began at its start. Resolves with whether it has passed; otherwise a
   * missing row may be a damaged one. Absent in a store that refuses a read unless the files behind the answer have
   * passed, as each replica of s3db does.
   */
  isChecked?(): Promise<boolean>;
  /** Resolves when the store's own archive has all rows that were read so far. Absent if it keeps none itself. */
  syncArchive?(): Promise<void>;
  /** Absent unless the store lets its disks sleep. Each batch wakes them, and waits for that before its deadline begins. */
  readonly sleep?: SleepingDisks | undefined;
  close(): Promise<void>;
}

/** The disks of a store that only one process uses, and that leaves them alone while it is idle. */
export interface SleepingDisks {
  /** Work that only shows that this process is alive must not write while this is true. */
  readonly isAsleep: boolean;
  /**
   * Announces work for the disks. Returns undefined if they are awake, and otherwise a promise that resolves when each
   * has answered or was given up.
   * @param batch the work, if it is a change of the metadata
   */
  wake(batch?: Batch): Promise<void> | undefined;
}

/**
 * Names of the tables. `state` holds the internal rows that keys.ts lists. The engine doesn't use `users`.
 */
export type Table =
  'buckets' | 'settings' | 'objects' | 'versions' | 'multipart' | 'parts' | 'state' | 'users';
