import { maxBatchBytes } from '../../../shards/shard_storage.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { Codec, Pieces } from '../erasure/codec.ts';
import type { ContentLayout } from '../locator.ts';
import type { ShardNode, Timing } from '../ports.ts';
import { ShardFetch } from '../read/shard_fetch.ts';
import { ShardPut } from '../write/shard_put.ts';
import { blockLength, shardLength, stripeBytes, stripeCount } from '../stripes.ts';
import type { ShardOnNode } from './node_batches.ts';
import { isDiskFull, NodeFullError } from './full_nodes.ts';

/** Amount of content that is fetched at once. A bigger stripe is fetched as a whole. */
const windowBytes = 4 * 1024 * 1024;
/** A stream may be silent for so many times `stallMs`, because it shares the rate of its node with others. */
const pacedStalls = 3;

export interface RepairContext {
  readonly content: ContentLayout;
  readonly codec: Codec;
  /** Node of each shard. Undefined if the node is no longer a member. */
  readonly nodes: readonly (ShardNode | undefined)[];
  readonly clock: Clock;
  readonly timing: Timing;
  /** Waits until this number of further bytes may be transferred. */
  readonly pace: (bytes: number) => Promise<void>;
  readonly signal: AbortSignal;
  /** Size of each shard. */
  readonly shardBytes: number;
}

/** Shard to store, and its target node. */
export interface ShardTarget {
  readonly index: number;
  readonly node: ShardNode;
}

/** Returns the size of all shards of the content together. */
export function storedBytes(content: ContentLayout): number {
  return shardLength(content) * content.placement.length;
}

/** Returns whether the shards of the content are read and written whole, in batches with those of others. */
export function isSmall(content: ContentLayout): boolean {
  return storedBytes(content) <= maxBatchBytes / 2;
}

/** Returns a shard for `NodeBatches`, together with the work that it belongs to. */
export function shardOn<Work extends { readonly context: RepairContext }>(
  node: ShardNode,
  { of, index }: { readonly of: Work; readonly index: number },
): ShardOnNode & { readonly of: Work } {
  const { content, shardBytes } = of.context;
  return { node, contentId: content.contentId, index, sizeBytes: shardBytes, of };
}

/** Returns the error for a target that did not store its shard. */
export function refusalOf({ node, index }: ShardTarget, cause: unknown): Error {
  return isDiskFull(cause)
    ? new NodeFullError(node.id, { cause })
    : new UnavailableError(`node ${node.id} does not take shard ${index}`, { cause });
}

/** Stores shards window by window. `blocksOf` returns the block of each target for each stripe. */
export async function storeShards(
  context: RepairContext,
  work: {
    readonly targets: readonly ShardTarget[];
    readonly epoch: bigint;
    readonly blocksOf: (window: Window) => Promise<readonly (readonly Pieces[])[]>;
  },
): Promise<void> {
  const { content, clock } = context;
  const limits = { ...context.timing, stallMs: pacedStalls * context.timing.stallMs };
  let changed = Promise.withResolvers<undefined>();
  const puts = work.targets.map(
    ({ index, node }) =>
      new ShardPut({
        node,
        storage: node.storage.background,
        index,
        contentId: content.contentId,
        epoch: work.epoch,
        blockSizeBytes: Math.min(content.blockSizeBytes, blockLength(content, 0)),
        clock,
        onChange: () => {
          const now = changed;
          changed = Promise.withResolvers();
          now.resolve(undefined);
        },
      }),
  );
  const until = async (holds: () => boolean): Promise<void> => {
    for (;;) {
      context.signal.throwIfAborted();
      for (const put of puts) {
        const why = put.overdue(limits);
        if (why !== undefined) put.abandon(new UnavailableError(why));
        if (put.phase === 'failed') throw refusalOf(put, put.error);
      }
      if (holds()) return;
      const { promise } = changed;
      const cancel = clock.after(context.timing.pollMs, () => {
        changed.resolve(undefined);
        changed = Promise.withResolvers();
      });
      await promise;
      cancel();
    }
  };
  try {
    for (const window of windows(content)) {
      for (const blocks of await work.blocksOf(window)) {
        puts.forEach((put, j) => {
          const block = blocks[j];
          if (block !== undefined) put.push(block);
        });
      }
      await until(() => puts.every((put) => put.backlog === 0));
    }
    for (const put of puts) put.end();
    await until(() => puts.every((put) => put.phase === 'stored'));
  } catch (error) {
    for (const put of puts) put.abandon(error);
    throw error;
  }
}

/** Neighbouring stripes that are read together. */
export interface Window {
  readonly stripes: readonly number[];
}

export function* windows(content: ContentLayout): Generator<Window, void, undefined> {
  const count = stripeCount(content);
  const perWindow = Math.max(1, Math.floor(windowBytes / stripeBytes(content)));
  for (let first = 0; first < count; first += perWindow) {
    yield { stripes: Array.from({ length: Math.min(perWindow, count - first) }, (_, i) => first + i) };
  }
}

/** Returns the shard's blocks for the stripes of a window, verified by their node. */
export async function fetchCuts(
  context: RepairContext,
  from: { readonly node: ShardNode; readonly index: number; readonly window: Window },
): Promise<Pieces[]> {
  const { content, clock, timing } = context;
  const cuts = from.window.stripes.map((stripe, part) => ({
    part,
    lengthBytes: blockLength(content, stripe),
  }));
  const offset = (from.window.stripes[0] ?? 0) * content.blockSizeBytes;
  const lengthBytes = cuts.reduce((sum, cut) => sum + cut.lengthBytes, 0);
  await context.pace(lengthBytes);
  const blocks: Pieces[] = [];
  const { promise, resolve, reject } = Promise.withResolvers<undefined>();
  const fetch = new ShardFetch({
    node: from.node,
    storage: from.node.storage.background,
    contentId: content.contentId,
    index: from.index,
    shardBytes: shardLength(content),
    offset,
    cuts,
    followingBytes: context.shardBytes - offset - lengthBytes,
    clock,
    onCut: (_, cut) => {
      blocks.push(cut.pieces);
    },
    onEnd: (_, error) => {
      if (error === undefined) resolve(undefined);
      else reject(error instanceof Error ? error : new Error('the node failed', { cause: error }));
    },
  });
  let stop = (): void => undefined;
  const watch = (): void => {
    if (context.signal.aborted) fetch.fail(new Error('the repair was aborted'));
    else if (fetch.idleMs() >= pacedStalls * timing.stallMs) {
      fetch.fail(new UnavailableError(`node ${from.node.id} sends nothing`));
    } else stop = clock.after(timing.pollMs, watch);
  };
  watch();
  try {
    await promise;
  } finally {
    stop();
  }
  return blocks;
}
