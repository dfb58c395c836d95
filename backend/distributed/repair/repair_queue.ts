import { sleep } from '../../../base/time/clock.ts';
import { Job } from '../../../base/async/job.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { leasedRound } from '../../jobs/leased_loop.ts';
import { PartitionLeases } from '../../jobs/partitions.ts';
import { scanPages } from '../../state/state_rows.ts';
import type { Membership } from '../ports.ts';
import { LogWalk } from './log_walk.ts';
import { RepairBatches, type DueRepair, type RepairBatchesOptions, type Shift } from './repair_batches.ts';
import {
  finishPartition,
  isInRound,
  noSpare,
  roundRow,
  type RepairRound,
  type RoundResult,
  type RoundScope,
} from './repair_round.ts';
import { filledPartitions, levelOf, readPartition, repairPrefix } from '../transfer/repair_rows.ts';

export interface RepairQueueOptions extends RepairBatchesOptions {
  /** Returns the members. */
  readonly nodes?: Membership;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Name of this process in the lease rows. */
  readonly holder: string;
}

/** One pass over the queue. */
export interface RepairPass extends LeasedRun {
  /**
   * Aborted when the state of a node changes, because other content may then be the most endangered. The pass ends at
   * once. Repairs that have begun go on; `settled` waits for them.
   */
  readonly outdated: AbortSignal;
}

/** Work done since the queue was opened. */
export interface RepairProgress {
  readonly repaired: number;
  /** Number of rows that the last pass left in the queue. */
  readonly waiting: number;
  readonly failed: number;
}

type RoundPlan = Omit<RepairRound, 'id' | keyof RoundResult>;

/** Backlog from which on all gateways share the repairs, in objects or in their bytes. Rows that wait don't count. */
export const sharedBacklog = { objects: 1000, bytes: 256 * 1024 ** 2 };

/** Number of repairs from which on a backlog is also shared if a walk through a log would pay. */
const walkedBacklog = 100;
const rowsPerPage = 1000;
const firstRowsOfPartition = 125;
/** Time of repairs after which a pass begins again, because more urgent rows may have been queued. */
const passMs = 60_000;
/** Interval at which the leader looks at partitions that others work on. */
const pollMs = 250;

/**
 * Repairs the content in the repair queue, most endangered content first. The leader does a small backlog alone. It
 * divides a large one into rounds of equal urgency, whose partitions all gateways take. On hard disks, they first do
 * a round's repairs in the order of a node's log.
 */
export class RepairQueue {
  readonly job: Job;
  readonly #options: RepairQueueOptions;
  readonly #batches: RepairBatches;
  readonly #leases: PartitionLeases;
  readonly #walk: LogWalk;
  #waiting = 0;
  /** Whether this process has opened a round and not removed its row. */
  #hasRound = false;

  constructor(options: RepairQueueOptions) {
    const { state, clock, logger, holder, randomBytes } = options;
    this.job = new Job({
      name: 'repair',
      isRepair: true,
      scope: 'store',
      unit: 'objects',
      pauseRisk: 'missing and damaged shards are not rebuilt',
      clock,
    });
    this.#options = options;
    this.#batches = new RepairBatches(this.job, options);
    this.#walk = new LogWalk(this.#batches, options);
    this.#leases = new PartitionLeases({ job: 'repair', state, clock, logger, holder, randomBytes });
  }

  /** Whether the other processes should call `help`. */
  get wantsHelp(): boolean {
    return this.#hasRound;
  }

  get progress(): RepairProgress {
    return { ...this.#batches.counts, waiting: this.#waiting };
  }

  /**
   * Leads a pass over the queue. Resolves with false if it ran out of time or is outdated, so that the next pass starts
   * with the most endangered content.
   */
  async pass(pass: RepairPass): Promise<boolean> {
    const { repairer, state } = this.#options;
    await repairer.room?.refresh();
    this.#waiting = 0;
    const shift = this.#leaderShift(pass);
    let outcome = await this.#repairAlone(shift);
    const isShared = outcome === 'too much';
    if (isShared) outcome = await this.#leadRounds(shift);
    const isPassOver = outcome === 'done' && !pass.outdated.aborted;
    // Helpers go on with an unfinished round until the next pass has replaced it.
    if (this.#hasRound && (isPassOver || !isShared)) {
      await state.delete('state', roundRow.key);
      await this.#walk.forget();
      this.#hasRound = false;
    }
    await repairer.room?.publish({ isPassOver });
    return isPassOver;
  }

  /** Works on one partition or one page of the leader's round. Resolves with false if none is free. */
  async help(leased: LeasedRun): Promise<boolean> {
    const round = await roundRow.read(this.#options.state);
    if (round === undefined) return false;
    return leasedRound(this.job, leased, async ({ signal, keep }) => {
      await this.#options.repairer.room?.refresh();
      const goesOn = async (): Promise<boolean> => !signal.aborted && keep();
      const shift: Shift = { signal, outdated: signal, goesOn };
      if (round.open.length > 0) return this.#takePartition(round, shift);
      const walking = this.#whileRound(round.id, shift);
      return (await walking.goesOn()) && this.#walk.step(round, walking);
    });
  }

  /** Waits until no repair is running. */
  settled(): Promise<void> {
    return this.#batches.settled();
  }

  #leaderShift({ signal, outdated, keep }: RepairPass): Shift {
    const { clock } = this.#options;
    let startMs = clock.monotonicMs();
    let usefulMs = 0;
    // The next pass spends the other time again, on rows that wait or fail. So it may be only a third of all.
    const isOver = (): boolean => usefulMs >= Math.max(passMs, (2 * (clock.monotonicMs() - startMs)) / 3);
    return {
      signal,
      outdated,
      goesOn: async () => {
        if (signal.aborted || outdated.aborted || isOver()) return false;
        const askedMs = clock.monotonicMs();
        // A rest for clients is neither useful nor wasted.
        return keep().finally(() => (startMs += clock.monotonicMs() - askedMs));
      },
      onUsefulMs: (ms) => (usefulMs += ms),
    };
  }

  /** Returns a shift that also ends when the leader replaces the round. */
  #whileRound(id: string, shift: Shift): Shift {
    const goesOn = async (): Promise<boolean> =>
      (await shift.goesOn()) && (await roundRow.read(this.#options.state))?.id === id;
    return { ...shift, goesOn };
  }

  /** Returns whether a node isn't up. That can make content anywhere in the queue the most endangered. */
  #isDegraded(): boolean {
    return this.#options.nodes?.().some((node) => node.state() !== 'up') === true;
  }

  /** Reads the queue once and repairs what it finds, until that turns out to be enough for sharing. */
  async #repairAlone(shift: Shift): Promise<'done' | 'ended' | 'too much'> {
    const request = { table: 'state', prefix: repairPrefix, limit: rowsPerPage } as const;
    const isDegraded = this.#isDegraded();
    let [objects, bytes] = [0, 0];
    let found: DueRepair[] = [];
    for await (const { items, next } of scanPages(this.#options.state, request)) {
      const due = this.#batches.dueOf(items);
      objects += due.length;
      bytes += due.reduce((sum, repair) => sum + repair.bytes, 0);
      if (objects >= sharedBacklog.objects || bytes >= sharedBacklog.bytes) return 'too much';
      if (due.length >= walkedBacklog && (await this.#walk.plan(firstScopeOf(due)))) return 'too much';
      found.push(...due);
      const isFirst = ({ spare }: DueRepair): boolean => next === undefined || !isDegraded || spare === 0;
      const stayed = await this.#batches.repair(
        found.filter(isFirst).sort((a, b) => a.spare - b.spare),
        shift,
      );
      if (stayed === undefined || (next !== undefined && !(await shift.goesOn()))) return 'ended';
      this.#waiting += stayed + items.length - due.length;
      found = found.filter((repair) => !isFirst(repair));
    }
    return 'done';
  }

  /**
   * While all nodes are up, each level of the queue is one round. Otherwise each round reads all levels, and notes the
   * urgency of the next one.
   */
  async #leadRounds(shift: Shift): Promise<'done' | 'ended'> {
    const filled = await filledPartitions(this.#options.state);
    const all = [...filled.keys()];
    this.#waiting = 0;
    for (const levels of this.#isDegraded() ? [all] : all.map((level) => [level])) {
      const open = [...new Set(levels.flatMap((level) => filled.get(level) ?? []))];
      let [fromSpare, toSpare] = [0, this.#isDegraded() ? 0 : Math.min(...levels)];
      while (toSpare < noSpare) {
        if (!(await this.#leadWalks({ levels, fromSpare, toSpare }, shift))) return 'ended';
        const result = await this.#leadRound({ levels, open, fromSpare, toSpare }, shift);
        if (result === undefined) return 'ended';
        this.#waiting += result.waiting;
        [fromSpare, toSpare] = [toSpare + 1, result.nextSpare];
      }
    }
    return 'done';
  }

  /**
   * Walks through logs while that pays. One guide may have only a part of the content, and a scan may still have been
   * filling the queue. Resolves with false if the shift ends first.
   */
  async #leadWalks(scope: RoundScope, shift: Shift): Promise<boolean> {
    for (let hasPaid = true; hasPaid;) {
      const place = await this.#walk.plan(scope);
      if (place === undefined) return true;
      const round = await this.#openRound({ ...scope, open: [] }, shift);
      if (round === undefined) return false;
      await this.#walk.begin(round.id, place);
      let goesOn = true;
      while (goesOn && (await this.#walk.step(round, shift))) goesOn = await shift.goesOn();
      hasPaid = this.#walk.judge(scope);
      if (!goesOn) return false;
    }
    return true;
  }

  /** Resolves with undefined if the shift is over. */
  async #openRound(plan: RoundPlan, shift: Shift): Promise<RepairRound | undefined> {
    const { state, randomBytes } = this.#options;
    const id = Buffer.from(randomBytes(8)).toString('hex');
    if (!(await shift.goesOn())) return undefined;
    this.#hasRound = true;
    const round: RepairRound = { ...plan, id, nextSpare: noSpare, waiting: 0 };
    // Gateways that still work on the previous round switch to this one after their current batch.
    await roundRow.write(state, round);
    return round;
  }

  /** Opens a round and works on it until all partitions are done. Resolves with undefined if the shift ends first. */
  async #leadRound(plan: RoundPlan, shift: Shift): Promise<RoundResult | undefined> {
    const { state, clock } = this.#options;
    const id = (await this.#openRound(plan, shift))?.id;
    if (id === undefined) return undefined;
    while (await shift.goesOn()) {
      const round = await roundRow.read(state);
      if (round?.id !== id) return undefined;
      if (round.open.length === 0) return round;
      if (await this.#takePartition(round, shift)) continue;
      await sleep(pollMs, { clock, signal: shift.signal });
      shift.onUsefulMs?.(pollMs);
    }
    return undefined;
  }

  /** Works on one partition of the round. Resolves with false if others hold all that are open, or the shift is over. */
  async #takePartition({ id, open }: RepairRound, shift: Shift): Promise<boolean> {
    const { state } = this.#options;
    for (const partition of this.#leases.rotated(open)) {
      if (!(await shift.goesOn())) return false;
      const run = { signal: shift.signal, keep: shift.goesOn };
      const outcome = await this.#leases.work({ partition, run }, async ({ keep }) => {
        const round = await roundRow.read(state);
        if (round?.id !== id || !round.open.includes(partition)) return;
        const leased = this.#whileRound(id, { ...shift, goesOn: keep });
        const result = await this.#repairPartition({ round, partition }, leased);
        if (result !== undefined) await finishPartition(state, { ...result, id, partition });
      });
      if (outcome !== 'held') return true;
    }
    return false;
  }

  /** Resolves with undefined if the shift ends before the partition is done. */
  async #repairPartition(
    { round, partition }: { readonly round: RepairRound; readonly partition: number },
    shift: Shift,
  ): Promise<RoundResult | undefined> {
    let [nextSpare, waiting] = [noSpare, 0];
    for (const level of round.levels) {
      let startAfter: Uint8Array | undefined;
      let limit = firstRowsOfPartition;
      do {
        if (startAfter !== undefined && !(await shift.goesOn())) return undefined;
        // A page can reach into the next partition, so a small partition must not be read with a large one.
        const request = { level, partition, startAfter, limit };
        limit = Math.min(2 * limit, rowsPerPage);
        const { rows, next } = await readPartition(this.#options.state, request);
        const due = this.#batches.dueOf(rows);
        const own = due.filter((repair) => isInRound(round, repair));
        for (const { spare } of due) if (spare > round.toSpare) nextSpare = Math.min(nextSpare, spare);
        const stayed = await this.#batches.repair(own, shift);
        if (stayed === undefined) return undefined;
        // Later rounds read the same rows.
        waiting += stayed + (round.fromSpare === 0 ? rows.length - due.length : 0);
        startAfter = next;
      } while (startAfter !== undefined);
    }
    return { nextSpare, waiting };
  }
}

/** Returns the scope of a round for the most urgent of these repairs. */
function firstScopeOf(repairs: readonly DueRepair[]): RoundScope {
  const levels = [...new Set(repairs.map(({ row }) => levelOf(row.key)))];
  return { levels, fromSpare: 0, toSpare: Math.min(...repairs.map(({ spare }) => spare)) };
}
