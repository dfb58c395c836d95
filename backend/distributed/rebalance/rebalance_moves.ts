import assert from 'node:assert/strict';
import type { Clock } from '../../../base/time/clock.ts';
import type { Job } from '../../../base/async/job.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Locator } from '../../data_store.ts';
import type { ContentLayout } from '../locator.ts';
import type { Membership, ShardNode } from '../ports.ts';
import { shardLength } from '../stripes.ts';
import { LimitedLog } from '../transfer/limited_log.ts';
import { BatchSizer, moveLimits } from '../transfer/batch_sizer.ts';
import type { Goal } from './rebalance_goal.ts';
import { nothing, type Findings } from './rebalance_lap.ts';
import type { Amount } from './rebalance_row.ts';
import type { Room } from '../transfer/full_nodes.ts';
import { wantedPlacement, type ShardMover } from '../transfer/shard_mover.ts';
import type { PlacementChange } from '../transfer/transfers.ts';

export interface MovesOptions {
  readonly mover: Pick<ShardMover, 'placeMany'>;
  readonly nodes: Membership;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Most objects (or parts of multipart objects) that are moved in one batch (default 1000). */
  readonly atOnce?: number;
}

/** Content with its locator as it was read. */
export interface ListedContent {
  readonly locator: Locator;
  readonly content: ContentLayout;
}

/** Move of one object (or part of a multipart object) to the right nodes. */
export interface PlannedMove extends PlacementChange, ListedContent {
  /** Nodes that it should be on. */
  readonly nodes: readonly ShardNode[];
  /** Nodes that were left out, because they must first delete an old copy of a shard. */
  readonly avoided: readonly number[];
  /** Whether a shard stays on a node that it should leave, because no other node is available. */
  readonly isStuck: boolean;
  /** Bytes of the shards that change their node. */
  readonly bytes: number;
}

/** The goal of some moves, and where their results are noted. */
interface Planning {
  readonly goal: Goal;
  readonly findings: Findings;
}

type Moving = Planning & { readonly signal: AbortSignal };

/** Plans the moves of rebalancing, and hands them to the mover in batches. */
export class RebalanceMoves {
  readonly #options: MovesOptions & { readonly job: Job; readonly room: Room };
  readonly #log: LimitedLog;
  readonly #batches: BatchSizer;
  /** Time from which `moveEarly` moves the next batch. */
  #earlyFromMs = -Infinity;

  constructor(options: MovesOptions & { readonly job: Job; readonly room: Room }) {
    this.#options = options;
    this.#log = new LimitedLog(options);
    this.#batches = new BatchSizer({ ...moveLimits, ...options });
  }

  /** Plans the move of one object, and notes the full nodes that it should have had a shard on. */
  plan(
    { locator, content, avoided = [] }: ListedContent & Partial<Pick<PlannedMove, 'avoided'>>,
    { goal, findings }: Planning,
  ): PlannedMove {
    const before = content.placement;
    const ideal = goal.choose(content, () => true);
    const full = ideal.filter((node) => !this.#fits(content, node));
    const isUsable = (node: ShardNode): boolean => this.#fits(content, node) && !avoided.includes(node.id);
    const nodes = ideal.every(isUsable) ? ideal : goal.choose(content, isUsable);
    const lacksNodes = nodes.length < ideal.length;
    for (const { id } of full) {
      findings.passOver(id, shardLength(content));
      if (lacksNodes) findings.awaited.add(id);
    }
    const after = wantedPlacement(content, nodes);
    const shards = after.filter((id, index) => id !== before[index]).length;
    const isStuck = lacksNodes || after.some((id) => id !== null && goal.leaving.has(id));
    const bytes = Math.ceil(content.sizeBytes / content.data) * shards;
    return { locator, content, nodes, avoided, before, after, isStuck, bytes };
  }

  /**
   * Moves the next batch of the queue, and notes the content that still waits afterwards. Resolves with what has moved.
   * @throws the signal's reason
   */
  moveNext(queue: PlannedMove[], work: Moving): Promise<Amount> {
    return this.#batches.next(queue, (batch) => this.#move(batch, work));
  }

  /**
   * Moves one batch of content that a later lap would move, the smallest first. This takes at most half of the time, so
   * that the search for more urgent content goes on.
   */
  async moveEarly(contents: readonly ListedContent[], work: Moving): Promise<Amount> {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    if (startMs < this.#earlyFromMs) return nothing;
    const queue = contents.map((content) => this.plan(content, work)).filter(({ bytes }) => bytes > 0);
    if (queue.length === 0) return nothing;
    queue.sort((a, b) => a.bytes - b.bytes);
    const moved = await this.moveNext(queue, work);
    const endMs = clock.monotonicMs();
    this.#earlyFromMs = endMs + (endMs - startMs);
    return moved;
  }

  async #move(batch: readonly PlannedMove[], work: Moving): Promise<Amount> {
    const { job, nodes } = this.#options;
    const movedBytes = new Map<ContentLayout, number>();
    // Each retry leaves out one more node.
    for (let left = batch, retries = 2 * nodes().length; left.length > 0; retries -= 1) {
      left = await this.#attempt(left, { ...work, movedBytes, mayRetry: retries > 0 });
    }
    job.did(movedBytes.size);
    return { objects: movedBytes.size, bytes: movedBytes.values().reduce((sum, bytes) => sum + bytes, 0) };
  }

  /** Resolves with the moves to try again with other targets. */
  async #attempt(
    batch: readonly PlannedMove[],
    work: Moving & {
      readonly movedBytes: Map<ContentLayout, number>;
      readonly mayRetry: boolean;
    },
  ): Promise<PlannedMove[]> {
    const { mover, room, job } = this.#options;
    const { goal, signal, movedBytes, mayRetry } = work;
    const moves = batch.map((move) =>
      move.nodes.every((node) => this.#fits(move.content, node)) ? move : this.plan(move, work),
    );
    const requests = moves.map(({ locator, nodes }) => ({ locator, goal: () => nodes }));
    const results = await mover.placeMany(requests, { signal });
    signal.throwIfAborted();
    const again: PlannedMove[] = [];
    for (const [at, move] of moves.entries()) {
      const { content, avoided } = move;
      const result = results[at];
      assert(result !== undefined, 'the mover has no result for a move');
      if (result.status === 'rejected') {
        const error: unknown = result.reason;
        if (room.noteFull(error) && mayRetry) {
          again.push(move);
          continue;
        }
        job.failed(error);
        this.#log.warn(
          { err: error, contentId: Buffer.from(content.contentId).toString('hex') },
          'could not move content; will retry',
        );
        noteWaiting(move, work);
        continue;
      }
      const outcome = result.value;
      if (outcome.movedBytes > 0)
        movedBytes.set(content, (movedBytes.get(content) ?? 0) + outcome.movedBytes);
      const blocked = outcome.blocked?.filter((id) => !avoided.includes(id)) ?? [];
      // A shard that must leave its node doesn't wait for the deletion of an old copy if another node can take it.
      const isForced = move.before.some(
        (id) => id !== null && (goal.leaving.has(id) || goal.lost.includes(id)),
      );
      if (blocked.length > 0 && isForced && mayRetry) {
        again.push(this.plan({ ...move, avoided: [...avoided, ...blocked] }, work));
        continue;
      }
      // A later pass takes a shard that has avoided a node to where it belongs.
      const isPlaced = outcome.state === 'placed' && avoided.length === 0 && !move.isStuck;
      if (outcome.state !== 'gone' && !isPlaced) noteWaiting(move, work);
    }
    return again;
  }

  #fits(content: ContentLayout, { id }: ShardNode): boolean {
    return content.placement.includes(id) || this.#options.room.fits(id, shardLength(content));
  }
}

/** Counts content that the pass could not move. */
export function noteWaiting({ before }: PlannedMove, { goal, findings }: Planning): void {
  findings.waiting += 1;
  if (before.some((id) => id !== null && goal.leaving.has(id))) findings.holding += 1;
}
