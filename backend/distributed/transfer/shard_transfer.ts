/** Copies or rebuilds shards and stores them on their targets: small ones in batches, large ones as streams. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { ContentDamagedError } from '../../data_store.ts';
import type { Pieces } from '../erasure/codec.ts';
import { blockLength } from '../stripes.ts';
import { NodeBatches } from './node_batches.ts';
import {
  fetchCuts,
  isSmall,
  refusalOf,
  shardOn,
  storeShards,
  type RepairContext,
  type ShardTarget,
  type Window,
} from './repair_content.ts';

/** Number of bytes that are decoded between two turns of the event loop, and what a content costs beside its bytes. */
const bytesPerTurn = 2 * 1024 * 1024;
const contentCostBytes = 32 * 1024;

/**
 * Work for one content. A shard that can be read is copied; any other is rebuilt from exactly K shards. The nodes check
 * each block that they send.
 */
export class Transfer {
  readonly context: RepairContext;
  readonly targets: readonly ShardTarget[];
  /** Epochs of the shards that were read, by index, as far as they are known. */
  readonly epochs = new Map<number, bigint>();
  /**
   * Set if not all shards were stored: ContentDamagedError when fewer than K can be read, and NodeFullError or
   * UnavailableError when a target doesn't accept its shard.
   */
  failure: { readonly reason: unknown } | undefined;
  readonly #wanted: readonly number[];
  /** Indexes of the shards that may be read, in order of preference. */
  #usable: readonly number[];

  constructor(
    context: RepairContext,
    { sources, targets }: { readonly sources: readonly number[]; readonly targets: readonly ShardTarget[] },
  ) {
    this.context = context;
    this.targets = targets;
    this.#wanted = targets.map(({ index }) => index);
    const rank = (index: number): number => {
      if (!this.#isUp(index)) return 3;
      if (this.#wanted.includes(index)) return 0;
      return context.nodes[index]?.isLocal === true ? 1 : 2;
    };
    // The ring gives each content another order of nodes, so the first indexes are spread over all disks.
    this.#usable = sources.toSorted((a, b) => rank(a) - rank(b) || a - b);
  }

  /**
   * Returns the indexes of the shards to read in addition to those in `read`.
   * @throws ContentDamagedError
   */
  lacking(read: ReadonlyMap<number, unknown>): number[] {
    const { data } = this.context.content;
    const unread = this.#wanted.filter((index) => !read.has(index));
    if (unread.every((index) => this.#usable.includes(index) && this.#isUp(index))) return unread;
    const more = this.#usable.filter((index) => !read.has(index)).slice(0, Math.max(0, data - read.size));
    const left = more.length + read.size;
    if (left < data) throw new ContentDamagedError(`${left} undamaged shards are left, ${data} are needed`);
    return more;
  }

  /** Uses other shards instead of this one, whatever its error was. The next survey finds the cause. */
  passOver(index: number): void {
    this.#usable = this.#usable.filter((other) => other !== index);
  }

  /** Returns the bytes for each target, given the same range of the shards that `lacking` asked for. Uses `read` up. */
  compute(read: ReadonlyMap<number, Pieces>, lengthBytes: number): Pieces[] {
    const { codec, nodes } = this.context;
    const wanted = this.#wanted.filter((index) => !read.has(index));
    const present = nodes.map((_, index) => read.get(index));
    const rebuilt = wanted.length === 0 ? [] : codec.reconstruct(present, { wanted, lengthBytes });
    // Several blocks would share their memory.
    if (rebuilt.length === 1) for (const block of rebuilt) bufferPool.lend(block);
    for (const [index, pieces] of read) {
      if (!this.#wanted.includes(index)) for (const piece of pieces) bufferPool.sent(piece);
    }
    return this.#wanted.map((index) => read.get(index) ?? rebuilt.splice(0, 1));
  }

  #isUp(index: number): boolean {
    return this.context.nodes[index]?.state() === 'up';
  }
}

/**
 * Does the transfers of one group of contents, and sets the `failure` of those that fail.
 * @throws the reason of the aborted signal
 */
export async function transferShards(transfers: readonly Transfer[], epoch: bigint): Promise<void> {
  await transferSmall(
    transfers.filter(({ context }) => isSmall(context.content)),
    epoch,
  );
  for (const transfer of transfers.filter(({ context }) => !isSmall(context.content))) {
    try {
      await transferLarge(transfer, epoch);
    } catch (reason) {
      transfer.failure = { reason };
    }
  }
}

async function transferSmall(transfers: readonly Transfer[], epoch: bigint): Promise<void> {
  const [first] = transfers;
  if (first === undefined) return;
  const batches = new NodeBatches(first.context);
  const shards = [];
  let costBytes = 0;
  for (const [of, read] of await readSmall(batches, transfers)) {
    const { content, shardBytes } = of.context;
    // The code works on each byte position by itself, so whole shards can be decoded like blocks.
    const computed = of.compute(read, shardBytes);
    const stored = { epoch, blockSizeBytes: blockLength(content, 0) };
    for (const [at, { index, node }] of of.targets.entries()) {
      shards.push(Object.assign(shardOn(node, { of, index }), stored, { pieces: computed[at] ?? [] }));
    }
    costBytes += content.sizeBytes + contentCostBytes;
    if (costBytes < bytesPerTurn) continue;
    costBytes = 0;
    await nextTurn();
  }
  for (const [shard, answer] of await batches.put(shards)) {
    if (answer.status === 'rejected') shard.of.failure ??= { reason: refusalOf(shard, answer.reason) };
  }
}

/** Returns the shards that each transfer needs. Those that fail are left out. */
async function readSmall(
  batches: NodeBatches,
  transfers: readonly Transfer[],
): Promise<Map<Transfer, Map<number, Pieces>>> {
  const reads = new Map(transfers.map((transfer) => [transfer, new Map<number, Pieces>()]));
  for (let open = new Set(transfers); open.size > 0;) {
    const asked = [...open].flatMap((of) => {
      try {
        return shardsOf(of, of.lacking(reads.get(of) ?? new Map()));
      } catch (reason) {
        of.failure = { reason };
        reads.delete(of);
        return [];
      }
    });
    open = new Set();
    for (const [{ of, index }, answer] of await batches.get(asked)) {
      if (answer.status === 'fulfilled' && answer.value !== undefined) {
        reads.get(of)?.set(index, answer.value.pieces);
        of.epochs.set(index, answer.value.epoch);
      } else {
        of.passOver(index);
        open.add(of);
      }
    }
  }
  return reads;
}

async function transferLarge(transfer: Transfer, epoch: bigint): Promise<void> {
  const { context, targets } = transfer;
  const copied = transfer.lacking(new Map()).filter((index) => targets.some((to) => to.index === index));
  for (const [{ index }, answer] of await new NodeBatches(context).stat(shardsOf(transfer, copied))) {
    const stat = answer.status === 'fulfilled' ? answer.value : undefined;
    if (stat === undefined) transfer.passOver(index);
    else transfer.epochs.set(index, stat.epoch);
  }
  await storeShards(context, {
    targets,
    epoch,
    blocksOf: async (window) => {
      const cuts = [...(await readWindow(transfer, window))];
      return window.stripes.map((stripe, at) => {
        const read = new Map(cuts.map(([index, blocks]) => [index, blocks[at] ?? []]));
        return transfer.compute(read, blockLength(context.content, stripe));
      });
    },
  });
}

/** Returns the blocks of the window's stripes for the shards that the transfer needs. */
async function readWindow(transfer: Transfer, window: Window): Promise<Map<number, Pieces[]>> {
  const { context } = transfer;
  const read = new Map<number, Pieces[]>();
  for (;;) {
    context.signal.throwIfAborted();
    const asked = shardsOf(transfer, transfer.lacking(read));
    if (asked.length === 0) return read;
    await Promise.all(
      asked.map(({ node, index }) =>
        fetchCuts(context, { node, index, window }).then(
          (blocks) => read.set(index, blocks),
          () => transfer.passOver(index),
        ),
      ),
    );
  }
}

function shardsOf(of: Transfer, indexes: readonly number[]): ReturnType<typeof shardOn<Transfer>>[] {
  return indexes.map((index) => {
    const node = of.context.nodes[index];
    if (node === undefined) throw new TypeError('a source of a transfer has no node');
    return shardOn(node, { of, index });
  });
}
