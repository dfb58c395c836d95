import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeState, ShardNode } from '../../../backend/distributed/ports.ts';
import { shardLength } from '../../../backend/distributed/stripes.ts';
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
import type { BulkObjects } from './bulk_objects.ts';

/** Epoch of the shards that were never written. It has ended long ago. */
const bulkEpoch = 1n;

/**
 * Shard node with a real store and, in addition, the shards of `BulkObjects`, which it makes up when they are read. Can be
 * down, slow, and without some of these shards.
 */
export class BulkNode implements ShardNode, ShardStorage {
  readonly id: number;
  readonly host: string;
  readonly storage = this;
  readonly background = bySingleCalls(this);
  current: NodeState = 'up';
  /** Time that each call takes longer. */
  delayMs = 0;
  /** Returns whether the node has lost its shard of the bulk content with this number. */
  isLost: (i: number) => boolean = () => false;
  /** Called at the beginning of each `put`. */
  onPut: (shard: ShardKey) => void = () => undefined;
  readonly #store: ShardStorage;
  #bulk: BulkObjects | undefined;

  constructor(id: number, store: ShardStorage) {
    this.id = id;
    this.host = `host-${id}`;
    this.#store = store;
  }

  /** Gives the node its shards of these contents, or none. A scan has to skip the shards that `isLost` names one by one. */
  hold(bulk: BulkObjects | undefined): void {
    this.#bulk = bulk;
  }

  state(): NodeState {
    return this.current;
  }

  async put(
    shard: ShardKey,
    options: PutOptions,
    body: AsyncIterable<Uint8Array>,
    signal?: AbortSignal,
  ): Promise<ShardStat> {
    this.onPut(shard);
    await this.#answer();
    return this.#store.put(shard, options, body, signal);
  }

  async get(
    shard: ShardKey,
    range?: ByteRange,
  ): Promise<{ readonly stat: ShardStat; readonly body: AsyncIterable<Uint8Array> }> {
    await this.#answer();
    const stat = this.#bulkStat(shard);
    if (stat === undefined) return this.#store.get(shard, range);
    return { stat, body: zeros(range?.lengthBytes ?? stat.sizeBytes) };
  }

  async stat(shard: ShardKey): Promise<ShardStat | undefined> {
    await this.#answer();
    return this.#bulkStat(shard) ?? this.#store.stat(shard);
  }

  async delete(shard: ShardKey, options?: DeleteOptions): Promise<boolean> {
    await this.#answer();
    return this.#store.delete(shard, options);
  }

  async scan(options: {
    readonly startAfter?: ShardKey;
    readonly limit: number;
  }): Promise<readonly ShardStat[]> {
    await this.#answer();
    const stored = await this.#store.scan(options);
    const bulk = this.#bulkAfter(options);
    if (stored.length === 0) return bulk;
    return [...stored, ...bulk]
      .sort((a, b) => Buffer.compare(a.contentId, b.contentId) || a.index - b.index)
      .slice(0, options.limit);
  }

  async scanRecent(options: RecentScan): Promise<RecentShards> {
    await this.#answer();
    return this.#store.scanRecent(options);
  }

  async usage(): Promise<StorageUsage> {
    await this.#answer();
    const usage = await this.#store.usage();
    return { ...usage, shards: usage.shards + (this.#bulk?.count ?? 0) };
  }

  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    await this.#answer();
    return this.#store.mark(change);
  }

  async #answer(): Promise<void> {
    if (this.delayMs > 0) await sleep(this.delayMs);
    if (this.current === 'down') throw new Error(`node ${this.id} is down`);
  }

  #bulkStat({ contentId, index }: ShardKey): ShardStat | undefined {
    const i = this.#bulk?.find(contentId);
    return i === undefined || this.#bulk?.shardOn(this.id, i) !== index ? undefined : this.#statOf(i);
  }

  #statOf(i: number): ShardStat | undefined {
    const index = this.#bulk?.shardOn(this.id, i) ?? -1;
    if (this.#bulk === undefined || index < 0 || this.isLost(i)) return undefined;
    const layout = this.#bulk.layout(i);
    return {
      contentId: layout.contentId,
      index,
      sizeBytes: shardLength(layout),
      blockSizeBytes: layout.blockSizeBytes,
      epoch: bulkEpoch,
    };
  }

  #bulkAfter(options: { readonly startAfter?: ShardKey; readonly limit: number }): ShardStat[] {
    const { startAfter, limit } = options;
    const stats: ShardStat[] = [];
    if (this.#bulk === undefined) return stats;
    let i = startAfter === undefined ? 0 : this.#bulk.firstFrom(startAfter.contentId);
    for (; i < this.#bulk.count && stats.length < limit; i += 1) {
      const stat = this.#statOf(i);
      if (stat === undefined) continue;
      const isBefore =
        startAfter !== undefined &&
        stat.index <= startAfter.index &&
        Buffer.compare(stat.contentId, startAfter.contentId) === 0;
      if (!isBefore) stats.push(stat);
    }
    return stats;
  }
}

async function* zeros(lengthBytes: number): AsyncGenerator<Uint8Array, void, undefined> {
  yield new Uint8Array(lengthBytes);
}
