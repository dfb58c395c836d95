import type { ContentId, Locator } from '../../data_store.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { domainsFor } from '../placement/failure_domains.ts';
import { keepIndexes } from '../placement/placement.ts';
import { membersAt } from '../placement/member_lists.ts';
import { setsOf } from '../placement/placer.ts';
import type { ShardNode } from '../ports.ts';
import { isWeaker } from './crowding.ts';
import { fulfilled, inGroups, onlyOutcome, placementAfter, placeShards } from './placing.ts';
import type { Plan, RepairerOptions, Task } from './placing.ts';
import type { ShardTarget } from './repair_content.ts';
import type { IsRetired } from './retired_rows.ts';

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

/** Content to move, by the locator that the caller has read. The move starts from the placement that it has by now. */
export interface MoveRequest {
  readonly locator: Locator;
  readonly goal: PlacementGoal;
}

interface Move extends ShardTarget {
  /** Current node. Undefined if no member has the shard. */
  readonly from: ShardNode | undefined;
}

interface WantedMove {
  readonly contentId: ContentId;
  readonly goal: PlacementGoal;
}

type MoveTask = Task<WantedMove, MoveOutcome>;

const placed: MoveOutcome = { state: 'placed', movedBytes: 0 };
const gone: MoveOutcome = { state: 'gone', movedBytes: 0 };
const waiting: MoveOutcome = { state: 'waiting', movedBytes: 0 };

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
  return wantedPlacement(content, goal).every((id, index) => id === content.placement[index]);
}

/** Swaps the targets of moves, where that keeps a shard away from a node with an old copy of it. */
function avoidingOldCopies(planned: readonly Move[], isRetired: IsRetired): Move[] {
  const moves = [...planned];
  for (const [at, move] of moves.entries()) {
    if (!isRetired(move.index, move.node.id)) continue;
    const other = moves.find(
      ({ index, node }) => !isRetired(move.index, node.id) && !isRetired(index, move.node.id),
    );
    if (other === undefined) continue;
    moves[moves.indexOf(other)] = { ...other, node: move.node };
    moves[at] = { ...move, node: other.node };
  }
  return moves;
}

/** Returns whether the content would survive fewer further failures after the moves than it does now. */
function weakens(
  content: ContentLayout,
  { moves, members }: { readonly moves: readonly Move[]; readonly members: readonly ShardNode[] },
): boolean {
  const domains = domainsFor(members, content);
  const reachable = (id: number | null): boolean => membersAt(members, [id])[0]?.state() === 'up';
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

  /**
   * Moves the shards of many contents to the nodes that their goals select, the small ones in batches. Resolves with the
   * outcome or the error of each, in their order. The errors are NodeFullError, UnavailableError, ContentDamagedError and
   * those of the state; the content then keeps all its shards.
   */
  placeMany(
    requests: readonly MoveRequest[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<PromiseSettledResult<MoveOutcome>[]> {
    const wanted = requests.map(({ locator, goal }) => ({
      contentId: decodeLocator(locator).contentId,
      goal,
    }));
    return this.#placeAll(wanted, signal);
  }

  /** Moves one content like `placeMany`, and throws its error. */
  async place(
    contentId: ContentId,
    { goal, signal }: { readonly goal: PlacementGoal; readonly signal: AbortSignal },
  ): Promise<MoveOutcome> {
    return onlyOutcome(await this.#placeAll([{ contentId, goal }], signal));
  }

  #placeAll(
    requests: readonly WantedMove[],
    signal: AbortSignal,
  ): Promise<PromiseSettledResult<MoveOutcome>[]> {
    const work = (group: readonly MoveTask[]): Promise<void> => {
      for (const task of group) {
        const { contentId, goal } = task.request;
        if (isPlaced(task.context.content, goal(contentId))) task.result = fulfilled(placed);
      }
      const tasks = group.filter(({ result }) => result === undefined);
      const plan = (task: MoveTask, isRetired: IsRetired): Plan<MoveOutcome> => this.#plan(task, isRetired);
      return placeShards(this.#options, { tasks, plan, gone, waiting });
    };
    return inGroups(this.#options, { requests, signal, gone, empty: placed, work });
  }

  #plan({ request, context }: MoveTask, isRetired: IsRetired): Plan<MoveOutcome> {
    const { content, nodes, shardBytes } = context;
    const members = this.#options.nodes();
    const planned = avoidingOldCopies(
      movesTo(request.goal(request.contentId), { content, members }),
      isRetired,
    );
    const blocked = planned.flatMap(({ index, node }) => (isRetired(index, node.id) ? [node.id] : []));
    const possible = planned.filter(
      // The goal may be older than the epoch and contain a member that no longer accepts shards.
      ({ node }) => node.emptying !== true && node.state() === 'up' && !blocked.includes(node.id),
    );
    // Some of the moves alone can crowd a failure domain. Then only the shards of absent nodes move now.
    const isHarmful = possible.length < planned.length && weakens(content, { moves: possible, members });
    const moves = isHarmful ? possible.filter(({ from }) => from?.state() !== 'up') : possible;
    // Content changes its erasure set with all shards or not at all. In two sets, it would suffer the losses of both.
    const targets = setsOf(placementAfter(content, moves), members).size > 1 ? [] : moves;
    const outcome: MoveOutcome = {
      state: targets.length === planned.length ? 'placed' : 'waiting',
      movedBytes: targets.length * shardBytes,
      ...(blocked.length > 0 ? { blocked } : {}),
    };
    const sources = nodes.flatMap((node, index) =>
      node === undefined || node.state() === 'down' ? [] : [index],
    );
    return { sources, targets, outcome };
  }
}

function movesTo(
  goal: readonly ShardNode[],
  { content, members }: { readonly content: ContentLayout; readonly members: readonly ShardNode[] },
): Move[] {
  const member = (id: number | null): ShardNode | undefined => membersAt(members, [id])[0];
  return wantedPlacement(content, goal).flatMap((id, index) => {
    const now = content.placement[index] ?? null;
    const node = id === now ? undefined : member(id);
    return node === undefined ? [] : [{ index, from: member(now), node }];
  });
}
