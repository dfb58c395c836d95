import type { ShardKey } from './shard_storage.ts';

/** Error codes. They are stable: callers and other nodes may depend on them. */
export type ShardStoreErrorCode =
  | 'stamp_mismatch'
  | 'stamp_missing'
  | 'stamp_damaged'
  | 'shard_invalid'
  | 'shard_not_found'
  | 'shard_damaged'
  | 'index_damaged'
  | 'store_closed';

/**
 * Base class of the errors that the shard store throws on purpose. Errors of its log have another base class,
 * `WalError`.
 */
export class ShardStoreError extends Error {
  readonly code: ShardStoreErrorCode;

  constructor(code: ShardStoreErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }
}

/** The node and cluster that a directory belongs to. */
export interface Stamp {
  readonly clusterId: string;
  readonly nodeId: number;
  /** Size of the cluster's erasure sets. Undefined if it uses the free ring. */
  readonly setSize?: number | undefined;
}

/** Names the placement that a set size stands for. */
export function describeSetSize(setSize: number | undefined): string {
  return setSize === undefined ? 'the free ring' : `erasure sets of ${setSize} nodes`;
}

/** Thrown when the directory belongs to another node or another cluster, or is formatted for another placement. */
export class StampMismatchError extends ShardStoreError {
  readonly found: Stamp;
  readonly expected: Stamp;

  constructor(directory: string, stamps: { readonly found: Stamp; readonly expected: Stamp }) {
    const { found, expected } = stamps;
    super(
      'stamp_mismatch',
      describe(found) === describe(expected)
        ? `${directory} is formatted for ${describeSetSize(found.setSize)}, but the config asks for ${describeSetSize(expected.setSize)}; correct [sets] in the config. Only a directory without shards can be formatted again`
        : `${directory} belongs to ${describe(found)}; this is ${describe(expected)}; mount the right disk there, or correct the path in the config`,
    );
    this.found = found;
    this.expected = expected;
  }
}

/** Thrown when a directory has no stamp file although it must have one, or although it is not empty. */
export class StampMissingError extends ShardStoreError {
  constructor(directory: string, names: readonly string[]) {
    const some = names.slice(0, 5).join(', ');
    super(
      'stamp_missing',
      names.length === 0
        ? `${directory} has no stamp: it is empty or missing`
        : `${directory} has no stamp and isn't empty (${some})`,
    );
  }
}

export class StampDamagedError extends ShardStoreError {
  constructor(directory: string) {
    super('stamp_damaged', `the stamp of ${directory} can't be read`);
  }
}

/** Thrown when an argument of a shard operation is invalid. */
export class ShardInvalidError extends ShardStoreError {
  constructor(message: string) {
    super('shard_invalid', message);
  }
}

export class ShardNotFoundError extends ShardStoreError {
  constructor(shard: ShardKey) {
    super('shard_not_found', `no shard ${nameOf(shard)}`);
  }
}

/**
 * Thrown when a part of the shard fails its checks. Nothing of that part was returned; the shard counts as lost until
 * it is repaired.
 */
export class ShardDamagedError extends ShardStoreError {
  constructor(shard: ShardKey, reason: string, options?: ErrorOptions) {
    super('shard_damaged', `shard ${nameOf(shard)} is damaged: ${reason}`, options);
  }
}

/**
 * Thrown when the index cannot be read or written, or an entry fails its checksum. Nothing is lost: the next start
 * restores the index from the log.
 */
export class IndexDamagedError extends ShardStoreError {
  constructor(reason: string, options?: ErrorOptions) {
    super('index_damaged', `the index is damaged: ${reason}`, options);
  }
}

/** Thrown when the contents of the index are wrong although its disk works. The next opening rebuilds it. */
export class IndexLostError extends IndexDamagedError {}

export class StoreClosedError extends ShardStoreError {
  constructor() {
    super('store_closed', 'the shard store is closed');
  }
}

function nameOf(shard: ShardKey): string {
  return `${Buffer.from(shard.contentId).toString('hex')}/${shard.index}`;
}

function describe(stamp: Stamp): string {
  return `node ${stamp.nodeId} of cluster ${JSON.stringify(stamp.clusterId)}`;
}
