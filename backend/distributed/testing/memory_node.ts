import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';

import { ShardDamagedError, ShardNotFoundError } from '../../../shards/errors.ts';
import type {
  ByteRange,
  DeleteOptions,
  LineageMark,
  MarkChange,
  PutOptions,
  RecentScan,
  RecentShards,
  ShardKey,
  ShardStat,
  ShardStorage,
  StorageUsage,
} from '../../../shards/shard_storage.ts';
import { bySingleCalls } from '../../../shards/single_calls.ts';
import type { NodeState, ShardNode } from '../ports.ts';

interface StoredShard {
  readonly stat: ShardStat;
  readonly blocks: Uint8Array[];
  readonly damaged: Set<number>;
}

/** Fault that a node causes in a request after transferring a number of bytes. */
interface Fault {
  readonly kind: 'fail' | 'stall';
  readonly afterBytes: number;
}

/** In-memory shard node that can simulate faults. A stall lasts until `resume` is called. */
export class MemoryNode implements ShardNode, ShardStorage {
  readonly id: number;
  readonly host: string;
  readonly storage: ShardStorage = this;
  readonly background = bySingleCalls(this);
  weight = 1;
  zone: string | undefined;
  rack: string | undefined;
  isBalanced = false;
  set: number | undefined;
  setSize: number | undefined;
  freeBytes = 1e12;
  emptying = false;
  isLocal = false;
  readonly shards = new Map<string, StoredShard>();
  lineage: LineageMark | undefined;
  current: NodeState = 'up';
  onPut: Fault | undefined;
  /** Fault after the node has received a whole shard: it does not answer, or it fails. */
  onStored: 'fail' | 'stall' | undefined;
  onGet: Fault | undefined;
  onDelete: 'fail' | 'stall' | undefined;
  /** Delay before each block that the node sends. */
  delayMs = 0;
  puts = 0;
  gets = 0;
  deletes = 0;
  sentBytes = 0;
  /** Number of requests in progress. */
  active = 0;
  #stalled = Promise.withResolvers<undefined>();

  constructor(id: number, host = `host-${id}`) {
    this.id = id;
    this.host = host;
  }

  state(): NodeState {
    return this.current;
  }

  /** Ends all stalls. Stalled requests continue, or fail if the node was set to fail in the meantime. */
  resume(): void {
    this.onPut = undefined;
    this.onStored = undefined;
    this.onGet = undefined;
    this.onDelete = undefined;
    this.#stalled.resolve(undefined);
    this.#stalled = Promise.withResolvers();
  }

  /** Makes every request fail from now on, like a killed process. */
  die(): void {
    this.onPut = { kind: 'fail', afterBytes: 0 };
    this.onGet = { kind: 'fail', afterBytes: 0 };
    this.onStored = 'fail';
    this.onDelete = 'fail';
  }

  async put(
    shard: ShardKey,
    options: PutOptions,
    body: AsyncIterable<Uint8Array>,
    signal?: AbortSignal,
  ): Promise<ShardStat> {
    this.puts += 1;
    this.active += 1;
    try {
      const chunks: Uint8Array[] = [];
      let taken = 0;
      const before = async (): Promise<void> => {
        if (this.onPut !== undefined && taken >= this.onPut.afterBytes)
          await this.#misbehave(this.onPut.kind, signal);
      };
      await before();
      for await (const chunk of body) {
        // Copy the chunk, as a disk would, so that later changes of it have no effect here.
        chunks.push(chunk.slice());
        taken += chunk.byteLength;
        await before();
      }
      const bytes = Buffer.concat(chunks);
      const blocks: Uint8Array[] = [];
      for (let at = 0; at < bytes.byteLength; at += options.blockSizeBytes) {
        blocks.push(bytes.subarray(at, at + options.blockSizeBytes));
      }
      signal?.throwIfAborted();
      const stat = { ...shard, ...options, sizeBytes: bytes.byteLength };
      this.shards.set(keyOf(shard), { stat, blocks, damaged: new Set() });
      if (this.onStored !== undefined) await this.#misbehave(this.onStored, signal);
      return stat;
    } finally {
      this.active -= 1;
    }
  }

  async get(
    shard: ShardKey,
    range?: ByteRange,
  ): Promise<{ readonly stat: ShardStat; readonly body: AsyncIterable<Uint8Array> }> {
    this.gets += 1;
    if (this.onGet !== undefined && this.onGet.afterBytes === 0) {
      this.active += 1;
      try {
        await this.#misbehave(this.onGet.kind);
      } finally {
        this.active -= 1;
      }
    }
    const stored = this.shards.get(keyOf(shard));
    if (stored === undefined) throw new ShardNotFoundError(shard);
    const { sizeBytes } = stored.stat;
    return { stat: stored.stat, body: this.#send(stored, range ?? { offset: 0, lengthBytes: sizeBytes }) };
  }

  async stat(shard: ShardKey): Promise<ShardStat | undefined> {
    if (this.onGet?.afterBytes === 0) await this.#misbehave(this.onGet.kind);
    return this.shards.get(keyOf(shard))?.stat;
  }

  async delete(shard: ShardKey, options: DeleteOptions = {}): Promise<boolean> {
    this.deletes += 1;
    if (this.onDelete !== undefined) await this.#misbehave(this.onDelete);
    const stored = this.shards.get(keyOf(shard));
    if (options.epoch !== undefined && stored?.stat.epoch !== options.epoch) return false;
    return this.shards.delete(keyOf(shard));
  }

  async scan(options: {
    readonly startAfter?: ShardKey;
    readonly limit: number;
  }): Promise<readonly ShardStat[]> {
    const after = options.startAfter === undefined ? '' : keyOf(options.startAfter);
    return [...this.shards]
      .filter(([key]) => key > after)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .slice(0, options.limit)
      .map(([, stored]) => stored.stat);
  }

  async scanRecent({ since, startAfter }: RecentScan): Promise<RecentShards> {
    const all = await this.scan({ limit: 1e6, ...(startAfter === undefined ? {} : { startAfter }) });
    return { shards: all.filter(({ epoch }) => epoch >= since) };
  }

  async usage(): Promise<StorageUsage> {
    return { liveBytes: 0, usedBytes: 0, freeBytes: this.freeBytes, shards: this.shards.size };
  }

  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    if (change !== undefined && isDeepStrictEqual(this.lineage, change.from)) this.lineage = change.to;
    return this.lineage;
  }

  /** Damages a block of the shard, so that reading it fails from now on. */
  damage(shard: ShardKey, block: number): void {
    const stored = this.shards.get(keyOf(shard));
    assert(stored !== undefined && block < stored.blocks.length, 'there is no such block');
    stored.damaged.add(block);
  }

  async *#send(stored: StoredShard, range: ByteRange): AsyncGenerator<Uint8Array, void, undefined> {
    this.active += 1;
    try {
      const size = stored.stat.blockSizeBytes;
      const end = range.offset + range.lengthBytes;
      assert(end <= stored.stat.sizeBytes, 'the range is past the shard');
      let sent = 0;
      for (let block = Math.floor(range.offset / size); block * size < end; block += 1) {
        if (this.delayMs > 0) await new Promise((resolve) => setTimeout(resolve, this.delayMs));
        if (this.onGet !== undefined && sent >= this.onGet.afterBytes) await this.#misbehave(this.onGet.kind);
        if (stored.damaged.has(block)) throw new ShardDamagedError(stored.stat, `block ${block}`);
        const from = Math.max(range.offset - block * size, 0);
        const piece = stored.blocks[block]?.subarray(from, end - block * size) ?? new Uint8Array();
        sent += piece.byteLength;
        this.sentBytes += piece.byteLength;
        // Send each block in two halves, so that tests also cover blocks in several pieces.
        const half = piece.byteLength >> 1;
        if (half > 0) yield piece.subarray(0, half);
        yield piece.subarray(half);
      }
    } finally {
      this.active -= 1;
    }
  }

  async #misbehave(kind: 'fail' | 'stall', signal?: AbortSignal): Promise<void> {
    if (kind === 'fail') throw new Error(`node ${this.id} is gone`);
    const aborted = Promise.withResolvers<never>();
    signal?.addEventListener('abort', () => aborted.reject(signal.reason as Error));
    await Promise.race([this.#stalled.promise, aborted.promise]);
  }
}

function keyOf(shard: ShardKey): string {
  return `${Buffer.from(shard.contentId).toString('hex')}/${String(shard.index).padStart(3, '0')}`;
}
