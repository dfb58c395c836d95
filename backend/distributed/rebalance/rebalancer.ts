import { Job } from '../../../base/async/job.ts';
import type { Pace } from '../../../base/async/pace.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { PartitionLeases } from '../../jobs/partitions.ts';
import type { ContentIndex } from '../content_index.ts';
import { isFenced } from '../epochs.ts';
import type { Member, MemberSet } from '../members/members.ts';
import { Placer } from '../placement/placer.ts';
import { isRebalanceStopped } from '../repair/operator_rows.ts';
import { goalOf, repairOnly, type Goal } from './rebalance_goal.ts';
import { isRunning, isShared, nothing, type RunningRow } from './rebalance_lap.ts';
import { RebalanceMoves, type MovesOptions } from './rebalance_moves.ts';
import { rebalanceRow, replaceRebalanceRow, type RebalanceLap, type RebalanceRow } from './rebalance_row.ts';
import { RebalanceWalk } from './rebalance_walk.ts';
import { Room } from '../transfer/full_nodes.ts';
import { firstLap, lastLap, rebuilds, type Outage } from './urgency.ts';
import type { ReadRow } from '../../state/row.ts';

export interface RebalancerOptions extends MovesOptions {
  readonly contents: ContentIndex;
  readonly state: GlobalState;
  readonly members: () => MemberSet;
  /**
   * Called when no metadata references these members any more. A member whose `sinceVersion` has changed in the
   * meantime may be in use again.
   */
  readonly onEmptied: (members: readonly Member[]) => Promise<void>;
  /** Limits the number of metadata rows read per second, unless a member is lost or being emptied. */
  readonly pace: Pace;
  /** Time after which the shards of a member that is down are rebuilt elsewhere. */
  readonly downMs: number;
  /** Name of this process in the leases of partitions. */
  readonly holder: string;
  readonly randomBytes: (count: number) => Uint8Array;
}

/**
 * Result of a run: `settled` (nothing to do), `more` (out of time), `helped` (other processes have all partitions that
 * are left) or `waiting` (for nodes, or for uploads to end).
 */
export type RebalanceOutcome = 'settled' | 'more' | 'helped' | 'waiting';

type Turn = LeasedRun & { readonly turnMs: number };

/** Inputs of one turn of rebalancing. */
interface Work {
  readonly run: LeasedRun;
  readonly endMs: number;
  readonly goal: Goal;
  readonly isStopped: boolean;
  /** Returns the goal that would be chosen now, without regard to a stop. */
  readonly currentGoal: () => Goal;
}

/** A pass that got no further is repeated after this many times its duration, or when a node comes or goes. */
const restFactor = 4;
const longestRestMs = 3_600_000;

/**
 * Moves content to the nodes that the hash ring of the current members selects. This is needed after a member has
 * joined, is being removed, changed its weight or was down for long. A pass reads all content in laps, the most urgent
 * content first (see urgency.ts). The process that leads begins and ends passes and laps. In a large store, all
 * processes share a lap by partitions. All progress is in one row, which changes only by compare-and-set. Repeating a
 * step does no harm.
 *
 * A member counts as empty after a last lap that left no shard on it in any partition, and that began when no write by
 * an older member set could be committed any more (see `Epochs`).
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
  readonly #moves: RebalanceMoves;
  readonly #leases: PartitionLeases;
  readonly #downSinceMs = new Map<number, number>();
  /** Lap that this process leads. Undefined while none runs. */
  #lap: RebalanceLap | undefined;
  #rest: { readonly untilMs: number; readonly down: string } | undefined;
  /** Number of contents that waited before the running pass, if this process began it as a repetition. Otherwise 0. */
  #waitedBefore = 0;
  /** Name of the last goal whose empty members this process has reported. */
  #reportedGoal: string | undefined;

  constructor(options: RebalancerOptions) {
    this.job = new Job({
      name: 'rebalance',
      // It also rebuilds the shards of lost nodes.
      isRepair: true,
      scope: 'store',
      unit: 'objects',
      makeDue: () => (this.#rest = undefined),
      clock: options.clock,
    });
    this.#options = options;
    this.#placer = new Placer(options);
    this.#room = new Room('rebalance', options);
    this.#moves = new RebalanceMoves({ ...options, job: this.job, room: this.#room });
    this.#leases = new PartitionLeases({ ...options, job: 'rebalance' });
  }

  /** Whether this process leads a lap that rebuilds the shards of lost nodes. */
  get isRebuilding(): boolean {
    return this.#lap !== undefined && rebuilds(this.#lap.number);
  }

  /** Whether this process leads a lap that other processes should `help` with. */
  get wantsHelp(): boolean {
    return this.#lap !== undefined && isShared(this.#lap);
  }

  /** Leads rebalancing for about `turnMs` milliseconds. */
  async turn(run: Turn): Promise<RebalanceOutcome> {
    let outcome: RebalanceOutcome | undefined;
    try {
      outcome = await this.job.round(() => this.#turn(run));
      return outcome;
    } finally {
      if (outcome !== 'more' && outcome !== 'helped') this.#lap = undefined;
    }
  }

  /** Works for about `turnMs` milliseconds on a lap that another process leads. Resolves with whether there was work. */
  async help(run: Turn): Promise<boolean> {
    const { state, clock } = this.#options;
    const row = await rebalanceRow.read(state);
    if (!isRunning(row) || !isShared(row.lap)) return false;
    // A process that can't reach a node would leave the content of its partitions to another pass.
    const reachesAll = (): boolean => this.#downNodes().every((id) => row.lap.down.includes(id));
    // The leader decides which members are lost. All else must be the same here, or the goal has another name.
    const lost = row.reasons.flatMap(({ node, why }) => (why === 'down' ? [node] : []));
    const currentGoal = (): Goal => this.#goal(lost);
    const isStopped = await isRebalanceStopped(state);
    const goal = isStopped ? repairOnly(currentGoal()) : currentGoal();
    if (goal.name !== row.goal || !reachesAll()) return false;
    const work = {
      run: { signal: run.signal, keep: async () => reachesAll() && run.keep() },
      endMs: clock.monotonicMs() + run.turnMs,
      goal,
      isStopped,
      currentGoal,
    };
    return this.job.round(() => this.#walkPartitions(row, work));
  }

  async #turn(run: Turn): Promise<RebalanceOutcome> {
    const { clock, state } = this.#options;
    const endMs = clock.monotonicMs() + run.turnMs;
    let goal = this.#goal();
    const stored = await rebalanceRow.find(state);
    const row = stored?.row;
    const isSettled = row?.goal === goal.name && row.at === undefined && isDone(row);
    if (isSettled && !(await this.#hasRoomAgain(row))) return this.#settled({ row, stored }, goal);
    const isStopped = await isRebalanceStopped(state);
    if (isSettled && isStopped) return this.#settled({ row, stored }, goal);
    if (isStopped) {
      if (goal.lost.length === 0) {
        // Operators see from the row that something waits.
        if (row?.goal !== goal.name)
          await replaceRebalanceRow(state, { stored, row: await this.#begin(goal) });
        return 'waiting';
      }
      goal = repairOnly(goal);
    }
    let begun: RunningRow | undefined;
    if (isSettled || row?.goal !== goal.name) begun = await this.#begin(goal);
    else if (row.at === undefined) {
      const gainsFence = !row.fenced && (await isFenced(this.#options.state, goal.version));
      if (!gainsFence && (row.waiting === 0 || this.#isResting())) return 'waiting';
      begun = await this.#begin(goal, row);
    } else if (row.lap === undefined) {
      // An earlier version has worked on the pass. It knows only the last lap.
      const found = { objects: row.passMoved, bytes: row.passMovedBytes };
      begun = { ...row, at: row.at, lap: { ...this.#newLap(lastLap), cursors: [row.at], found } };
    }
    if (begun !== undefined && !(await replaceRebalanceRow(state, { stored, row: begun }))) return 'more';
    return this.#lead({ run, endMs, goal, isStopped, currentGoal: () => this.#goal() });
  }

  /** Works on the running pass, and begins its next lap when one is complete. */
  async #lead(work: Work): Promise<RebalanceOutcome> {
    const { state, clock } = this.#options;
    for (let hasWorked = false; ;) {
      const stored = await rebalanceRow.find(state);
      const row = stored?.row;
      if (!isRunning(row) || row.goal !== work.goal.name) return 'more';
      const { lap } = row;
      this.#lap = lap;
      if (work.run.signal.aborted || !(await work.run.keep())) return 'waiting';
      this.#room.waitFor(lap.awaited.map((id) => ({ id })));
      const down = this.#downNodes();
      if (lap.cursors.every((cursor) => cursor === undefined)) {
        const next = await this.#afterLap(row, work.goal);
        if (!(await replaceRebalanceRow(state, { stored, row: next }))) return 'more';
        if (next.at === undefined) return this.#finish(next, work);
        continue;
      }
      if (isShared(lap) && down.join() !== lap.down.join()) {
        await replaceRebalanceRow(state, { stored, row: { ...row, lap: { ...lap, down } } });
      }
      await this.#room.publish({ isPassOver: false });
      if (hasWorked && (clock.monotonicMs() >= work.endMs || !(await this.#isWanted(work)))) return 'more';
      hasWorked = true;
      if (!isShared(lap)) await this.#walk(row, { ...work, partition: undefined });
      else if (!(await this.#walkPartitions(row, work))) return 'helped';
    }
  }

  /** Works on the partitions that no other process has, until the turn is over. Resolves with whether there were any. */
  async #walkPartitions(row: RunningRow, work: Work): Promise<boolean> {
    let { cursors } = row.lap;
    let hasWorked = false;
    const unfinished = [...cursors.keys()].filter((partition) => cursors[partition] !== undefined);
    for (const partition of this.#leases.rotated(unfinished)) {
      if (cursors[partition] === undefined) continue;
      const after = await this.#leases.work({ partition, run: work.run }, (run) =>
        this.#walk(row, { ...work, run, partition }),
      );
      if (after === 'held') continue;
      hasWorked = true;
      if (after === undefined || this.#options.clock.monotonicMs() >= work.endMs) break;
      if (!(await this.#mayGoOn(work))) break;
      ({ cursors } = after.lap);
    }
    return hasWorked;
  }

  #walk(
    row: RunningRow,
    work: Work & { readonly partition: number | undefined },
  ): Promise<RunningRow | undefined> {
    const { goal, run, endMs, partition } = work;
    return RebalanceWalk.run({
      ...this.#options,
      moves: this.#moves,
      goal,
      outage: this.#outage(goal),
      lapId: row.lap.id,
      partition,
      signal: run.signal,
      endMs,
      mayGoOn: () => this.#mayGoOn(work),
      refresh: () => Promise.all([this.#placer.refreshSpace(this.#options.nodes()), this.#room.refresh()]),
    });
  }

  async #mayGoOn(work: Work): Promise<boolean> {
    await this.job.turn(work.run.signal);
    return !work.run.signal.aborted && (await work.run.keep()) && this.#isWanted(work);
  }

  async #isWanted({ goal, currentGoal, isStopped }: Work): Promise<boolean> {
    const { name } = goal.isRepairOnly ? repairOnly(currentGoal()) : currentGoal();
    return name === goal.name && (await isRebalanceStopped(this.#options.state)) === isStopped;
  }

  #isResting(): boolean {
    const rest = this.#rest;
    return rest?.down === this.#downNodes().join() && this.#options.clock.monotonicMs() < rest.untilMs;
  }

  async #hasRoomAgain({ passedOver = [] }: RebalanceRow): Promise<boolean> {
    const answers = passedOver.map(({ node, shardBytes }) => this.#room.isAmple(node, shardBytes));
    return (await Promise.all(answers)).includes(true);
  }

  /** Records that the current members need no moves, for those who wait for that. */
  async #settled(
    { row, stored }: { readonly row: RebalanceRow; readonly stored: ReadRow<RebalanceRow> | undefined },
    { membersVersion }: Goal,
  ): Promise<RebalanceOutcome> {
    // The report at the end of the pass may have failed, or its process may have ended before it.
    await this.#reportEmptied(row);
    if ((row.membersVersion ?? 0) < membersVersion) {
      await replaceRebalanceRow(this.#options.state, { stored, row: { ...row, membersVersion } });
    }
    await this.#room.publish({ isPassOver: true });
    return 'settled';
  }

  /** Returns the row of a new pass. `before` is the previous pass, if that had the same goal. */
  async #begin(goal: Goal, before?: RebalanceRow): Promise<RunningRow> {
    const { clock, logger } = this.#options;
    if (before === undefined) logger.info({ reasons: goal.reasons }, 'rebalancing started');
    this.#rest = undefined;
    this.#waitedBefore = before?.waiting ?? 0;
    return {
      goal: goal.name,
      reasons: goal.reasons,
      membersVersion: goal.membersVersion,
      fenced: await isFenced(this.#options.state, goal.version),
      at: new Uint8Array(32),
      lap: this.#newLap(firstLap(this.#outage(goal))),
      startedMs: before?.startedMs ?? clock.nowMs(),
      finishedMs: 0,
      passStartedMs: clock.nowMs(),
      waiting: 0,
      holding: 0,
      passMoved: 0,
      passMovedBytes: 0,
      movedObjects: before?.movedObjects ?? 0,
      movedBytes: before?.movedBytes ?? 0,
    };
  }

  #newLap(number: number): RebalanceLap {
    return {
      id: Buffer.from(this.#options.randomBytes(16)).toString('hex'),
      number,
      next: lastLap,
      cursors: [new Uint8Array(32)],
      down: this.#downNodes(),
      awaited: [],
      found: nothing,
      later: nothing,
    };
  }

  /** Returns the row with the next lap, or that of the pass's end. */
  async #afterLap(row: RunningRow, goal: Goal): Promise<RebalanceRow> {
    if (row.lap.number === lastLap) {
      return {
        ...row,
        at: undefined,
        lap: undefined,
        ahead: undefined,
        finishedMs: this.#options.clock.nowMs(),
      };
    }
    const ahead = row.ahead && { ...row.ahead, transfers: undefined };
    // Only the last lap shows that a member is empty, so uploads that have ended by now need no further pass.
    return {
      ...row,
      ahead,
      lap: this.#newLap(row.lap.next),
      fenced: await isFenced(this.#options.state, goal.version),
    };
  }

  async #finish(row: RebalanceRow, { isStopped }: Work): Promise<RebalanceOutcome> {
    const { clock, logger } = this.#options;
    // Each pass may find new content to move. That is no reason to read all rows again and again at full speed.
    if (row.passMoved === 0 || (this.#waitedBefore > 0 && row.waiting >= this.#waitedBefore)) {
      const restMs = Math.min(restFactor * (row.finishedMs - row.passStartedMs), longestRestMs);
      this.#rest = { untilMs: clock.monotonicMs() + restMs, down: this.#downNodes().join() };
    }
    await this.#room.publish({ isPassOver: true });
    if (isStopped) return 'waiting';
    if (isDone(row)) {
      logger.info(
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

  /** Returns the placement that content should have now. */
  #goal(lost = this.lostNodes()): Goal {
    const { nodes, members } = this.#options;
    return goalOf(members(), { all: nodes(), lost, placer: this.#placer });
  }

  #downNodes(): number[] {
    return this.#options.nodes().flatMap((node) => (node.state() === 'down' ? [node.id] : []));
  }

  #outage({ lost, leaving }: Goal): Outage {
    const down = new Set([...this.#downNodes(), ...lost]);
    return { down, lost: new Set([...lost, ...[...leaving].filter((id) => down.has(id))]), leaving };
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

/** Returns whether the finished pass found nothing more to do. */
function isDone(row: RebalanceRow): boolean {
  return row.fenced && row.waiting === 0;
}
