import { ShardDamagedError, ShardNotFoundError } from '../../../shards/errors.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { Clock } from '../../../base/clock.ts';
import { ContentDamagedError } from '../../data_store.ts';
import type { Codec, Pieces } from '../erasure/codec.ts';
import type { ContentLayout } from '../locator.ts';
import type { ShardNode, Timing } from '../ports.ts';
import { ShardFetch } from '../read/shard_fetch.ts';
import { ShardPut } from '../write/shard_put.ts';
import { blockLength, shardLength, stripeBytes, stripeCount } from '../stripes.ts';
import { withDeadline } from '../waiting.ts';
import { isDiskFull, NodeFullError } from './room.ts';

/** Amount of content that is fetched at once. A bigger stripe is fetched as a whole. */
const windowBytes = 4 * 1024 * 1024;

/** Indexes of the shards of some content, grouped by their state. */
export interface ShardSurvey {
  /** Indexes of the shards that exist with the right size. */
  readonly present: readonly number[];
  /** Indexes of the shards that are missing, damaged, or on a node that is no longer a member. */
  readonly lost: readonly number[];
  /** Indexes of the shards on nodes that don't answer. */
  readonly unknown: readonly number[];
}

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

/**
 * Asks every node whether it has its shard of the content. Shards in `suspected` are also read completely, because a
 * node may not know that its shard is damaged.
 */
export async function surveyShards(
  context: RepairContext,
  suspected: readonly number[],
): Promise<ShardSurvey> {
  const findings = await Promise.all(
    context.nodes.map(async (node, index) => {
      if (node === undefined) return 'lost';
      if (node.state() === 'down') return 'unknown';
      try {
        return await surveyOne(context, { node, index, read: suspected.includes(index) });
      } catch (error) {
        return error instanceof ShardDamagedError || error instanceof ShardNotFoundError ? 'lost' : 'unknown';
      }
    }),
  );
  const where = (finding: 'present' | 'lost' | 'unknown'): number[] =>
    findings.flatMap((found, index) => (found === finding ? [index] : []));
  return { present: where('present'), lost: where('lost'), unknown: where('unknown') };
}

async function surveyOne(
  context: RepairContext,
  shard: { readonly node: ShardNode; readonly index: number; readonly read: boolean },
): Promise<'present' | 'lost'> {
  const { content, clock, timing } = context;
  const { node, index } = shard;
  const key = { contentId: content.contentId, index };
  const stat = await withDeadline(node.storage.stat(key), { clock, ms: timing.callMs });
  if (stat?.sizeBytes !== shardLength(content)) return 'lost';
  if (shard.read) {
    for (const window of windows(content)) await fetchCuts(context, { node, index, window });
  }
  return 'present';
}

/**
 * Searches for lost shards on nodes where the metadata doesn't expect them. After metadata was restored from a backup,
 * shards that were moved since the backup are there.
 * @returns the node of each shard that was found, by index
 */
export async function findMovedShards(
  context: RepairContext,
  options: { readonly lost: readonly number[]; readonly members: readonly ShardNode[] },
): Promise<ReadonlyMap<number, ShardNode>> {
  const { content, clock, timing, signal } = context;
  const found = new Map<number, ShardNode>();
  for (const index of options.lost) {
    signal.throwIfAborted();
    const others = options.members.filter((node) => node !== context.nodes[index] && node.state() === 'up');
    const answers = await Promise.allSettled(
      others.map(async (node) => {
        const key = { contentId: content.contentId, index };
        const stat = await withDeadline(node.storage.stat(key), { clock, ms: timing.callMs });
        return stat?.sizeBytes === context.shardBytes ? node : undefined;
      }),
    );
    // Nodes that don't answer now are asked again at the next repair of this content.
    const holder = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
    const node = holder.find((candidate) => candidate !== undefined);
    if (node !== undefined) found.set(index, node);
  }
  return found;
}

/** Shard to store, and its target node. */
export interface ShardTarget {
  readonly index: number;
  readonly node: ShardNode;
}

/**
 * Rebuilds the shards of `targets` from any K present shards and stores them.
 * @throws ContentDamagedError when fewer than K shards are undamaged; UnavailableError when a target doesn't accept its
 *   shard
 */
export async function rebuildShards(
  context: RepairContext,
  work: {
    readonly survey: ShardSurvey;
    readonly targets: readonly ShardTarget[];
    readonly epoch: bigint;
  },
): Promise<void> {
  const { content, codec } = context;
  const wanted = work.targets.map((target) => target.index);
  const sources = new Sources(context, work.survey.present);
  await storeShards(context, {
    ...work,
    blocksOf: async (window) => {
      const blocks = await sources.fetch(window);
      // If a wanted shard was found on another node, use its data. Reconstruct only the others.
      const lacking = wanted.filter((index) => blocks[index] === undefined);
      return window.stripes.map((stripe, i) => {
        const present = blocks.map((cuts) => cuts?.[i]);
        const lengthBytes = blockLength(content, stripe);
        const rebuilt =
          lacking.length === 0 ? [] : codec.reconstruct(present, { wanted: lacking, lengthBytes });
        const built = new Map(lacking.map((index, j) => [index, rebuilt[j]]));
        return wanted.map((index): Pieces => {
          const block = built.get(index);
          return block === undefined ? (present[index] ?? []) : [block];
        });
      });
    },
  });
}

/**
 * Copies a shard from one node to another. The source node verifies the data.
 * @throws errors of the nodes, and UnavailableError when one of them is too slow
 */
export async function copyShard(
  context: RepairContext,
  copy: {
    readonly index: number;
    readonly from: ShardNode;
    readonly to: ShardNode;
    readonly epoch: bigint;
  },
): Promise<void> {
  const { index, from, to, epoch } = copy;
  await storeShards(context, {
    epoch,
    targets: [{ index, node: to }],
    blocksOf: async (window) => {
      const cuts = await fetchCuts(context, { node: from, index, window });
      return cuts.map((cut) => [cut]);
    },
  });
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
  let changed = Promise.withResolvers<undefined>();
  const puts = work.targets.map(
    ({ index, node }) =>
      new ShardPut({
        node,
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
        const why = put.overdue(context.timing);
        if (why !== undefined) put.abandon(new UnavailableError(why));
        if (put.phase === 'failed') {
          if (isDiskFull(put.error)) throw new NodeFullError(put.node.id, { cause: put.error });
          throw new UnavailableError(`node ${put.node.id} does not take shard ${put.index}`, {
            cause: put.error,
          });
        }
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

/** Reads blocks from K shards. A shard that can't be read is replaced by another one. */
class Sources {
  readonly #context: RepairContext;
  readonly #usable: number[];

  constructor(context: RepairContext, present: readonly number[]) {
    this.#context = context;
    const rank = (index: number): number => (context.nodes[index]?.state() === 'up' ? 0 : 1);
    this.#usable = [...present].sort((a, b) => rank(a) - rank(b) || a - b);
  }

  /** Returns the blocks of the window's stripes for K shard indexes, and undefined for the others. */
  async fetch(window: Window): Promise<(Pieces[] | undefined)[]> {
    const { data } = this.#context.content;
    const blocks = new Map<number, Pieces[]>();
    while (blocks.size < data) {
      this.#context.signal.throwIfAborted();
      const asked = this.#usable.filter((index) => !blocks.has(index)).slice(0, data - blocks.size);
      if (asked.length + blocks.size < data) {
        throw new ContentDamagedError(
          `${asked.length + blocks.size} undamaged shards are left, ${data} are needed`,
        );
      }
      await Promise.all(
        asked.map(async (index) => {
          const node = this.#context.nodes[index];
          try {
            if (node === undefined) throw new Error('the shard has no node');
            blocks.set(index, await fetchCuts(this.#context, { node, index, window }));
          } catch {
            // Use other shards, whatever the error is. The next survey finds the cause.
            this.#usable.splice(this.#usable.indexOf(index), 1);
          }
        }),
      );
    }
    return this.#context.nodes.map((_, index) => blocks.get(index));
  }
}

/** Neighbouring stripes that are read together. */
interface Window {
  readonly stripes: readonly number[];
}

function* windows(content: ContentLayout): Generator<Window, void, undefined> {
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
  await context.pace(cuts.reduce((sum, cut) => sum + cut.lengthBytes, 0));
  const blocks: Pieces[] = [];
  const { promise, resolve, reject } = Promise.withResolvers<undefined>();
  const fetch = new ShardFetch({
    node: from.node,
    contentId: content.contentId,
    index: from.index,
    shardBytes: shardLength(content),
    offset: (from.window.stripes[0] ?? 0) * content.blockSizeBytes,
    cuts,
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
    else if (fetch.idleMs() >= timing.stallMs) {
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
