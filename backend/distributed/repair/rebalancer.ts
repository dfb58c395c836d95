import { Job } from '../../../base/job.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/clock.ts';
import type { GlobalState } from '../../global_state.ts';
import type { LeasedRun } from '../../lease.ts';
import { scanPages } from '../../state_rows.ts';
import type { ContentIndex } from '../content_index.ts';
import { decodeEpochRow, epochPrefix } from '../epochs.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import type { Member, MemberSet } from '../members/members.ts';
import { Placer } from '../members/placer.ts';
import type { Pace } from '../../../base/pace.ts';
import type { Membership, ShardNode } from '../ports.ts';
import { shardLength } from '../stripes.ts';
import { LimitedLog } from './limited_log.ts';
import { isRebalanceStopped } from './operator_rows.ts';
import { goalOf, repairOnly, type Goal } from './rebalance_goal.ts';
import { decodeRebalanceRow, encodeRebalanceRow, rebalanceKey, type RebalanceRow } from './rebalance_row.ts';
import { Room } from './room.ts';
import { wantedPlacement, type MoveOutcome, type ShardMover } from './shard_mover.ts';
import { largestTransfers, type PlacementChange } from './transfers.ts';

export interface RebalancerOptions {
  readonly mover: Pick<ShardMover, 'place'>;
  readonly contents: ContentIndex;
  readonly state: GlobalState;
  readonly nodes: Membership;
  readonly members: () => MemberSet;
  /**
   * Called when no metadata references these members any more. A member whose `sinceVersion` has changed in the
   * meantime may be in use again.
   */
  readonly onEmptied: (members: readonly Member[]) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Limits the number of metadata rows read per second. */
  readonly pace: Pace;
  /** Time after which the shards of a member that is down are rebuilt elsewhere. */
  readonly downMs: number;
  /** Number of objects (or parts of multipart objects) moved in parallel (default 4). */
  readonly atOnce?: number;
}

/** Result of a run: `settled` (nothing to do), `more` (out of time) or `waiting` (for nodes, or for uploads to end). */
export type RebalanceOutcome = 'settled' | 'more' | 'waiting';

const contentsPerPage = 200;
/** Minimum time between two updates of the progress inside a page. */
const showMs = 2000;

/**
 * Moves content to the nodes that the hash ring of the current members selects. This is needed after a member has
 * joined, is being removed, changed its weight or was down for long. It processes all content in order of ID, starting
 * where the last run (in any process) ended. Repeating a step does no harm, so it is enough to store this position.
 *
 * A member counts as empty after a pass that left no shard on it and that began when no write by an older member set
 * could be committed any more (see `Epochs`).
 *
 * Full nodes keep their shards and are passed over for further ones. When one of them has ample room again, another pass
 * brings it the shards that belong there.
 *
 * While an operator has stopped rebalancing, no member becomes empty. Shards of members that were down for long are
 * still rebuilt elsewhere, because that is repair.
 */
export class Rebalancer {
  /** Its pause is the operator's stop, which each turn reads from the metadata. */
  readonly job: Job;
  readonly #options: RebalancerOptions;
  readonly #placer: Placer;
  readonly #room: Room;
  readonly #log: LimitedLog;
  readonly #downSinceMs = new Map<number, number>();
  /** Number of objects (or parts of multipart objects) whose shards were rebuilt because their nodes are down. */
  #rebuilt = 0;
  /** Value of `#rebuilt` when rebuilding was last seen to have ended. */
  #rebuiltBefore = 0;
  /** Name of the last goal whose empty members this process has reported. */
  #reportedGoal: string | undefined;

  constructor(options: RebalancerOptions) {
    this.job = new Job({ name: 'rebalance', scope: 'store', unit: 'objects', clock: options.clock });
    this.#options = options;
    this.#placer = new Placer(options);
    this.#room = new Room('rebalance', options);
    this.#log = new LimitedLog(options);
  }

  /** Whether the current or the last turn has rebuilt shards of nodes that are down, and the pass goes on. */
  get isRebuilding(): boolean {
    return this.#rebuilt > this.#rebuiltBefore;
  }

  /** Rebalances for about `turnMs` milliseconds. */
  async turn(run: LeasedRun & { readonly turnMs: number }): Promise<RebalanceOutcome> {
    const rebuilt = this.#rebuilt;
    let outcome: RebalanceOutcome | undefined;
    try {
      outcome = await this.job.round(() => this.#turn(run));
      return outcome;
    } finally {
      this.#rebuiltBefore = outcome === 'more' ? rebuilt : this.#rebuilt;
    }
  }

  async #turn(run: LeasedRun & { readonly turnMs: number }): Promise<RebalanceOutcome> {
    const { clock, state } = this.#options;
    const endMs = clock.monotonicMs() + run.turnMs;
    let goal = this.#goal();
    const found = await state.get('state', rebalanceKey);
    let row = found === undefined ? undefined : decodeRebalanceRow(found);
    const isSettled = row?.goal === goal.name && row.at === undefined && isDone(row);
    if (row !== undefined && isSettled && !(await this.#hasRoomAgain(row))) return this.#settled(row, goal);
    const isStopped = await isRebalanceStopped(state);
    if (row !== undefined && isSettled && isStopped) return this.#settled(row, goal);
    if (isStopped) {
      if (goal.lost.length === 0) {
        // Operators see from the row that something waits.
        if (row?.goal !== goal.name) await this.#show(await this.#begin(goal, row));
        return 'waiting';
      }
      goal = repairOnly(goal);
    }
    if (isSettled || row?.goal !== goal.name) row = await this.#begin(goal, undefined);
    else if (row.at === undefined) {
      if (isDone(row)) return 'waiting';
      if (row.waiting === 0 && !(await this.#isFenced(goal.version))) return 'waiting';
      row = await this.#begin(goal, row);
    }
    for (;;) {
      if (run.signal.aborted || !(await run.keep())) return 'waiting';
      row = await this.#page(row, { goal, signal: run.signal });
      await state.set('state', rebalanceKey, encodeRebalanceRow(row));
      await this.#room.publish({ isPassOver: row.at === undefined });
      if (row.at === undefined) return isStopped ? 'waiting' : this.#finish(row);
      if (clock.monotonicMs() >= endMs) return 'more';
      if (this.#isOutdated(goal)) return 'more';
      if ((await isRebalanceStopped(state)) !== isStopped) return 'more';
    }
  }

  #isOutdated({ name, isRepairOnly }: Goal): boolean {
    return (isRepairOnly ? repairOnly(this.#goal()) : this.#goal()).name !== name;
  }

  async #hasRoomAgain({ passedOver = [] }: RebalanceRow): Promise<boolean> {
    const answers = passedOver.map(({ node, shardBytes }) => this.#room.isAmple(node, shardBytes));
    return (await Promise.all(answers)).includes(true);
  }

  /** Records that the current members need no moves, for those who wait for that. */
  async #settled(row: RebalanceRow, { membersVersion }: Goal): Promise<RebalanceOutcome> {
    // The report at the end of the pass may have failed, or its process may have ended before it.
    await this.#reportEmptied(row);
    if ((row.membersVersion ?? 0) < membersVersion) await this.#show({ ...row, membersVersion });
    await this.#room.publish({ isPassOver: true });
    return 'settled';
  }

  async #begin(goal: Goal, before: RebalanceRow | undefined): Promise<RebalanceRow> {
    const { clock } = this.#options;
    const again = before?.goal === goal.name;
    if (!again) this.#options.logger.info({ reasons: goal.reasons }, 'rebalancing started');
    return {
      goal: goal.name,
      reasons: goal.reasons,
      membersVersion: goal.membersVersion,
      fenced: await this.#isFenced(goal.version),
      at: new Uint8Array(32),
      startedMs: again ? before.startedMs : clock.nowMs(),
      finishedMs: 0,
      passStartedMs: clock.nowMs(),
      waiting: 0,
      holding: 0,
      passMoved: 0,
      passMovedBytes: 0,
      movedObjects: again ? before.movedObjects : 0,
      movedBytes: again ? before.movedBytes : 0,
    };
  }

  async #page(
    row: RebalanceRow,
    work: { readonly goal: Goal; readonly signal: AbortSignal },
  ): Promise<RebalanceRow> {
    const { contents, pace } = this.#options;
    await pace.take(contentsPerPage, work.signal);
    const page = await contents.list({ startAfter: row.at, limit: contentsPerPage });
    await Promise.all([this.#placer.refreshSpace(this.#options.nodes()), this.#room.refresh()]);
    const passedOver = new Map(row.passedOver?.map(({ node, shardBytes }) => [node, shardBytes]));
    const plan: Plan = (content, avoided = []) =>
      this.#plan(content, { goal: work.goal, passedOver, avoided });
    const queue: PlannedMove[] = [];
    // If an earlier version began the pass, any content that waits may hold a member.
    const counted = { waiting: row.waiting, holding: row.holding ?? row.waiting };
    const counts = { ...counted };
    const countWaiting = ({ before }: PlannedMove): void => {
      counts.waiting += 1;
      if (before.some((id) => id !== null && work.goal.leaving.has(id))) counts.holding += 1;
    };
    for (const { locator } of page.contents) {
      const content = decodeLocator(locator);
      if (content.sizeBytes === 0) continue;
      if (work.goal.isRepairOnly && !work.goal.lost.some((id) => content.placement.includes(id))) continue;
      const planned = plan(content);
      if (planned.bytes > 0) queue.push(planned);
      else if (planned.isStuck) countWaiting(planned);
    }
    queue.reverse();
    const unfinished = new Set(queue);
    let moved = 0;
    let movedBytes = 0;
    const left = { objects: queue.length, bytes: queue.reduce((sum, { bytes }) => sum + bytes, 0) };
    const progress = (): RebalanceRow => ({
      ...row,
      ...counts,
      passedOver: [...passedOver].map(([node, shardBytes]) => ({ node, shardBytes })),
      passMoved: row.passMoved + moved,
      passMovedBytes: row.passMovedBytes + movedBytes,
      movedObjects: row.movedObjects + moved,
      movedBytes: row.movedBytes + movedBytes,
      ahead: { ...left, until: page.next, transfers: largestTransfers(unfinished) },
    });
    if (queue.length > 0) await this.#show(progress());
    let shownMs = this.#options.clock.monotonicMs();
    const stop = { isOrdered: false };
    const lanes = Array.from({ length: this.#options.atOnce ?? 4 }, async () => {
      for (let next = queue.pop(); next !== undefined && !stop.isOrdered; next = queue.pop()) {
        const outcome = await this.#move(next.content, { plan, signal: work.signal });
        if (outcome.state === 'waiting') countWaiting(next);
        if (outcome.movedBytes > 0) {
          moved += 1;
          this.job.did(1);
        }
        movedBytes += outcome.movedBytes;
        unfinished.delete(next);
        left.objects -= 1;
        left.bytes -= next.bytes;
        const nowMs = this.#options.clock.monotonicMs();
        if (nowMs - shownMs < showMs) continue;
        // Other moves go on meanwhile, but none of them shows an older progress after this one.
        shownMs = Infinity;
        await this.#show(progress());
        // The objects of one page can take hours, and a node may be lost meanwhile.
        stop.isOrdered =
          this.#isOutdated(work.goal) || (!work.goal.isRepairOnly && (await this.#isStopKnown()));
        shownMs = nowMs;
      }
    });
    await Promise.all(lanes);
    work.signal.throwIfAborted();
    // The page is gone through again when rebalancing goes on.
    if (unfinished.size > 0) return { ...progress(), ...counted };
    return {
      ...progress(),
      at: page.next,
      ahead: undefined,
      finishedMs: page.next === undefined ? this.#options.clock.nowMs() : 0,
    };
  }

  /** Plans the move of one object, and notes in `passedOver` the full nodes that it should have had a shard on. */
  #plan(
    content: ContentLayout,
    of: {
      readonly goal: Goal;
      readonly passedOver: Map<number, number>;
      readonly avoided: readonly number[];
    },
  ): PlannedMove {
    const { goal, passedOver, avoided } = of;
    const before = content.placement;
    const shardBytes = shardLength(content);
    const fits = ({ id }: ShardNode): boolean => before.includes(id) || this.#room.fits(id, shardBytes);
    const ideal = goal.choose(content, () => true);
    const full = ideal.filter((node) => !fits(node));
    const isUsable = (node: ShardNode): boolean => fits(node) && !avoided.includes(node.id);
    const nodes = ideal.every(isUsable) ? ideal : goal.choose(content, isUsable);
    for (const { id } of full) passedOver.set(id, Math.max(passedOver.get(id) ?? 0, shardBytes));
    const lacksNodes = nodes.length < ideal.length;
    if (lacksNodes) this.#room.waitFor(full);
    const after = wantedPlacement(content, nodes);
    const shards = after.filter((id, index) => id !== before[index]).length;
    const isStuck = lacksNodes || after.some((id) => id !== null && goal.leaving.has(id));
    return {
      content,
      nodes,
      before,
      after,
      isStuck,
      isForced: before.some((id) => id !== null && (goal.leaving.has(id) || goal.lost.includes(id))),
      bytes: Math.ceil(content.sizeBytes / content.data) * shards,
    };
  }

  /** Stores the progress inside a page, for operators alone: a run that continues goes through the whole page again. */
  async #show(row: RebalanceRow): Promise<void> {
    try {
      await this.#options.state.set('state', rebalanceKey, encodeRebalanceRow(row));
    } catch (error) {
      this.#options.logger.warn({ err: error }, 'the progress of rebalancing could not be stored');
    }
  }

  /** Never rejects, because a lane that failed would leave the others running after the turn. */
  async #isStopKnown(): Promise<boolean> {
    try {
      return await isRebalanceStopped(this.#options.state);
    } catch (error) {
      this.#options.logger.warn({ err: error }, 'could not read whether rebalancing is stopped');
      return false;
    }
  }

  /** Moves one object. Each retry chooses its targets again, so that it skips nodes that were full. */
  async #move(
    content: ContentLayout,
    { plan, signal }: { readonly plan: Plan; readonly signal: AbortSignal },
  ): Promise<MoveOutcome> {
    const avoided: number[] = [];
    let movedBytes = 0;
    try {
      for (;;) {
        const { state, ...outcome } = await this.#room.passingOver(() =>
          this.#place(plan(content, avoided), signal),
        );
        movedBytes += outcome.movedBytes;
        const blocked = outcome.blocked?.filter((id) => !avoided.includes(id)) ?? [];
        // A shard that must leave its node doesn't wait for the deletion of an old copy if another node can take it.
        if (blocked.length === 0 || !plan(content).isForced) {
          // A later pass takes such a shard to where it belongs.
          return { state: avoided.length > 0 && state === 'placed' ? 'waiting' : state, movedBytes };
        }
        avoided.push(...blocked);
      }
    } catch (error) {
      signal.throwIfAborted();
      this.job.failed(error);
      this.#log.warn(
        { err: error, contentId: Buffer.from(content.contentId).toString('hex') },
        'could not move content; will retry',
      );
      return { state: 'waiting', movedBytes };
    }
  }

  async #place(planned: PlannedMove, signal: AbortSignal): Promise<MoveOutcome> {
    const { mover, nodes } = this.#options;
    const { content, before, after } = planned;
    const outcome = await mover.place(content.contentId, { goal: () => planned.nodes, signal });
    const isRebuilt = (node: ShardNode): boolean =>
      node.state() === 'down' && before.includes(node.id) && !after.includes(node.id);
    if (outcome.movedBytes > 0 && nodes().some(isRebuilt)) this.#rebuilt += 1;
    return planned.isStuck ? { ...outcome, state: 'waiting' } : outcome;
  }

  async #finish(row: RebalanceRow): Promise<RebalanceOutcome> {
    if (isDone(row)) {
      this.#options.logger.info(
        { objects: row.movedObjects, bytes: row.movedBytes },
        'rebalancing finished: all content is on the right nodes',
      );
    }
    await this.#reportEmptied(row);
    return isDone(row) ? 'settled' : 'waiting';
  }

  /** Reports the members that a finished pass has emptied. Content that waits to move between others doesn't matter. */
  async #reportEmptied(row: RebalanceRow): Promise<void> {
    const { name, emptying } = this.#goal();
    const isEmpty = row.fenced && (row.holding ?? row.waiting) === 0;
    if (!isEmpty || emptying.length === 0 || name !== row.goal || name === this.#reportedGoal) return;
    if (await isRebalanceStopped(this.#options.state)) return;
    await this.#options.onEmptied(emptying);
    this.#reportedGoal = name;
  }

  /** Returns whether all writes that can still be committed use this version of the member set or a newer one. */
  async #isFenced(version: number): Promise<boolean> {
    for await (const page of scanPages(this.#options.state, {
      table: 'state',
      prefix: epochPrefix,
      limit: 1000,
    })) {
      if (page.items.some((item) => decodeEpochRow(item.value).membersVersion < version)) return false;
    }
    return true;
  }

  /** Returns the placement that content should have now. */
  #goal(): Goal {
    const { nodes, members } = this.#options;
    return goalOf(members(), { all: nodes(), lost: this.lostNodes(), placer: this.#placer });
  }

  /** Returns the members that this process has seen down for too long. It sees their states only when this is called. */
  lostNodes(): number[] {
    const { clock, downMs, nodes } = this.#options;
    const nowMs = clock.monotonicMs();
    const lost: number[] = [];
    for (const node of nodes()) {
      if (node.state() !== 'down') this.#downSinceMs.delete(node.id);
      else {
        const sinceMs = this.#downSinceMs.get(node.id) ?? nowMs;
        this.#downSinceMs.set(node.id, sinceMs);
        if (nowMs - sinceMs >= downMs) lost.push(node.id);
      }
    }
    return lost;
  }
}

/** Move of one object (or part of a multipart object) to the right nodes. */
interface PlannedMove extends PlacementChange {
  readonly content: ContentLayout;
  /** Nodes that it should be on. */
  readonly nodes: readonly ShardNode[];
  /** Whether a shard stays on a node that it should leave, because no other node is available. */
  readonly isStuck: boolean;
  /** Whether a shard is on a member that is lost or being emptied. */
  readonly isForced: boolean;
  /** Bytes of the shards that change their node. */
  readonly bytes: number;
}

/** Plans the move of content, without the `avoided` nodes. */
type Plan = (content: ContentLayout, avoided?: readonly number[]) => PlannedMove;

/** Returns whether the finished pass found nothing more to do. */
function isDone(row: RebalanceRow): boolean {
  return row.fenced && row.waiting === 0;
}
