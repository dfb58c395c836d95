import { inSlices, slicesOf } from '../../base/async/in_slices.ts';
import type { Position, StoredRecord } from '../../wal/append_log.ts';
import type { Log } from '../../wal/log.ts';
import { ShardInvalidError } from '../errors.ts';
import {
  maxBatchBytes,
  maxBatchShards,
  type NewShard,
  type ShardKey,
  type ShardStat,
  type ShardStorage,
  type WantedShard,
  type WholeShard,
} from '../shard_storage.ts';
import { getWhole, streamOf } from '../single_calls.ts';
import type { DiskPace } from './disk_pace.ts';
import { diskRunBytes } from './gathered_runs.ts';
import { maxPrefetchedGapBytes } from './run_prefetcher.ts';
import { blockPosition, encodeBlockKey, RECORD_BLOCK, type LiveEntry } from './shard_format.ts';
import type { ShardIndex } from './shard_index.ts';
import { liveEntry } from './shard_reader.ts';

/** Parts of a store that its batches use. `get` and `put` are neither paced nor counted as the work of clients. */
export interface BatchSource extends Pick<ShardStorage, 'get' | 'put' | 'stat'> {
  readonly log: Log;
  readonly index: ShardIndex;
  readonly pace: DiskPace;
  /** Returns the key of a shard in the index. Throws if the shard is invalid or the store doesn't work. */
  readonly keyOf: (shard: ShardKey) => Buffer;
}

/** Number of shards that are looked up or written at a time. More would keep requests from the thread for too long. */
const shardsAtOnce = 64;
/** Number of reads at a time. A client's read may have to wait for their seeks. */
const readsAtOnce = 4;
/** Shards with at most this gap between them are read together, because the gap costs less than another call. */
const maxGapBytes = 64 * 1024;
const maxRunBytes = 512 * 1024;
/** A stretch ends with the shard that makes it a full run, unless that one is spread far. */
const maxStretchBytes = 2 * diskRunBytes;

interface FoundShard {
  /** Place in the request. */
  readonly at: number;
  readonly shard: WantedShard;
  readonly key: Buffer;
  readonly entry: LiveEntry;
  /** Position of the first block. */
  readonly position: Position;
}

/** Neighbours on the disk. If there are several, each has only one block. */
type Run = readonly [FoundShard, ...FoundShard[]];

export async function statMany(
  source: BatchSource,
  shards: readonly ShardKey[],
): Promise<(ShardStat | undefined)[]> {
  checkBatch(shards.map(() => 0));
  return inSlices(shards, shardsAtOnce, (shard) => source.stat(shard));
}

/** Reads the shards in the order of their positions on the disk. A hard disk first reads those that are close in one go. */
export async function getMany(
  source: BatchSource,
  { shards, signal }: { readonly shards: readonly WantedShard[]; readonly signal: AbortSignal | undefined },
): Promise<(WholeShard | undefined)[]> {
  checkBatch(shards.map(({ sizeBytes }) => sizeBytes));
  const found = await inSlices([...shards.entries()], shardsAtOnce, async ([at, shard]) => {
    const key = source.keyOf(shard);
    const entry = await liveEntry(source.index, key);
    if (entry?.sizeBytes !== shard.sizeBytes) return [];
    return [{ at, shard, key, entry, position: blockPosition(entry, 0) ?? entry.position }];
  });
  const results = shards.map((): WholeShard | undefined => undefined);
  const sorted = found
    .flat()
    .sort(({ position: a }, { position: b }) => a.segment - b.segment || a.offset - b.offset);
  const stretches = stretchesOf(source.log.seeks ? sorted : []);
  for (const runs of slicesOf(runsOf(sorted), readsAtOnce)) {
    const bytes = runs.flat().reduce((sum, { shard }) => sum + shard.sizeBytes, 0);
    await source.pace.repair({ bytes, operations: runs.length }, signal);
    for (const stretch of runs.flat().flatMap((one) => stretches.get(one) ?? []))
      await source.log.prefetch(stretch);
    await Promise.all(
      runs.map(async (run) => {
        const records = run.length > 1 ? await source.log.readRun(run.map(({ position }) => position)) : [];
        for (const [i, one] of run.entries()) {
          // The ordinary read reports damage, and follows a shard that compaction has moved.
          results[one.at] = shardIn(records[i], one) ?? (await getWhole(source, one.shard));
        }
      }),
    );
  }
  return results;
}

export async function putMany(
  source: BatchSource,
  { shards, signal }: { readonly shards: readonly NewShard[]; readonly signal: AbortSignal | undefined },
): Promise<void> {
  checkBatch(shards.map(({ sizeBytes }) => sizeBytes));
  for (const slice of slicesOf(shards, shardsAtOnce)) {
    const bytes = slice.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    await source.pace.repair({ bytes, operations: slice.length, isWrite: true }, signal);
    // With their entries in memory, the puts reach the log together and share its sync.
    const hold = source.index.hold(slice.map(source.keyOf));
    try {
      await hold.loaded;
      const puts = slice.map((shard) => source.put(shard, shard, streamOf(shard.pieces), signal));
      for (const put of await Promise.allSettled(puts)) if (put.status === 'rejected') throw put.reason;
    } finally {
      hold.release();
    }
  }
}

/** @throws ShardInvalidError if a batch of shards with these sizes exceeds its limits */
export function checkBatch(sizes: readonly number[]): void {
  const bytes = sizes.reduce((sum, sizeBytes) => sum + sizeBytes, 0);
  if (sizes.length > maxBatchShards || bytes > maxBatchBytes) {
    throw new ShardInvalidError(
      `shards: at most ${maxBatchShards} with ${maxBatchBytes} bytes, got ${sizes.length} with ${bytes}`,
    );
  }
}

/** Returns the ranges of the log that hold several blocks of the sorted shards, each by the shard at which it begins. */
function stretchesOf(sorted: readonly FoundShard[]): Map<FoundShard, Position> {
  const stretches = new Map<FoundShard, Position>();
  let first: FoundShard | undefined;
  for (const one of sorted) {
    const open = first && (stretches.get(first) ?? first.position);
    if (
      first === undefined ||
      open === undefined ||
      !isNear(open, one.position) ||
      open.lengthBytes >= diskRunBytes
    )
      first = one;
    for (const number of one.entry.blocks.keys()) {
      const range = stretches.get(first) ?? first.position;
      const block = blockPosition(one.entry, number);
      if (block === undefined || !isNear(range, block)) break;
      const lengthBytes = block.offset + block.lengthBytes - range.offset;
      if (lengthBytes > maxStretchBytes) break;
      if (lengthBytes > range.lengthBytes) stretches.set(first, { ...range, lengthBytes });
    }
  }
  return stretches;
}

/** Returns whether a block lies in the range or shortly after it. */
function isNear(range: Position, block: Position): boolean {
  return (
    block.segment === range.segment &&
    block.offset - range.offset - range.lengthBytes <= maxPrefetchedGapBytes
  );
}

function runsOf(sorted: readonly FoundShard[]): Run[] {
  const runs: [FoundShard, ...FoundShard[]][] = [];
  for (const next of sorted) {
    const run = runs.at(-1);
    if (run !== undefined && continues(run, next)) run.push(next);
    else runs.push([next]);
  }
  return runs;
}

function continues(run: Run, { entry, position }: FoundShard): boolean {
  const [first] = run;
  const last = run.at(-1) ?? first;
  return (
    entry.blocks.length === 1 &&
    last.entry.blocks.length === 1 &&
    position.segment === first.position.segment &&
    position.offset - last.position.offset - last.position.lengthBytes <= maxGapBytes &&
    position.offset + position.lengthBytes - first.position.offset <= maxRunBytes
  );
}

/** Returns the shard if the record is its only block. */
function shardIn(record: StoredRecord | undefined, { key, entry }: FoundShard): WholeShard | undefined {
  if (record?.type !== RECORD_BLOCK) return undefined;
  if (!encodeBlockKey(key, { putId: entry.putId, number: 0 }).equals(record.key)) return undefined;
  return { epoch: entry.epoch, pieces: [record.payload] };
}
