import { encode } from 'cborg';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { decodeList } from '../../../base/bytes/cbor_record.ts';

import type { Condition, Operation } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';

const version = 1;
const contentIdBytes = 32;
const rowsPerScan = 64;

/**
 * Key prefix in table `state` of the rows of retired shards: old copies of moved shards that wait for deletion.
 * backend/distributed/FORMAT.md describes key and value.
 */
export const retiredPrefix: Uint8Array = Buffer.from('retired/');

/** Old copy of a shard that was moved to another node. It is deleted some time later, when running reads have ended. */
export interface RetiredShard {
  readonly contentId: Uint8Array;
  readonly index: number;
  readonly node: number;
}

/** Tells whether an old copy of this shard of some content waits for deletion on this node. */
export type IsRetired = (index: number, node: number) => boolean;

/** Decoded row of a retired shard: when it was moved away, and its epoch. */
interface RetiredRow {
  readonly retiredMs: number;
  /** Epoch of the shard. Undefined if its node did not answer. */
  readonly epoch: bigint | undefined;
}

function retiredKey(shard: RetiredShard): Buffer {
  const tail = Buffer.alloc(5);
  tail.writeUInt8(shard.index);
  tail.writeUInt32BE(shard.node, 1);
  return Buffer.concat([retiredPrefix, shard.contentId, tail]);
}

/** Returns the key prefix of the rows of this content's retired shards: old copies that wait for deletion. */
export function retiredPrefixOf(contentId: Uint8Array): Uint8Array {
  return Buffer.concat([retiredPrefix, contentId]);
}

/**
 * Returns a function that tells for each of the contents whether an earlier copy of its shard waits for deletion on a
 * node. No shard may be stored in such a place, because the deletion could hit the new shard instead of the old copy. The
 * batch that places the shard needs `notRetired` as well, because a copy may have been retired in the meantime. One scan
 * is enough for all contents if few rows lie between theirs.
 */
export async function findRetiredOfMany(
  state: GlobalState,
  contentIds: readonly Uint8Array[],
): Promise<(contentId: Uint8Array) => IsRetired> {
  const prefixes = contentIds.map(retiredPrefixOf).sort((a, b) => Buffer.compare(a, b));
  const prefix = prefixes.length === 1 ? (prefixes[0] ?? retiredPrefix) : retiredPrefix;
  const places = new Set<string>();
  for (let startAfter = prefixes[0]; startAfter !== undefined;) {
    const { items, next } = await state.scan({ table: 'state', prefix, startAfter, limit: rowsPerScan });
    for (const { key } of items) places.add(byteString(key));
    if (next === undefined) break;
    const unfinished = prefixes.find((of) => Buffer.compare(of, next.subarray(0, of.length)) >= 0);
    startAfter = unfinished !== undefined && Buffer.compare(unfinished, next) < 0 ? next : unfinished;
  }
  return (contentId) => (index, node) =>
    places.size > 0 && places.has(byteString(retiredKey({ contentId, index, node })));
}

/** Returns whether this copy of a shard waits for deletion. */
export function isRetired(state: GlobalState, shard: RetiredShard): Promise<boolean> {
  return state.exists('state', retiredKey(shard));
}

/**
 * Returns the operation that marks the old copy of a moved shard for deletion. It belongs in the batch that changes the
 * placement.
 */
export function retireOperation(shard: RetiredShard, row: RetiredRow): Operation {
  const epoch = Buffer.alloc(8);
  epoch.writeBigUInt64BE(row.epoch ?? 0n);
  const value = encode([version, row.retiredMs, row.epoch === undefined ? null : epoch]);
  return { type: 'put', table: 'state', key: retiredKey(shard), value };
}

/**
 * Returns the condition that no earlier copy of the shard waits for deletion on that node. Every batch that places a
 * shard must contain it, so that deletion never hits a shard in use.
 */
export function notRetired(shard: RetiredShard): Condition {
  return { table: 'state', key: retiredKey(shard), exists: false };
}

/** @throws Error when the key is not that of a retired shard */
export function decodeRetiredKey(key: Uint8Array): RetiredShard {
  const rest = Buffer.from(key.subarray(retiredPrefix.length));
  if (rest.length !== contentIdBytes + 5) throw new Error('the key of a retired shard is damaged');
  return {
    contentId: new Uint8Array(rest.subarray(0, contentIdBytes)),
    index: rest.readUInt8(contentIdBytes),
    node: rest.readUInt32BE(contentIdBytes + 1),
  };
}

/** @throws Error when the bytes are not a row that this version can read */
export function decodeRetiredRow(value: Uint8Array): RetiredRow {
  const fields = decodeList(value, { kind: 'retired shard' });
  const retiredMs = fields.number();
  const epoch = fields.optionalBytes();
  return { retiredMs, epoch: epoch && Buffer.from(epoch).readBigUInt64BE() };
}
