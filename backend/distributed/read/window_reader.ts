import { ShardDamagedError, ShardNotFoundError } from '../../../shards/errors.ts';
import assert from 'node:assert/strict';

import { UnavailableError } from '../../../s3db/errors.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { ContentDamagedError, ContentMissingError } from '../../data_store.ts';
import type { Codec, Pieces } from '../erasure/codec.ts';
import { piecesEqual, slicePieces } from '../erasure/pieces.ts';
import type { ContentLayout } from '../locator.ts';
import type { ShardNode, Timing } from '../ports.ts';
import type { SlowNodes } from '../slow_nodes.ts';
import type { HedgeDelay } from './hedge_delay.ts';
import { ShardFetch, ShardSizeError } from './shard_fetch.ts';
import { shardLength, type StripePart } from '../stripes.ts';

interface WindowOptions {
  readonly content: ContentLayout;
  readonly codec: Codec;
  /** Node of each shard. Undefined if the node is no longer a member. */
  readonly nodes: readonly (ShardNode | undefined)[];
  readonly parts: readonly StripePart[];
  /** Bytes of content that the read needs after this window. */
  readonly followingBytes: number;
  /** Whether the window belongs to a long read, whose blocks may wait for long runs of other reads on a hard disk. */
  readonly isLong: boolean;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly hedgeDelay: HedgeDelay;
  readonly slowNodes: SlowNodes;
}

/** State of one shard while a window (group of stripes) is read. */
interface Shard {
  readonly index: number;
  readonly node: ShardNode | undefined;
  fetch: ShardFetch | undefined;
  /** Reason why the shard is not requested any more in this window. */
  verdict: 'missing' | 'damaged' | 'unavailable' | undefined;
  /** Received bytes for each stripe of the window, or `bad` if they were damaged. */
  readonly cells: (Pieces | 'bad' | undefined)[];
}

interface Part extends StripePart {
  readonly number: number;
  readonly done: PromiseWithResolvers<Pieces>;
  /** Bytes that were read but are not passed on: padding, parity and what is outside the range. */
  readonly unused: Uint8Array[];
  resolved: boolean;
}

/**
 * Reads a few neighbouring stripes at once, with one request per data shard. If a block is missing, damaged or late, it
 * requests the same bytes of other shards. The data stays in memory until it is taken, so a slow client never keeps a
 * stream to a node open.
 */
export class WindowReader {
  readonly #options: WindowOptions;
  readonly #shards: readonly Shard[];
  readonly #parts: readonly Part[];
  readonly #shardBytes: number;
  #stopTimer: (() => void) | undefined;
  #over = false;
  #foundSome = false;
  readonly #faulty = new Set<number>();

  constructor(options: WindowOptions) {
    this.#options = options;
    this.#shardBytes = shardLength(options.content);
    this.#parts = options.parts.map((part, number) => {
      const done = Promise.withResolvers<Pieces>();
      // Avoid an unhandled rejection if a part fails before anyone waits for it.
      done.promise.catch(() => undefined);
      return { ...part, number, done, unused: [], resolved: false };
    });
    this.#shards = options.nodes.map((node, index) => ({
      index,
      node,
      fetch: undefined,
      // Shards of a node that is no longer a member are lost.
      verdict: node === undefined ? 'missing' : undefined,
      cells: new Array<Pieces | 'bad' | undefined>(options.parts.length).fill(undefined),
    }));
    this.#begin();
  }

  /** Returns the requested content bytes of one stripe, in order. */
  async take(part: number): Promise<Pieces> {
    const { done, unused } = this.#part(part);
    const pieces = await done.promise;
    for (const piece of unused.splice(0)) bufferPool.sent(piece);
    for (const shard of this.#shards) shard.cells[part] = undefined;
    return pieces;
  }

  /** Returns the indexes of shards that were missing or damaged. */
  faulty(): readonly number[] {
    return [...this.#faulty];
  }

  /** Cancels all requests. For stripes that are not ready, `take` rejects with `error`. */
  close(error: Error): void {
    if (this.#over) return;
    this.#over = true;
    this.#stopTimer?.();
    for (const shard of this.#shards) shard.fetch?.cancel();
    for (const part of this.#parts) if (!part.resolved) part.done.reject(error);
  }

  #begin(): void {
    const replaced = this.#replacedByLocalParity();
    for (const shard of this.#shards.slice(0, this.#options.content.data)) {
      if (shard === replaced) continue;
      if (shard.node?.state() !== 'up' || this.#options.slowNodes.avoid(shard.node.id)) continue;
      const needed = this.#parts.filter((part) => needs(part, shard.index));
      this.#start(shard, needed);
    }
    this.#evaluate();
    this.#scheduleCheck();
  }

  /**
   * Returns a data shard of another process that isn't worth requesting, because this process has a parity shard and
   * decoding costs less than the network. This holds only for whole stripes, which need K blocks anyway.
   */
  #replacedByLocalParity(): Shard | undefined {
    const { content, slowNodes } = this.#options;
    const isQuick = ({ node }: Shard): boolean => node?.state() === 'up' && !slowNodes.isSlow(node.id);
    const data = this.#shards.slice(0, content.data);
    const remote = data.findLast((shard) => !isLocal(shard));
    const isWorthwhile =
      remote !== undefined &&
      this.#shards.slice(content.data).some((shard) => isLocal(shard) && isQuick(shard)) &&
      data.every(isQuick) &&
      this.#parts.every((part) => part.firstBlock === 0 && part.lastBlock === content.data - 1);
    return isWorthwhile ? remote : undefined;
  }

  /** Requests the shard's bytes for `parts`, which must belong to neighbouring stripes. */
  #start(shard: Shard, parts: readonly Part[]): void {
    const first = parts[0];
    if (shard.node === undefined || first === undefined) return;
    const { content, clock, hedgeDelay, slowNodes } = this.#options;
    hedgeDelay.budget.earn();
    // The next window asks a late node again, so its substitute shouldn't read ahead.
    const isHedge = this.#shards.some(({ fetch }) => fetch?.late === true);
    shard.fetch = new ShardFetch({
      node: shard.node,
      contentId: content.contentId,
      index: shard.index,
      shardBytes: this.#shardBytes,
      offset: first.stripe * content.blockSizeBytes + first.low,
      cuts: parts.map((part) => ({ part: part.number, lengthBytes: part.high - part.low })),
      followingBytes: isHedge ? 0 : Math.ceil(this.#options.followingBytes / content.data),
      clock,
      onCut: (_, cut) => {
        this.#foundSome = true;
        hedgeDelay.observe(cut.elapsedMs);
        if (shard.node !== undefined && shard.fetch?.late === false) slowNodes.wasInTime(shard.node.id);
        if (!this.#part(cut.part).resolved) shard.cells[cut.part] = cut.pieces;
        this.#evaluate();
      },
      onEnd: (fetch, error) => {
        this.#ended(shard, fetch, error);
      },
    });
  }

  #ended(shard: Shard, fetch: ShardFetch, error: unknown): void {
    shard.fetch = undefined;
    if (error !== undefined) this.#judge(shard, { fetch, error });
    this.#evaluate();
  }

  #judge(shard: Shard, failed: { readonly fetch: ShardFetch; readonly error: unknown }): void {
    const { fetch, error } = failed;
    const at = fetch.nextPart;
    if (error instanceof ShardDamagedError && at !== undefined) {
      this.#foundSome = true;
      this.#faulty.add(shard.index);
      shard.cells[at] = 'bad';
      // Other blocks of the shard may be undamaged and needed, so request the rest.
      const rest = this.#parts.filter(
        (part) => part.number > at && !part.resolved && fetch.covers(part.number),
      );
      if (!this.#over) this.#start(shard, rest);
    } else if (error instanceof ShardNotFoundError) {
      this.#faulty.add(shard.index);
      shard.verdict = 'missing';
    } else if (error instanceof ShardDamagedError || error instanceof ShardSizeError) {
      this.#foundSome = true;
      this.#faulty.add(shard.index);
      shard.verdict = 'damaged';
    } else shard.verdict = 'unavailable';
  }

  #evaluate(): void {
    if (this.#over) return;
    for (const part of this.#parts) {
      if (!part.resolved) this.#settle(part);
      if (this.#isOver()) return;
    }
    if (this.#parts.every((part) => part.resolved)) {
      this.#over = true;
      this.#stopTimer?.();
      for (const { node, fetch } of this.#shards) {
        if (fetch === undefined) continue;
        // Shards that were requested later have arrived before this one.
        if (fetch.late && node !== undefined) this.#options.slowNodes.wasLate(node.id);
        fetch.cancel();
      }
    }
  }

  #isOver(): boolean {
    return this.#over;
  }

  #settle(part: Part): void {
    const { data } = this.#options.content;
    const needed = this.#shards.slice(part.firstBlock, part.lastBlock + 1);
    if (needed.every((shard) => isCut(shard.cells[part.number]))) {
      this.#resolve(
        part,
        needed.map((shard) => cut(shard, part)),
      );
      return;
    }
    const have = this.#shards.filter((shard) => isCut(shard.cells[part.number]));
    if (have.length >= data) {
      this.#reconstruct(part, have);
      return;
    }
    const expected = (shard: Shard): boolean => shard.fetch?.expects(part.number) === true;
    if (this.#isComing(part)) return;
    // Some block will not arrive soon. Any K blocks are enough, so request other shards.
    let coming =
      have.length + this.#shards.filter((shard) => expected(shard) && shard.fetch?.late === false).length;
    for (const shard of this.#candidates(part)) {
      if (coming >= data) return;
      this.#start(shard, this.#run(shard, part));
      coming += 1;
    }
    if (coming >= data) return;
    // Every possible shard was requested. Fail if there are too few even with the late ones. But first wait for those
    // that are not late, so that the error reports their outcome too.
    const asked = this.#shards.filter((shard) => expected(shard) || isBusy(shard, part));
    if (have.length + asked.length < data && asked.every((shard) => shard.fetch?.late === true)) {
      this.#fail(part, have.length);
    }
  }

  /** Returns whether every needed block has arrived or is on its way and not late. */
  #isComing(part: Part): boolean {
    return this.#shards
      .slice(part.firstBlock, part.lastBlock + 1)
      .every(
        (shard) =>
          isCut(shard.cells[part.number]) ||
          (shard.fetch?.late === false && shard.fetch.expects(part.number)),
      );
  }

  /**
   * Returns the shards that may have data for this part and were not asked for it. Those on healthy and quick nodes come
   * first, and among them those of this process.
   */
  #candidates(part: Part): Shard[] {
    const rank = { up: 0, suspect: 1, down: 2 } as const;
    const free = this.#shards.filter(
      (shard) =>
        shard.verdict === undefined &&
        shard.fetch === undefined &&
        shard.cells[part.number] === undefined &&
        shard.node !== undefined,
    );
    const rankOf = ({ node }: Shard): number =>
      node === undefined
        ? rank.down
        : rank[node.state()] +
          (this.#options.slowNodes.isSlow(node.id) ? 0.5 : 0) -
          (node.isLocal === true ? 0.25 : 0);
    // The state of a node may change while they are sorted, so each is asked once.
    const ranks = new Map(free.map((shard) => [shard, rankOf(shard)]));
    return free.sort((a, b) => (ranks.get(a) ?? 0) - (ranks.get(b) ?? 0) || a.index - b.index);
  }

  /** Returns this part and the unfinished ones after it that can be read from the shard in one request. */
  #run(shard: Shard, from: Part): Part[] {
    const run: Part[] = [];
    for (const part of this.#parts.slice(from.number)) {
      if (part.resolved || shard.cells[part.number] !== undefined || this.#isComing(part)) break;
      run.push(part);
    }
    return run;
  }

  #reconstruct(part: Part, have: readonly Shard[]): void {
    const { codec, content } = this.#options;
    const lengthBytes = part.high - part.low;
    const present = this.#shards.map((shard) => {
      const cell = shard.cells[part.number];
      return isCut(cell) ? cell : undefined;
    });
    const wanted: number[] = [];
    for (let block = part.firstBlock; block <= part.lastBlock; block += 1) {
      if (present[block] === undefined) wanted.push(block);
    }
    // If there is one cut more than needed, use it to check the others.
    const witness = have[content.data];
    if (witness !== undefined) {
      const [expected] = codec.reconstruct(
        present.map((cell, index) => (index < witness.index ? cell : undefined)),
        { wanted: [witness.index], lengthBytes },
      );
      if (expected === undefined || !piecesEqual(present[witness.index] ?? [], expected)) {
        this.close(
          new ContentDamagedError(
            `stripe ${part.stripe}: its blocks pass their checks but contradict each other`,
          ),
        );
        return;
      }
    }
    const rebuilt = codec.reconstruct(present, { wanted, lengthBytes });
    bufferPool.addReader(rebuilt);
    for (const shard of have) if (!needs(part, shard.index)) part.unused.push(...cut(shard, part));
    const blocks: Pieces[] = [];
    for (let block = part.firstBlock; block <= part.lastBlock; block += 1) {
      const at = wanted.indexOf(block);
      const bytes = at < 0 ? undefined : rebuilt[at];
      blocks.push(bytes === undefined ? (present[block] ?? []) : [bytes]);
    }
    this.#resolve(part, blocks);
  }

  /** Completes a part with the bytes of its blocks, from the first to the last block. */
  #resolve(part: Part, blocks: readonly Pieces[]): void {
    const content: Uint8Array[] = [];
    blocks.forEach((block, i) => {
      const start = (part.firstBlock + i) * part.blockBytes;
      const from = Math.max(part.from - start, 0) - part.low;
      const to = Math.min(part.to - start, part.blockBytes) - part.low;
      content.push(...slicePieces(block, { from, to }));
      part.unused.push(...slicePieces(block, { from: 0, to: from }));
      part.unused.push(...slicePieces(block, { from: to, to: Infinity }));
    });
    part.resolved = true;
    part.done.resolve(content);
  }

  #fail(part: Part, good: number): void {
    const { data, parity } = this.#options.content;
    const count = (verdict: Shard['verdict']): number =>
      this.#shards.filter((shard) => shard.verdict === verdict).length;
    const missing = count('missing');
    const unanswered = count('unavailable');
    const damaged = this.#shards.filter(
      (shard) => shard.verdict === 'damaged' || shard.cells[part.number] === 'bad',
    ).length;
    const counts = `${good} good, ${damaged} damaged, ${missing} missing, ${unanswered} unreachable of ${data}+${parity} shards`;
    // If all shards are gone, the content was deleted, or moved after its locator was read. Nothing needs repair.
    if (!this.#foundSome && missing > parity) this.#faulty.clear();
    if (missing + damaged <= parity) {
      this.close(new UnavailableError(`too few shard nodes answer: ${counts}`));
    } else if (missing > parity) {
      // The content may be in deletion, or some shards have moved. The caller finds out from the metadata.
      this.close(new ContentMissingError(`too few shards are where they should be: ${counts}`));
    } else this.close(new ContentDamagedError(`too few undamaged shards are left: ${counts}`));
  }

  /** Sets the timer for the next moment at which a fetch can be late. */
  #scheduleCheck(): void {
    if (this.#over) return;
    const { clock, timing, hedgeDelay } = this.#options;
    const lateMs = hedgeDelay.lateMs(this.#options);
    let dueMs = timing.stallMs;
    for (const { fetch } of this.#shards) {
      if (fetch === undefined) continue;
      const limits = fetch.late ? [timing.stallMs] : [lateMs, hedgeDelay.overdueMs(this.#options)];
      const idleMs = fetch.idleMs();
      for (const limit of limits) if (limit > idleMs) dueMs = Math.min(dueMs, limit - idleMs);
    }
    this.#stopTimer = clock.after(Math.max(Math.ceil(dueMs), 1), () => {
      this.#checkProgress();
      this.#scheduleCheck();
    });
  }

  #checkProgress(): void {
    const { timing, hedgeDelay } = this.#options;
    for (const { fetch } of this.#shards) {
      if (fetch === undefined) continue;
      const idleMs = fetch.idleMs();
      if (idleMs >= timing.stallMs) fetch.fail(new UnavailableError(`node ${fetch.node.id} sends nothing`));
      else if (!fetch.late) {
        const hedge =
          fetch.node.state() !== 'up' ||
          idleMs >= hedgeDelay.overdueMs(this.#options) ||
          (idleMs >= hedgeDelay.lateMs(this.#options) && hedgeDelay.budget.spend());
        if (hedge) fetch.late = true;
      }
    }
    this.#evaluate();
  }

  #part(number: number): Part {
    const part = this.#parts[number];
    assert(part !== undefined, `the window has no part ${number}`);
    return part;
  }
}

function isLocal(shard: Shard): boolean {
  return shard.node?.isLocal === true;
}

function needs(part: StripePart, block: number): boolean {
  return block >= part.firstBlock && block <= part.lastBlock;
}

function isCut(cell: Pieces | 'bad' | undefined): cell is Pieces {
  return cell !== undefined && cell !== 'bad';
}

function cut(shard: Shard, part: Part): Pieces {
  const cell = shard.cells[part.number];
  assert(isCut(cell), 'a block was judged present');
  return cell;
}

/** Returns whether other parts are still being read from the shard. This part can then be requested later. */
function isBusy(shard: Shard, part: Part): boolean {
  return shard.fetch !== undefined && shard.verdict === undefined && shard.cells[part.number] === undefined;
}
