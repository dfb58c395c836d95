import type { Logger } from '../../../base/logger.ts';
import assert from 'node:assert/strict';

import { UnavailableError } from '../../../s3db/errors.ts';
import { hasCode } from '../../../base/system_errors.ts';
import type { BufferPool } from '../../../base/bytes/buffer_pool.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { writeQuorum, type Codec, type Pieces } from '../erasure/codec.ts';
import type { ShardNode, Timing } from '../ports.ts';
import { ShardPut } from './shard_put.ts';
import type { SlowNodes } from '../slow_nodes.ts';
import type { WriteMemory } from './write_memory.ts';
import { WriteTargets, type WriteCandidates } from './write_targets.ts';
import type { Run } from './run_cutter.ts';

/** Maximum number of runs that are queued for a node before the writer waits for it. For big runs, the maximum is one. */
const maxQueuedRuns = 2;
const bigRunBytes = 2 * 1024 * 1024;
/**
 * Content up to this size is kept in memory until it is durable, so that it can be sent again to a replacement node.
 */
const maxReplayBytes = 8 * 1024 * 1024;

interface ContentWriterOptions {
  readonly codec: Codec;
  readonly contentId: Uint8Array;
  readonly epoch: bigint;
  readonly candidates: WriteCandidates;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly slowNodes: SlowNodes;
  readonly memory: WriteMemory;
  readonly logger: Logger;
  /** Called as soon as the write can no longer succeed. */
  readonly onFail: (error: Error) => void;
  /** Gets back the memory of stripes that no node will read again. */
  readonly pool: BufferPool;
}

/**
 * A shard that is given up must be rebuilt later. So a write waits longer for the last shards of bigger content: one
 * millisecond for this many bytes.
 */
const rebuiltBytesPerMs = 100_000;
/**
 * A hard disk that also reads may first have to write what other uploads have queued, at this rate. Small content doesn't
 * wait for that, because its repair costs little.
 */
const busyBytesPerMs = 50_000;
/** The last shards may also take this many times as long as the others. Then a busy cluster doesn't give up shards. */
const patienceFactor = 2;

/** Result of a write: the locations of its shards. */
export interface StoredShards {
  readonly placement: readonly (number | null)[];
  /** Indexes of the shards that are not stored. */
  readonly missing: readonly number[];
}

/** State of one of the K + M shards. */
interface Slot {
  readonly index: number;
  /** ID of the node that stores the shard, or should store it later. Null if there is none. */
  node: number | null;
  /** Current attempt to store the shard. Undefined if the shard was given up. */
  put: ShardPut | undefined;
}

/**
 * Sends stripes to K + M nodes in parallel, at the pace of the slowest active node. A node that fails, or is much slower
 * than the others, is replaced by a substitute (see `WriteTargets`) as long as the content can be sent again from its start.
 * After that, its shard is left out and repaired later. The write fails if fewer than K + 1 shards (K if M = 0) can become durable.
 */
export class ContentWriter {
  readonly #options: ContentWriterOptions;
  readonly #total: number;
  readonly #minDurable: number;
  readonly #slots: Slot[];
  readonly #targets: WriteTargets;
  readonly #attempts: ShardPut[] = [];
  /** Blocks that can be sent again, by run and shard index. Undefined once the content is too big. */
  #replay: Pieces[][] | undefined = [];
  #contentBytes = 0;
  #blockSizeBytes = 0;
  /** Bytes of all blocks so far, including parity. */
  #pushedBytes = 0;
  /** Bytes that this write uses of the shared memory. */
  #heldBytes = 0;
  #ended = false;
  #failure: Error | undefined;
  #changed = Promise.withResolvers<undefined>();
  #stopPolling: (() => void) | undefined;
  readonly #startMs: number;
  /** Shards that the writer waits for now, and since when it waits only for them. */
  #lastSlots: { readonly slots: readonly Slot[]; readonly sinceMs: number } | undefined;
  /** Time in which earlier stripes waited only for the last shards. */
  #heldMs = 0;

  /** @throws UnavailableError when too few nodes are up to start the write */
  constructor(options: ContentWriterOptions) {
    this.#options = options;
    this.#startMs = options.clock.monotonicMs();
    const { data, parity } = options.codec;
    this.#total = data + parity;
    this.#minDurable = writeQuorum(options.codec);
    const { order } = options.candidates;
    const { slowNodes } = options;
    const healthy = order.filter((node) => node.state() === 'up' && !slowNodes.isSlow(node.id));
    const areEnough = healthy.at(this.#minDurable - 1) !== undefined;
    // Use suspect and slow nodes only if there are too few healthy ones.
    const isUsable = (node: ShardNode): boolean =>
      areEnough ? node.state() === 'up' && !slowNodes.avoid(node.id) : node.state() !== 'down';
    this.#targets = new WriteTargets(options.candidates, { shards: this.#total, isUsable });
    const targets = this.#targets.first;
    const ready = targets.filter((node) => node !== undefined).length;
    if (ready < this.#minDurable) {
      throw new UnavailableError(
        `${ready} of ${[...order].length} shard nodes are up, a write needs ${this.#minDurable}`,
      );
    }
    this.#slots = targets.map((node, index) => ({
      index,
      node: node?.id ?? order.at(index)?.id ?? null,
      put: undefined,
    }));
  }

  /**
   * Encodes a run and sends it. Resolves when the next run can be queued.
   * @throws UnavailableError
   */
  async push(run: Run): Promise<void> {
    this.#check();
    const parity = this.#options.codec.encode(run.rows, run.rowBytes);
    const blocks: Pieces[] = run.rows.map((row) => padBlock(row, run.rowBytes));
    for (const block of parity) blocks.push([block]);
    if (this.#blockSizeBytes === 0) {
      this.#blockSizeBytes = run.blockBytes;
      for (const slot of this.#slots) {
        const node = this.#targets.first[slot.index];
        if (node !== undefined) slot.put = this.#attempt(slot.index, node);
      }
      this.#poll();
    }
    this.#pushedBytes += run.rowBytes * this.#total;
    this.#retain(blocks, run.contentBytes);
    // The first node must not free the run before the last one has it.
    this.#options.pool.addReader(pooledOf(blocks));
    for (const slot of this.#slots) this.#send(slot, blocks);
    this.#release(blocks);
    this.#account();
    const isTight = this.#options.memory.isTight;
    const room = isTight || run.contentBytes >= bigRunBytes ? 1 : maxQueuedRuns;
    await this.#untilAll((slot) => (slot.put?.backlog ?? 0) < room);
  }

  /**
   * Resolves when every shard is durable or given up.
   * @throws UnavailableError when too few are durable
   */
  async finish(): Promise<StoredShards> {
    this.#check();
    this.#ended = true;
    for (const slot of this.#slots) slot.put?.end();
    await this.#untilAll((slot) => slot.put?.phase !== 'running');
    this.#stopPolling?.();
    this.#useMemory(0);
    for (const { put } of this.#slots) if (put !== undefined) this.#options.slowNodes.wasInTime(put.node.id);
    this.#recycle();
    const missing = this.#slots.filter((slot) => slot.put?.phase !== 'stored').map((slot) => slot.index);
    assert(this.#total - missing.length >= this.#minDurable, 'a write ended with too few durable shards');
    return { placement: this.#slots.map((slot) => slot.node), missing };
  }

  /** Aborts the write. All current and later calls reject with `error`. */
  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#stopPolling?.();
    this.#useMemory(0);
    this.#dropReplay();
    for (const attempt of this.#attempts) attempt.abandon(error);
    this.#options.onFail(error);
    this.#notify();
  }

  /**
   * Returns the shards that no metadata will reference: after `fail` those of all attempts, otherwise those of replaced
   * nodes. Each promise resolves once the node has answered, with undefined if no shard can be there.
   */
  unreferencedShards(): readonly Promise<{ readonly node: ShardNode; readonly index: number } | undefined>[] {
    return this.#attempts
      .filter((put) => this.#failure !== undefined || this.#slots[put.index]?.node !== put.node.id)
      .map(async (put) => ((await put.settled) ? { node: put.node, index: put.index } : undefined));
  }

  #attempt(index: number, node: ShardNode): ShardPut {
    const { contentId, epoch, clock } = this.#options;
    const put = new ShardPut({
      node,
      contentId,
      index,
      epoch,
      blockSizeBytes: this.#blockSizeBytes,
      clock,
      onChange: () => {
        this.#settle();
        this.#account();
        this.#notify();
      },
    });
    this.#attempts.push(put);
    return put;
  }

  #retain(blocks: Pieces[], contentBytes: number): void {
    this.#contentBytes += contentBytes;
    if (this.#contentBytes > maxReplayBytes || this.#options.memory.isTight) this.#dropReplay();
    if (this.#replay === undefined) return;
    this.#replay.push(blocks);
    this.#options.pool.addReader(pooledOf(blocks));
  }

  #dropReplay(): void {
    this.#release(this.#replay?.flat() ?? []);
    this.#replay = undefined;
  }

  #release(blocks: readonly Pieces[]): void {
    for (const piece of pooledOf(blocks)) this.#options.pool.sent(piece);
  }

  /** Queues a shard's blocks of a run. The run's memory returns to the pool when all its readers are done. */
  #send({ put, index }: Slot, blocks: readonly Pieces[]): void {
    if (put?.phase !== 'running') return;
    const block = blocks[index] ?? [];
    assert(block[0]?.length !== 0, 'a block went back to the pool too early');
    this.#options.pool.addReader(pooledOf([block]));
    put.push(block);
  }

  /** Updates how much memory this write uses: all blocks if they are kept, otherwise those that nodes haven't read. */
  #account(): void {
    if (this.#failure !== undefined) return;
    const isKept = this.#replay !== undefined;
    const queuedBytes = Math.max(...this.#slots.map((slot) => slot.put?.queuedBytes ?? 0)) * this.#total;
    this.#useMemory(isKept ? this.#pushedBytes : Math.min(queuedBytes, this.#pushedBytes));
  }

  #useMemory(bytes: number): void {
    this.#options.memory.use(bytes - this.#heldBytes);
    this.#heldBytes = bytes;
  }

  /** Returns kept blocks to the pool, even if a node's transport doesn't. If all attempts succeeded, none reads them. */
  #recycle(): void {
    if (this.#attempts.every((attempt) => attempt.phase === 'stored')) {
      for (const { buffer } of pooledOf(this.#replay?.flat() ?? [])) this.#options.pool.give(buffer);
    }
    this.#dropReplay();
  }

  /** Replaces each failed attempt by one on another node, or gives the shard up. */
  #settle(): void {
    if (this.#failure !== undefined || this.#attempts.length === 0) return;
    for (const slot of this.#slots) {
      while (slot.put?.phase === 'failed') {
        const { put } = slot;
        const spare = this.#replay === undefined ? undefined : this.#nextNode(put);
        this.#options.logger.warn(
          {
            err: put.error,
            node: put.node.id,
            shard: slot.index,
            contentId: Buffer.from(this.#options.contentId).toString('hex'),
            replacement: spare?.id,
          },
          'could not store a shard on its node',
        );
        slot.put = undefined;
        if (spare === undefined) break;
        slot.node = spare.id;
        slot.put = this.#attempt(slot.index, spare);
        for (const blocks of this.#replay ?? []) this.#send(slot, blocks);
        if (this.#ended) slot.put.end();
      }
    }
    const alive = this.#slots.filter((slot) => slot.put !== undefined).length;
    if (alive < this.#minDurable) {
      this.fail(
        new UnavailableError(
          `${alive} of ${this.#total} shards can be stored, a write needs ${this.#minDurable} of them`,
        ),
      );
    }
  }

  /** Returns the node for the next attempt. If only the connection was replaced, the same node gets a second one. */
  #nextNode({ node, index, error }: ShardPut): ShardNode | undefined {
    const isReconnected = hasCode(error, 'unreachable') && node.state() === 'up';
    if (isReconnected && this.#attempts.filter((put) => put.node === node).length === 1) return node;
    return this.#targets.substitute(this.#slots.map((slot) => (slot.index === index ? null : slot.node)));
  }

  #poll(): void {
    const { clock, timing } = this.#options;
    this.#stopPolling = clock.after(timing.pollMs, () => {
      for (const slot of this.#slots) {
        const why = slot.put?.overdue(timing);
        if (why !== undefined) slot.put?.abandon(new UnavailableError(why));
      }
      this.#giveUpLate();
      if (this.#failure === undefined) this.#poll();
    });
  }

  /** Waits until all shards are ready. Meanwhile `#giveUpLate` may give up some of them. */
  async #untilAll(isReady: (slot: Slot) => boolean): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      this.#check();
      const slots = this.#slots.filter((slot) => !isReady(slot));
      if (slots.length === 0) break;
      const ready = this.#slots.filter((slot) => slot.put !== undefined && isReady(slot));
      const sinceMs = this.#lastSlots?.sinceMs ?? clock.monotonicMs();
      this.#lastSlots = ready.length < this.#minDurable ? undefined : { slots, sinceMs };
      await this.#changed.promise;
    }
    if (this.#lastSlots !== undefined) this.#heldMs += this.#unexcusedMs(this.#lastSlots.sinceMs);
    this.#lastSlots = undefined;
  }

  /** Returns the part of a wait for the last shards that the queues of other writes don't explain. */
  #unexcusedMs(sinceMs: number): number {
    const { clock, memory } = this.#options;
    const isLarge = !this.#ended || this.#contentBytes >= bigRunBytes;
    const queuedMs = isLarge ? (memory.usedBytes - this.#heldBytes) / busyBytesPerMs : 0;
    return Math.max(0, clock.monotonicMs() - sinceMs - queuedMs);
  }

  /** Gives up shards that hold up the write, if enough others are stored. */
  #giveUpLate(): void {
    if (this.#lastSlots === undefined) return;
    const { clock, timing, slowNodes } = this.#options;
    const nowMs = clock.monotonicMs();
    const heldMs = this.#heldMs + this.#unexcusedMs(this.#lastSlots.sinceMs);
    const othersMs = nowMs - this.#startMs - heldMs;
    const allowedMs = timing.lateMs + this.#contentBytes / rebuiltBytesPerMs + patienceFactor * othersMs;
    if (heldMs < allowedMs) return;
    for (const { put } of this.#lastSlots.slots) {
      // A spare is not to blame for the time that the node before it has lost.
      if (put?.phase !== 'running' || nowMs - put.startMs < allowedMs) continue;
      slowNodes.wasLate(put.node.id);
      put.abandon(new UnavailableError(`the node is ${Math.round(heldMs)} ms later than the others`));
    }
  }

  #notify(): void {
    const changed = this.#changed;
    this.#changed = Promise.withResolvers();
    changed.resolve(undefined);
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}

/** Returns the pieces that are memory of the pool. Padding zeros are a separate piece after the first one. */
function pooledOf(blocks: readonly Pieces[]): Uint8Array[] {
  return blocks.flatMap((block) => block.slice(0, 1));
}

/** Returns the block, padded with zeros to `lengthBytes`. */
function padBlock(block: Pieces, lengthBytes: number): Pieces {
  let lack = lengthBytes;
  for (const piece of block) lack -= piece.byteLength;
  return lack === 0 ? block : [...block, new Uint8Array(lack)];
}
