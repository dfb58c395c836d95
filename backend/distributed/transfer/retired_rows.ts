import { byteString } from '../../../base/bytes/byte_string.ts';

import type { Condition, Operation } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { nullable, number, uint64 } from '../../state/fields.ts';
import { defineRow, type ValueOf } from '../../state/row.ts';

const contentIdBytes = 32;
const rowsPerScan = 64;

/** Rows of retired shards: old copies of moved shards that wait for deletion. */
export const retiredRows = defineRow({
  key: 'retired/',
  kind: 'retired shard',
  version: 1,
  format: 'list',
  fields: {
    /** Time when the shard was moved away. */
    retiredMs: number,
    /** Epoch of the shard. Undefined if its node did not answer. */
    epoch: nullable(uint64),
  },
});

export const retiredPrefix: Uint8Array = retiredRows.key;

/** Old copy of a shard that was moved to another node. It is deleted some time later, when running reads have ended. */
export interface RetiredShard {
  readonly contentId: Uint8Array;
  readonly index: number;
  readonly node: number;
}

/** Tells whether an old copy of this shard of some content waits for deletion on this node. */
export type IsRetired = (index: number, node: number) => boolean;

export function retiredKey(shard: RetiredShard): Buffer {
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
export function retireOperation(shard: RetiredShard, row: ValueOf<typeof retiredRows>): Operation {
  return retiredRows.withKey(retiredKey(shard)).put(row);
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
