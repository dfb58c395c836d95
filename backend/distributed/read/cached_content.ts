import { endOfTurn } from '../../../base/async/end_of_turn.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import type { ExpectedShard } from '../../../shards/store/cached_blocks.ts';
import type { ContentRange } from '../../data_store.ts';
import type { ContentLayout } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { shardLength, stripeBytes, stripePart } from '../stripes.ts';

/**
 * The blocks of a stripe are joined into a chunk of up to this size: 768 KiB of content and its padding. A download has
 * reserved memory for that and its ciphertext, and larger chunks would leave the processor's cache before they are sent.
 */
const joinedBytes = 769 * 1024;
/** After so many bytes, a read lets other requests have their turn. */
const turnBytes = 1024 * 1024;

interface CachedContentOptions {
  readonly content: ContentLayout;
  /** Range to read. It must lie within the content and not be empty. */
  readonly range: ContentRange;
  /** Node of each shard. Undefined if the node is no longer a member. */
  readonly nodes: readonly (ShardNode | undefined)[];
  readonly signal: AbortSignal | undefined;
  /** Reads from the nodes, with parity and repair. */
  readonly readFromNodes: (range: ContentRange) => Promise<AsyncIterable<Uint8Array>>;
}

/**
 * Reads content whose blocks are on this process's disks and in the page cache, each at the moment when the client wants it.
 * That needs no message and no wait. From the first block for which this fails, whatever the reason, the rest of the range
 * comes from the nodes.
 */
export class CachedContent implements AsyncIterableIterator<Uint8Array> {
  readonly #options: CachedContentOptions;
  #offset: number;
  #end: number;
  #turnOffset: number;
  /** The chunk that `open` has read. */
  #first: Uint8Array | undefined;
  #fromNodes: Promise<AsyncIterator<Uint8Array>> | undefined;

  private constructor(options: CachedContentOptions) {
    this.#options = options;
    this.#offset = this.#turnOffset = options.range.offset;
    this.#end = options.range.offset + options.range.lengthBytes;
  }

  /**
   * Returns undefined unless all blocks of the range's first stripe were good at their last read. So a stripe that is known
   * to be lost, or is out of reach, fails the read before its first byte, while the client can still get an error.
   */
  static open(options: CachedContentOptions): CachedContent | undefined {
    const { content, nodes, range } = options;
    const stripe = Math.floor(range.offset / stripeBytes(content));
    const { firstBlock, lastBlock } = stripePart(content, { stripe, ...range });
    for (let index = firstBlock; index <= lastBlock; index += 1) {
      if (nodes[index]?.cachedBlocks?.()?.knows(shardOf(content, index), stripe) !== true) return undefined;
    }
    const reader = new CachedContent(options);
    reader.#first = reader.#read();
    return reader.#first && reader;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#fromNodes !== undefined) return (await this.#fromNodes).next();
    if (this.#offset - this.#turnOffset >= turnBytes) {
      this.#turnOffset = this.#offset;
      await endOfTurn();
    }
    this.#options.signal?.throwIfAborted();
    if (this.#first === undefined && this.#offset >= this.#end) return { done: true, value: undefined };
    const value = this.#first ?? this.#read();
    this.#first = undefined;
    if (value !== undefined) return { done: false, value };
    this.#fromNodes = this.#options
      .readFromNodes({ offset: this.#offset, lengthBytes: this.#end - this.#offset })
      .then((stream) => stream[Symbol.asyncIterator]());
    return this.next();
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    if (this.#first !== undefined) bufferPool.sent(this.#first);
    this.#first = undefined;
    this.#end = this.#offset;
    // If the nodes' stream could not be opened, `next` has reported that.
    const fromNodes = await this.#fromNodes?.catch(() => undefined);
    await fromNodes?.return?.();
    return { done: true, value: undefined };
  }

  /** Returns the next chunk, or undefined if one of its blocks must come from its node. */
  #read(): Uint8Array | undefined {
    const { content, nodes } = this.#options;
    const offset = this.#offset;
    const stripe = Math.floor(offset / stripeBytes(content));
    const part = stripePart(content, { stripe, offset, lengthBytes: this.#end - offset });
    const { firstBlock, blockBytes } = part;
    const count = Math.min(part.lastBlock + 1 - firstBlock, Math.floor(joinedBytes / blockBytes) || 1);
    const bytes = bufferPool.take(count * blockBytes);
    for (let i = 0; i < count; i += 1) {
      const block = { number: stripe, target: bytes.subarray(i * blockBytes, (i + 1) * blockBytes) };
      const index = firstBlock + i;
      if (nodes[index]?.cachedBlocks?.()?.read(shardOf(content, index), block) === true) continue;
      bufferPool.give(bytes.buffer);
      return undefined;
    }
    const chunk = bytes.subarray(part.from - firstBlock * blockBytes, part.to - firstBlock * blockBytes);
    this.#offset += chunk.length;
    return bufferPool.lend(chunk);
  }
}

function shardOf(content: ContentLayout, index: number): ExpectedShard {
  const { contentId, blockSizeBytes } = content;
  return { contentId, index, sizeBytes: shardLength(content), blockSizeBytes };
}
