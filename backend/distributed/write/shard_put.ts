import assert from 'node:assert/strict';

import type { Clock } from '../../../base/time/clock.ts';
import type { Pieces } from '../erasure/codec.ts';
import { piecesLength } from '../erasure/pieces.ts';
import type { ShardNode } from '../ports.ts';

/** Options for one attempt to store a shard. */
interface ShardPutOptions {
  readonly node: ShardNode;
  /** Default: the node's storage for clients. */
  readonly storage?: Pick<ShardNode['storage'], 'put'>;
  readonly contentId: Uint8Array;
  readonly index: number;
  readonly epoch: bigint;
  readonly blockSizeBytes: number;
  readonly clock: Clock;
  /** Called when the node has taken a block and when the attempt has ended. */
  readonly onChange: () => void;
}

/**
 * One attempt to store one shard on one node. The writer pushes blocks, the node pulls them, and the writer uses
 * `backlog` to limit its speed. The attempt ends as `stored`, or as `failed` if the node failed or the attempt was
 * abandoned.
 */
export class ShardPut {
  readonly node: ShardNode;
  readonly index: number;
  /** When the attempt began, by the monotonic clock. */
  readonly startMs: number;
  readonly #options: ShardPutOptions;
  readonly #queue: { readonly pieces: Pieces; next: number }[] = [];
  #phase: 'running' | 'stored' | 'failed' = 'running';
  #error: unknown;
  #pushedBytes = 0;
  #ended = false;
  /** Whether the node got all blocks. From then on it may have stored the shard, even if it never answers. */
  #drained = false;
  #puller:
    | { resolve(result: IteratorResult<Uint8Array, undefined>): void; reject(error: unknown): void }
    | undefined;
  #progressMs: number;
  #suspectSinceMs: number | undefined;
  /** Ends the call when the attempt is given up, because it keeps the shard in memory. */
  readonly #call = new AbortController();
  readonly #settled: Promise<boolean>;

  constructor(options: ShardPutOptions) {
    this.#options = options;
    this.node = options.node;
    this.index = options.index;
    this.startMs = options.clock.monotonicMs();
    this.#progressMs = this.startMs;
    this.#settled = this.#run();
  }

  get phase(): 'running' | 'stored' | 'failed' {
    return this.#phase;
  }

  /** Error that made the attempt fail. Undefined if it didn't fail. */
  get error(): unknown {
    return this.#error;
  }

  /** Number of blocks that the node has not taken completely. */
  get backlog(): number {
    return this.#queue.length;
  }

  /** Size of those blocks. */
  get queuedBytes(): number {
    return this.#queue.reduce((sum, { pieces }) => sum + piecesLength(pieces), 0);
  }

  /** Resolves when the call has ended. The value tells whether the node may have the shard. */
  get settled(): Promise<boolean> {
    return this.#settled;
  }

  /** Adds the next block. */
  push(block: Pieces): void {
    assert(!this.#ended, 'a block after the end');
    if (this.#phase !== 'running') return;
    if (block.length === 0) return;
    // The node was waiting for data, so its time limit starts now.
    if (this.#puller !== undefined) this.#progressMs = this.#options.clock.monotonicMs();
    this.#pushedBytes += piecesLength(block);
    this.#queue.push({ pieces: block, next: 0 });
    this.#feed();
  }

  /** Marks the shard as complete: no more blocks follow. */
  end(): void {
    this.#ended = true;
    if (this.#puller !== undefined) this.#progressMs = this.#options.clock.monotonicMs();
    this.#feed();
  }

  /** Gives the attempt up. A node that is still reading gets the error, so that it doesn't store a partial shard. */
  abandon(error: unknown): void {
    if (this.#phase !== 'running') return;
    this.#fail(error);
  }

  /** Returns the reason to give up the attempt, or undefined if it can continue. */
  overdue(limits: { readonly suspectGraceMs: number; readonly stallMs: number }): string | undefined {
    if (this.#phase !== 'running') return undefined;
    const nowMs = this.#options.clock.monotonicMs();
    const state = this.node.state();
    if (state === 'down') return 'the node is down';
    if (state === 'up') this.#suspectSinceMs = undefined;
    else {
      this.#suspectSinceMs ??= nowMs;
      if (nowMs - this.#suspectSinceMs >= limits.suspectGraceMs) return 'the node is suspect';
    }
    const waitsForUs = this.#puller !== undefined;
    if (!waitsForUs && nowMs - this.#progressMs >= limits.stallMs) return 'the node reads no data';
    return undefined;
  }

  async #run(): Promise<boolean> {
    const { node, storage = node.storage, contentId, index, epoch, blockSizeBytes } = this.#options;
    // Don't start before the constructor has returned: the caller must have the attempt before it can fail.
    await Promise.resolve();
    let storedBytes: number;
    try {
      const { signal } = this.#call;
      const stat = await storage.put({ contentId, index }, { epoch, blockSizeBytes }, this.#body(), signal);
      storedBytes = stat.sizeBytes;
    } catch (error) {
      if (this.#phase === 'running') this.#fail(error);
      return this.#drained;
    }
    if (this.#phase === 'running') {
      // A block that went back to the pool too early is empty, and would shorten the shard without an error.
      if (this.#drained && storedBytes === this.#pushedBytes) this.#phase = 'stored';
      else
        this.#fail(new Error(`node ${node.id} reported success for a shard that it had not read completely`));
      this.#options.onChange();
    }
    return true;
  }

  #fail(error: unknown): void {
    this.#phase = 'failed';
    this.#error = error;
    this.#queue.length = 0;
    const puller = this.#puller;
    this.#puller = undefined;
    puller?.reject(error);
    this.#call.abort(error);
    this.#options.onChange();
  }

  #body(): AsyncIterable<Uint8Array> {
    const iterator: AsyncIterator<Uint8Array, undefined> = {
      next: () => {
        this.#progressMs = this.#options.clock.monotonicMs();
        const { promise, resolve, reject } = Promise.withResolvers<IteratorResult<Uint8Array, undefined>>();
        if (this.#phase === 'failed') {
          reject(this.#error instanceof Error ? this.#error : new Error('the write was aborted'));
        } else {
          assert(this.#puller === undefined, 'a body is pulled by one reader, one piece at a time');
          this.#puller = { resolve, reject };
          this.#feed();
        }
        return promise;
      },
      return: async () => {
        if (this.#phase === 'running' && !this.#drained)
          this.#fail(new Error('the node stopped reading the shard'));
        return { done: true, value: undefined };
      },
    };
    return { [Symbol.asyncIterator]: () => iterator };
  }

  #feed(): void {
    const puller = this.#puller;
    if (puller === undefined) return;
    const block = this.#queue[0];
    if (block === undefined) {
      if (!this.#ended) return;
      this.#puller = undefined;
      this.#drained = true;
      puller.resolve({ done: true, value: undefined });
      return;
    }
    const piece = block.pieces[block.next];
    assert(piece !== undefined, 'a queued block has pieces left');
    block.next += 1;
    this.#puller = undefined;
    puller.resolve({ done: false, value: piece });
    if (block.next === block.pieces.length) {
      this.#queue.shift();
      this.#options.onChange();
    }
  }
}
