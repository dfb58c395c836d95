import type { Clock } from '../../../base/time/clock.ts';
import type { Pieces } from '../erasure/codec.ts';
import type { ShardNode } from '../ports.ts';

/** Request for several neighbouring byte ranges (cuts) of one shard. Each cut is what a read needs from one block. */
interface ShardFetchOptions {
  readonly node: ShardNode;
  /** Default: the node's storage for clients. */
  readonly storage?: Pick<ShardNode['storage'], 'get'>;
  readonly contentId: Uint8Array;
  readonly index: number;
  /** Expected size of the shard. */
  readonly shardBytes: number;
  /** Offset of the first cut in the shard. */
  readonly offset: number;
  /** Length of each cut, and the number of the stripe part for which it is read. */
  readonly cuts: readonly { readonly part: number; readonly lengthBytes: number }[];
  /** See `ByteRange`. */
  readonly followingBytes?: number;
  readonly clock: Clock;
  readonly onCut: (
    fetch: ShardFetch,
    cut: { readonly part: number; readonly pieces: Pieces; readonly elapsedMs: number },
  ) => void;
  /** Called once, unless the fetch is cancelled. `error` is undefined if all cuts arrived. */
  readonly onEnd: (fetch: ShardFetch, error: unknown) => void;
}

/** The shard's size differs from what its locator says: it is truncated or belongs to other content. */
export class ShardSizeError extends Error {
  override readonly name = 'ShardSizeError';
}

/** One request to one node for a range of a shard. Passes on each cut as soon as it is complete. */
export class ShardFetch {
  readonly index: number;
  readonly node: ShardNode;
  /** Whether the node was so slow that another shard was requested. */
  late = false;
  readonly #options: ShardFetchOptions;
  #progressMs: number;
  #done = 0;
  #over = false;
  #iterator: AsyncIterator<Uint8Array> | undefined;

  constructor(options: ShardFetchOptions) {
    this.#options = options;
    this.index = options.index;
    this.node = options.node;
    this.#progressMs = options.clock.monotonicMs();
    void this.#run();
  }

  /** Returns whether the cut for this stripe part was requested and has not arrived yet. */
  expects(part: number): boolean {
    return !this.#over && this.#options.cuts.some((cut, i) => i >= this.#done && cut.part === part);
  }

  /** Returns whether the cut for this stripe part was requested. */
  covers(part: number): boolean {
    return this.#options.cuts.some((cut) => cut.part === part);
  }

  /** Number of the stripe part for which the next cut will arrive. Undefined if all cuts have arrived. */
  get nextPart(): number | undefined {
    return this.#options.cuts[this.#done]?.part;
  }

  /** Returns the time since the last data arrived. */
  idleMs(): number {
    return this.#options.clock.monotonicMs() - this.#progressMs;
  }

  /** Stops the fetch and reports `error` to `onEnd`. */
  fail(error: Error): void {
    if (this.#over) return;
    this.cancel();
    this.#options.onEnd(this, error);
  }

  /** Stops the fetch without calling `onEnd`. */
  cancel(): void {
    if (this.#over) return;
    this.#over = true;
    if (this.#iterator !== undefined) closeIterator(this.#iterator);
  }

  async #run(): Promise<void> {
    try {
      await this.#receive();
    } catch (error) {
      if (this.#over) return;
      this.#over = true;
      this.#options.onEnd(this, error);
    }
  }

  async #receive(): Promise<void> {
    const { node, storage = node.storage, contentId, index, offset, cuts, shardBytes, clock } = this.#options;
    const lengthBytes = cuts.reduce((sum, cut) => sum + cut.lengthBytes, 0);
    const { followingBytes } = this.#options;
    const { stat, body } = await storage.get({ contentId, index }, { offset, lengthBytes, followingBytes });
    const iterator = body[Symbol.asyncIterator]();
    if (this.#isOver()) {
      closeIterator(iterator, 'unread');
      return;
    }
    if (stat.sizeBytes !== shardBytes) {
      closeIterator(iterator, 'unread');
      throw new ShardSizeError(
        `shard ${index} on node ${node.id} has ${stat.sizeBytes} bytes, not ${shardBytes}`,
      );
    }
    this.#iterator = iterator;
    let pieces: Uint8Array[] = [];
    let lack = cuts[0]?.lengthBytes ?? 0;
    for (;;) {
      const result = await iterator.next();
      if (this.#isOver()) return;
      if (result.done === true) break;
      let rest = result.value;
      while (rest.byteLength > 0) {
        const cut = cuts[this.#done];
        if (cut === undefined) {
          closeIterator(iterator);
          throw new ShardSizeError(`node ${node.id} sent more of shard ${index} than it was asked for`);
        }
        const count = Math.min(rest.byteLength, lack);
        pieces.push(count === rest.byteLength ? rest : rest.subarray(0, count));
        rest = rest.subarray(count);
        lack -= count;
        if (lack > 0) continue;
        this.#done += 1;
        lack = cuts[this.#done]?.lengthBytes ?? 0;
        const nowMs = clock.monotonicMs();
        const elapsedMs = nowMs - this.#progressMs;
        this.#progressMs = nowMs;
        this.late = false;
        const taken = pieces;
        pieces = [];
        this.#options.onCut(this, { part: cut.part, pieces: taken, elapsedMs });
        if (this.#isOver()) return;
      }
    }
    if (this.#done < cuts.length) {
      throw new ShardSizeError(`node ${node.id} sent less of shard ${index} than it was asked for`);
    }
    this.#over = true;
    this.#options.onEnd(this, undefined);
  }

  /**
   * Returns whether the fetch has ended. Use this method instead of the field after every `await`: `cancel` may have
   * been called in between, but TypeScript assumes that the field hasn't changed.
   */
  #isOver(): boolean {
    return this.#over;
  }
}

/**
 * Closes a stream whose remaining data is not needed. An async generator runs its cleanup only if it was started, so an
 * unread one is asked for one value first.
 */
function closeIterator(iterator: AsyncIterator<Uint8Array>, read: 'read' | 'unread' = 'read'): void {
  const ignore = (): void => undefined;
  if (read === 'unread') iterator.next().then(ignore, ignore);
  // The result of an aborted stream is not needed.
  iterator.return?.().then(ignore, ignore);
}
