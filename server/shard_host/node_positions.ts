import type { Doubt, NodeDisk } from '../../backend/distributed/repair/node_position.ts';
import type { ShardStore, StoreRecovery } from '../../shards/store/shard_store.ts';

/** Returns the ID of the store's log and its current end. */
export function diskOf({ log }: ShardStore): NodeDisk {
  return { logId: log.id, end: log.end };
}

/** Returns why a store may lack shards although its log reaches the recorded position. */
export function doubtOfRecovery({ log, replay }: StoreRecovery, { end }: NodeDisk): Doubt | undefined {
  if (log.damaged.length > 0)
    return { why: `${log.damaged.length} parts of its log are damaged`, isLoss: true };
  // A rebuild can't know of records that are unreadable, or of segments that are gone. An unused store has no index.
  const isUnused = end.segment === 1 && log.records === 0;
  if (replay.rebuilt && !isUnused) return { why: 'its index was rebuilt', isLoss: false };
  // A damaged last group looks like one that was never acknowledged.
  if (log.cut.length > 0) return { why: 'the end of its log was cut off', isLoss: false };
  if (replay.damage.length > 0) return { why: 'its log lacks records that it had', isLoss: false };
  return undefined;
}
