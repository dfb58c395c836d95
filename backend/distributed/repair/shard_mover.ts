import { ShardDamagedError, ShardNotFoundError } from '../../../shards/errors.ts';
import type { ContentId, Locator } from '../../data_store.ts';
import { decodeLocator, encodeLocator, type ContentLayout } from '../locator.ts';
import { domainsFor } from '../members/failure_domains.ts';
import { keepIndexes } from '../members/placement.ts';
import { setsOf } from '../members/placer.ts';
import type { ShardNode } from '../ports.ts';
import { crowdingOperation, isWeaker } from './crowding.ts';
import { copyShard, rebuildShards, surveyShards, type RepairContext } from './repair_content.ts';
import { repairContext, type RepairerOptions } from './repairer.ts';
import { findRetired, notRetired, retireOperation, type IsRetired } from './retired_rows.ts';
import { NodeFullError } from './room.ts';
import { withDeadline } from '../waiting.ts';

/**
 * Result of moving content: `placed` (it is on the right nodes), `gone` (it was deleted) or `waiting` (a target node
 * does not answer, or must first delete an old copy of the shard).
 */
export interface MoveOutcome {
  readonly state: 'placed' | 'gone' | 'waiting';
  /** Number of shard bytes that were moved. */
  readonly movedBytes: number;
  /** Target nodes that must first delete an old copy of their shard, which takes up to `[gc] delay`. */
  readonly blocked?: readonly number[];
}

/** Returns the nodes that content should be on, in order of preference. All of them accept new shards. */
export type PlacementGoal = (contentId: ContentId) => readonly ShardNode[];

/** Content to move, by the locator that the caller has read. If it has another one by now, it is not moved. */
export interface MoveRequest {
  readonly locator: Locator;
  readonly goal: PlacementGoal;
}

interface Move {
  readonly index: number;
  /** Current node. Undefined if no member has the shard. */
  readonly from: ShardNode | undefined;
  readonly to: ShardNode;
}

/**
 * Returns the placement that the content should have. A shard stays on its node if the goal contains that node, or if
 * no other node is available.
 */
export function wantedPlacement(
  content: ContentLayout,
  goal: readonly { readonly id: number }[],
): (number | null)[] {
  const chosen = goal.slice(0, content.data + content.parity).map((node) => node.id);
  return keepIndexes(content.placement, chosen).map((id, index) => id ?? content.placement[index] ?? null);
}

/** Returns whether the content is on the right nodes. */
function isPlaced(content: ContentLayout, goal: readonly { readonly id: number }[]): boolean {
  if (content.sizeBytes === 0) return true;
  return wantedPlacement(content, goal).every((id, index) => id === content.placement[index]);
}

/** Swaps the targets of moves, where that keeps a shard away from a node with an old copy of it. */
function avoidingOldCopies(planned: readonly Move[], isRetired: IsRetired): Move[] {
  const moves = [...planned];
  for (const [at, move] of moves.entries()) {
    if (!isRetired(move.index, move.to.id)) continue;
    const other = moves.find(
      ({ index, to }) => !isRetired(move.index, to.id) && !isRetired(index, move.to.id),
    );
    if (other === undefined) continue;
    moves[moves.indexOf(other)] = { ...other, to: move.to };
    moves[at] = { ...move, to: other.to };
  }
  return moves;
}

function placementAfter(content: ContentLayout, moves: readonly Move[]): (number | null)[] {
  return content.placement.map((id, index) => moves.find((move) => move.index === index)?.to.id ?? id);
}

/** Returns whether the content would survive fewer further failures after the moves than it does now. */
function weakens(
  content: ContentLayout,
  { moves, members }: { readonly moves: readonly Move[]; readonly members: readonly ShardNode[] },
): boolean {
  const domains = domainsFor(members, content);
  const up = new Set(members.flatMap((node) => (node.state() === 'up' ? [node.id] : [])));
  const reachable = (id: number | null): boolean => id !== null && up.has(id);
  return isWeaker(
    domains.toleranceOf(placementAfter(content, moves).filter(reachable)),
    domains.toleranceOf(content.placement.filter(reachable)),
  );
}

/**
 * Moves shards between nodes. It copies them, or rebuilds them if the old node doesn't answer. Then it changes the
 * placement by compare-and-set and leaves the old copies for later deletion. The content never has fewer shards than
 * before. Repeated or simultaneous moves do no harm.
 */
export class ShardMover {
  readonly #options: RepairerOptions;

  constructor(options: RepairerOptions) {
    this.#options = options;
  }

  /** Moves many contents like `place`. Resolves with the outcome or the error of each, in their order. */
  async placeMany(
    requests: readonly MoveRequest[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<PromiseSettledResult<MoveOutcome>[]> {
    const results: PromiseSettledResult<MoveOutcome>[] = [];
    for (const { locator, goal } of requests) {
      const { contentId } = decodeLocator(locator);
      results.push(...(await Promise.allSettled([this.place(contentId, { goal, signal })])));
    }
    return results;
  }

  /**
   * Moves the shards of the content to the nodes that `goal` selects.
   * @throws NodeFullError, UnavailableError, ContentDamagedError and errors of the state; the content then stays where it was
   */
  async place(
    contentId: ContentId,
    options: { readonly goal: PlacementGoal; readonly signal: AbortSignal },
  ): Promise<MoveOutcome> {
    const { contents, epochs, clock } = this.#options;
    const locator = await contents.find(contentId);
    if (locator === undefined) return { state: 'gone', movedBytes: 0 };
    const content = decodeLocator(locator);
    if (isPlaced(content, options.goal(contentId))) return { state: 'placed', movedBytes: 0 };
    const use = await epochs.acquire();
    try {
      // Plan after acquiring the epoch, which is valid for the current members.
      const isRetired = await findRetired(this.#options.state, contentId);
      const planned = avoidingOldCopies(this.#moves(content, options.goal(contentId)), isRetired);
      const blocked = planned.flatMap(({ index, to }) => (isRetired(index, to.id) ? [to.id] : []));
      const waiting = {
        state: 'waiting',
        movedBytes: 0,
        ...(blocked.length > 0 ? { blocked } : {}),
      } as const;
      const possible = planned.filter(
        // The goal may be older than the epoch and contain a member that no longer accepts shards.
        ({ to }) => to.emptying !== true && to.state() === 'up' && !blocked.includes(to.id),
      );
      const members = this.#options.nodes();
      // Some of the moves alone can crowd a failure domain. Then only the shards of absent nodes move now.
      const isHarmful = possible.length < planned.length && weakens(content, { moves: possible, members });
      const moves = isHarmful ? possible.filter(({ from }) => from?.state() !== 'up') : possible;
      if (moves.length === 0) return planned.length === 0 ? { state: 'placed', movedBytes: 0 } : waiting;
      const after = { ...content, placement: placementAfter(content, moves), layout: content.layout + 1 };
      // Content changes its erasure set with all shards or not at all. In two sets, it would suffer the losses of both.
      if (setsOf(after.placement, members).size > 1) return waiting;
      const context = this.#context(content, options.signal);
      const oldEpochs = await this.#copy(context, { moves, epoch: use.epoch });
      const retiredMs = clock.nowMs();
      const retired = moves.flatMap(({ index, from }) =>
        from === undefined
          ? []
          : [
              retireOperation(
                { contentId, index, node: from.id },
                { retiredMs, epoch: oldEpochs.get(index) },
              ),
            ],
      );
      const replaced = await contents.replace({
        contentId,
        from: locator,
        to: encodeLocator(after),
        conditions: [
          use.condition,
          ...moves.map((move) => notRetired({ contentId, index: move.index, node: move.to.id })),
        ],
        operations: [...retired, crowdingOperation(members, after)],
      });
      if (replaced) {
        const movedBytes = moves.length * context.shardBytes;
        return moves.length === planned.length ? { state: 'placed', movedBytes } : { ...waiting, movedBytes };
      }
      // Another process may have placed the same shards, so delete them only if the content is gone. Otherwise, the
      // audit deletes those that no metadata references.
      const gone = (await contents.find(contentId)) === undefined;
      if (gone) await this.#remove(contentId, moves);
      return { state: gone ? 'gone' : 'waiting', movedBytes: 0 };
    } finally {
      use.release();
    }
  }

  #moves(content: ContentLayout, goal: readonly ShardNode[]): Move[] {
    const members = new Map(this.#options.nodes().map((node) => [node.id, node]));
    return wantedPlacement(content, goal).flatMap((id, index) => {
      const now = content.placement[index] ?? null;
      const to = id === null ? undefined : members.get(id);
      if (id === now || to === undefined) return [];
      return [{ index, from: now === null ? undefined : members.get(now), to }];
    });
  }

  #context(content: ContentLayout, signal: AbortSignal): RepairContext {
    const members = new Map(this.#options.nodes().map((node) => [node.id, node]));
    const nodes = content.placement.map((id) => (id === null ? undefined : members.get(id)));
    return repairContext(this.#options, { content, nodes, signal });
  }

  /**
   * Stores every shard on its new node. Resolves with the epochs of the old copies by index, as far as they are known.
   */
  async #copy(
    context: RepairContext,
    work: { readonly moves: readonly Move[]; readonly epoch: bigint },
  ): Promise<ReadonlyMap<number, bigint>> {
    const oldEpochs = new Map<number, bigint>();
    const left: Move[] = [];
    for (const move of work.moves) {
      const epoch = await this.#copyOne(context, { ...work, move });
      if (epoch === undefined) left.push(move);
      else oldEpochs.set(move.index, epoch);
    }
    if (left.length > 0) {
      const survey = await surveyShards(context, []);
      const targets = left.map((move) => ({ index: move.index, node: move.to }));
      await rebuildShards(context, { survey, targets, epoch: work.epoch });
    }
    return oldEpochs;
  }

  /**
   * Copies one shard to its new node. Resolves with the epoch of the old copy, or with undefined if the old node does
   * not have the shard or does not answer.
   */
  async #copyOne(
    context: RepairContext,
    work: { readonly move: Move; readonly epoch: bigint },
  ): Promise<bigint | undefined> {
    const { move, epoch } = work;
    if (move.from?.state() !== 'up') return undefined;
    const { clock, timing, content } = context;
    const key = { contentId: content.contentId, index: move.index };
    try {
      const stat = await withDeadline(move.from.storage.stat(key), { clock, ms: timing.callMs });
      if (stat?.sizeBytes !== context.shardBytes) return undefined;
      await copyShard(context, { index: move.index, from: move.from, to: move.to, epoch });
      return stat.epoch;
    } catch (error) {
      if (error instanceof ShardDamagedError || error instanceof ShardNotFoundError) return undefined;
      // If the old node is still up, the target node has probably refused the shard, so rebuilding it there would fail
      // too.
      if (error instanceof NodeFullError || move.from.state() === 'up') throw error;
      return undefined;
    }
  }

  async #remove(contentId: ContentId, moves: readonly Move[]): Promise<void> {
    const { clock, timing, logger } = this.#options;
    for (const { index, to } of moves) {
      try {
        await withDeadline(to.storage.delete({ contentId, index }), { clock, ms: timing.callMs });
      } catch (error) {
        logger.warn(
          { err: error, node: to.id },
          'could not delete a copied shard that is not needed; an audit will delete it',
        );
      }
    }
  }
}
