/**
 * The metadata database: tables of byte keys and values, atomic conditional batches, and ordered scans that can group
 * keys by a delimiter. `DatabaseClient` connects to replicas in other processes, `LocalDatabase` uses one in the same
 * process. docs/internals/s3db.md describes the semantics.
 */
export interface Database {
  get(table: string, key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined>;
  scan(request: ScanRequest, options?: ReadOptions): Promise<ScanPage>;
  /**
   * Applies all operations or none. Retries with the same request ID until the deadline, so a batch is applied only
   * once.
   * @throws ConditionFailedError with the failed condition; nothing was applied
   * @throws UnavailableError if nothing was applied, because no leader was reached
   * @throws UnknownOutcomeError if the deadline passed after the batch was sent; it may still be applied
   */
  batch(batch: Batch, options?: WriteOptions): Promise<{ readonly index: number }>;
  /**
   * Returns the database's own time in milliseconds since 1970. Once the database runs, changes of wall clocks do not
   * affect this time. Returns undefined until a linearizable read or a batch was answered, and always if the database's
   * version does not report its time.
   */
  timeMs(): number | undefined;
  close(): Promise<void>;
}

export interface ReadOptions {
  /**
   * `linearizable` (default): sees every write that was acknowledged anywhere before the read began. `stale`: reads
   * from one replica, which may lack recent writes.
   */
  readonly consistency?: 'linearizable' | 'stale';
  readonly deadlineMs?: number;
  readonly signal?: AbortSignal;
}

export interface WriteOptions {
  readonly deadlineMs?: number;
  readonly signal?: AbortSignal;
  /** UUIDv7 of the request; created if missing. */
  readonly requestId?: string;
}

/**
 * Operations that are applied together if all conditions hold. At most 20,000 conditions and operations in total, and 8
 * MiB of keys and values.
 */
export interface Batch {
  readonly conditions: readonly Condition[];
  readonly operations: readonly Operation[];
}

/**
 * On PostgreSQL, a batch that reads or writes more rows of one table locks the whole table, and all other writers wait
 * for it. By default, a server has room for 6,400 locks.
 */
export const maxRowLocks = 256;

export type Condition =
  | { readonly table: string; readonly key: Uint8Array; readonly exists: boolean }
  | { readonly table: string; readonly key: Uint8Array; readonly equals: Uint8Array }
  | {
      readonly table: string;
      readonly prefix: Uint8Array;
      readonly empty: true;
      /**
       * Row that every batch has a condition on if it can put the first row under the prefix. An engine with locks then
       * locks this row instead of the whole table.
       */
      readonly guard?: { readonly table: string; readonly key: Uint8Array };
    };

/**
 * Condition that always holds. With it, a batch says that it frees space or renews a lease, so that a database whose disk
 * is nearly full accepts it. It is a condition, and not an option, because every version passes conditions on.
 */
export const essential: Condition = { table: 'essential', prefix: new Uint8Array(), empty: true };

/** Whether a batch must be accepted on a nearly full disk: it only deletes rows, or says that it is essential. */
export function isEssential(batch: Batch): boolean {
  return (
    batch.operations.every((operation) => operation.type === 'delete') ||
    batch.conditions.some((condition) => condition.table === essential.table)
  );
}

export type Operation =
  | { readonly type: 'put'; readonly table: string; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly table: string; readonly key: Uint8Array };

export interface ScanRequest {
  readonly table: string;
  readonly prefix: Uint8Array;
  /** Starts after this key. If it is a common prefix from an earlier page, skips all keys under that prefix. */
  readonly startAfter?: Uint8Array;
  /**
   * Groups keys that contain the delimiter after the prefix: only their common part, up to and including the delimiter,
   * is returned.
   */
  readonly delimiter?: Uint8Array;
  /** Maximum number of items and prefixes together, from 1 to 10,000. */
  readonly limit: number;
}

export interface ScanPage {
  /** Items in the order of their raw key bytes. */
  readonly items: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
  readonly prefixes: readonly Uint8Array[];
  readonly truncated: boolean;
  /** Value of `startAfter` for the next page; set if the page is truncated. */
  readonly next?: Uint8Array;
}
