import type { LogPoint } from '../../wal/append_log.ts';
import { maxBatchShards, type LogPage, type LogScan, type ShardKey } from '../shard_storage.ts';
import { diskRunBytes } from './gathered_runs.ts';
import type { BatchSource } from './shard_batches.ts';
import { decodeClose, decodeShardKey, RECORD_CLOSE } from './shard_format.ts';

/** A page ends after shards of this size together, so that several gateways can share large ones. */
const maxShardBytes = 512 * 1024 * 1024;
/** A page ends after this time, so that a busy disk or a low rate doesn't make the call miss its deadline. */
const maxPageMs = 2000;

/**
 * Lists the close records of a hard disk's log. They come from the summaries; only a segment without one is read. The
 * index isn't asked which of them are live, because that could cost a seek for each.
 */
export async function scanLog(source: BatchSource, { from, limit }: LogScan): Promise<LogPage | undefined> {
  const { log, pace } = source;
  if (!log.seeks) return undefined;
  const shardsLeft = estimateShardsFrom(source, from);
  const shards: ShardKey[] = [];
  if (limit === 0) return { shards, next: from, shardsLeft };
  const endMs = performance.now() + maxPageMs;
  let [shardBytes, unpacedBytes, segment] = [0, 0, from.segment];
  for await (const item of log.scan(from, { summaries: 'use', transient: true })) {
    if (item.kind === 'damage') continue;
    const { record, position } = item;
    const close = record.type === RECORD_CLOSE ? decodeClose(record, position) : undefined;
    if (close !== undefined) {
      shards.push(decodeShardKey(record.key));
      shardBytes += close.sizeBytes;
    }
    unpacedBytes += position.lengthBytes;
    if (unpacedBytes >= diskRunBytes || position.segment !== segment) {
      await pace.repair({ bytes: unpacedBytes, operations: 1 });
      [unpacedBytes, segment] = [0, position.segment];
    }
    const isFull = shards.length >= Math.min(limit, maxBatchShards) || shardBytes >= maxShardBytes;
    if (isFull || performance.now() >= endMs)
      return { shards, next: { segment, offset: position.offset + position.lengthBytes }, shardsLeft };
  }
  return { shards, next: undefined, shardsLeft };
}

/** Assumes that the shards are spread evenly over the bytes of the log. */
function estimateShardsFrom({ log, index }: BatchSource, from: LogPoint): number {
  let [allBytes, leftBytes] = [0, 0];
  for (const { id, sizeBytes } of log.segments) {
    allBytes += sizeBytes;
    if (id >= from.segment) leftBytes += Math.max(sizeBytes - (id === from.segment ? from.offset : 0), 0);
  }
  return leftBytes === 0 ? 0 : Math.ceil((index.totals.shards * leftBytes) / allBytes);
}
