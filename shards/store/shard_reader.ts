import { endOfTurn } from '../../base/async/end_of_turn.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import type { CachedBlocks } from './cached_blocks.ts';
import type { DamagedShards } from './damaged_shards.ts';
import { RecordDamagedError, SegmentNotFoundError } from '../../wal/errors.ts';
import type { Log } from '../../wal/log.ts';
import { ShardNotFoundError } from '../errors.ts';
import {
  blockPosition,
  decodeShardKey,
  encodeBlockKey,
  RECORD_BLOCK,
  type LiveEntry,
} from './shard_format.ts';
import { RunPrefetcher } from './run_prefetcher.ts';
import type { ShardIndex } from './shard_index.ts';
import type { ByteRange } from '../shard_storage.ts';

/** Cached blocks are read and sent in runs of up to this size. */
const runBytes = 1536 * 1024;

interface ShardReaderOptions {
  readonly log: Log;
  readonly index: ShardIndex;
  /** Collects the shards that fail their checks. */
  readonly damaged: DamagedShards;
  /** Learns the places of the blocks that were read. */
  readonly cachedBlocks: CachedBlocks | undefined;
  /** Number of blocks to read ahead. */
  readonly readAheadBlocks: number;
  /** Throws if the store is closed or has failed. */
  readonly checkOpen: () => void;
}

/** Reads shards block by block. If compaction moves a block meanwhile, reads it from its new position. */
export class ShardReader {
  readonly #options: ShardReaderOptions;
  readonly #prefetcher: RunPrefetcher;

  constructor(options: ShardReaderOptions) {
    this.#options = options;
    this.#prefetcher = new RunPrefetcher(options.log);
  }

  /**
   * Yields the bytes of a range, which must lie within the shard.
   * @throws ShardDamagedError, ShardNotFoundError (deleted meanwhile)
   */
  async *read(
    shardKey: Uint8Array,
    entry: LiveEntry,
    range: ByteRange & { readonly onBlock?: (() => void) | undefined },
  ): AsyncGenerator<Uint8Array> {
    if (range.lengthBytes === 0) return;
    const { blockSizeBytes } = entry;
    const end = range.offset + range.lengthBytes;
    const first = Math.floor(range.offset / blockSizeBytes);
    const last = Math.floor((end - 1) / blockSizeBytes);
    const wantedEnd = Math.min(end + (range.followingBytes ?? 0), entry.sizeBytes);
    const lastWanted = Math.floor((wantedEnd - 1) / blockSizeBytes);
    const ahead: Promise<Uint8Array>[] = [];
    let next = first;
    for (let number = first; number <= last; number += 1) {
      range.onBlock?.();
      const count = Math.min(last + 1 - number, Math.floor(runBytes / blockSizeBytes));
      const run =
        ahead.length === 0 && count > 1
          ? this.#readCachedRun(shardKey, entry, { first: number, count })
          : undefined;
      if (run !== undefined) {
        const start = number * blockSizeBytes;
        yield bufferPool.lend(run.subarray(Math.max(0, range.offset - start), end - start));
        next += count;
        number = next - 1;
        // Other requests get their turn.
        if (number < last) await endOfTurn();
        continue;
      }
      for (; next <= last && next <= number + this.#options.readAheadBlocks; next += 1) {
        const block =
          this.#options.log.seeks && lastWanted > first
            ? this.#readInRun(shardKey, entry, { first: next, last: lastWanted })
            : this.#readBlock(shardKey, entry, next);
        // If the reader stops early, nobody awaits this promise; prevent an unhandled rejection.
        block.catch(() => undefined);
        ahead.push(block);
      }
      const block = await ahead.shift();
      if (block === undefined) throw new TypeError('a block that was not read');
      const start = number * blockSizeBytes;
      yield bufferPool.lend(block.subarray(Math.max(0, range.offset - start), end - start));
    }
  }

  /** Reads and checks neighbouring blocks into one buffer, if the page cache has them all. */
  #readCachedRun(
    shardKey: Uint8Array,
    entry: LiveEntry,
    { first, count }: { readonly first: number; readonly count: number },
  ): Uint8Array | undefined {
    const { cachedBlocks, index, checkOpen } = this.#options;
    const { sizeBytes, blockSizeBytes } = entry;
    const shard = { ...decodeShardKey(shardKey), sizeBytes, blockSizeBytes };
    checkOpen();
    if (cachedBlocks?.knows(shard, first) !== true || !index.isKnownAsLive(shardKey, entry.putId))
      return undefined;
    const run = bufferPool.take(Math.min(count * blockSizeBytes, sizeBytes - first * blockSizeBytes));
    for (let i = 0; i < count; i += 1) {
      const target = run.subarray(i * blockSizeBytes, (i + 1) * blockSizeBytes);
      if (cachedBlocks.read(shard, { number: first + i, target })) continue;
      bufferPool.give(run.buffer);
      return undefined;
    }
    return run;
  }

  async #readInRun(
    shardKey: Uint8Array,
    entry: LiveEntry,
    wanted: { readonly first: number; readonly last: number },
  ): Promise<Uint8Array> {
    this.#options.checkOpen();
    await this.#prefetcher.fetch(entry, wanted);
    return this.#readBlock(shardKey, entry, wanted.first);
  }

  async #readBlock(shardKey: Uint8Array, entry: LiveEntry, number: number): Promise<Uint8Array> {
    const { log, index, damaged, cachedBlocks, checkOpen } = this.#options;
    checkOpen();
    const position = blockPosition(entry, number);
    if (position === undefined) throw damaged.add(shardKey, `block ${number} has no place`);
    try {
      const record = await log.read(position);
      const key = encodeBlockKey(shardKey, { putId: entry.putId, number });
      if (record.type !== RECORD_BLOCK || !key.equals(record.key))
        throw damaged.add(shardKey, `block ${number} isn't where it belongs`);
      // The shard may have been deleted or replaced during the read.
      if (cachedBlocks !== undefined && index.isKnownAsLive(shardKey, entry.putId)) {
        const { sizeBytes, blockSizeBytes } = entry;
        cachedBlocks.note(
          { ...decodeShardKey(shardKey), sizeBytes, blockSizeBytes },
          { number, place: position },
        );
      }
      return record.payload;
    } catch (error) {
      if (error instanceof RecordDamagedError)
        throw damaged.add(shardKey, `block ${number}: ${error.message}`, error);
      if (!(error instanceof SegmentNotFoundError)) throw error;
      // Compaction may have moved the block since the entry was read.
      const current = await liveEntry(index, shardKey);
      if (current?.putId !== entry.putId) throw new ShardNotFoundError(decodeShardKey(shardKey));
      if (current.revision === entry.revision)
        throw damaged.add(shardKey, `block ${number}: ${error.message}`, error);
      return this.#readBlock(shardKey, current, number);
    }
  }
}

/** Returns the index entry of a shard, or undefined if it was never written or is deleted. */
export async function liveEntry(index: ShardIndex, shardKey: Uint8Array): Promise<LiveEntry | undefined> {
  const entry = await index.lookUp(shardKey);
  return entry?.kind === 'live' ? entry : undefined;
}
