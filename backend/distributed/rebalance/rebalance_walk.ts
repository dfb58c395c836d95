import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock } from '../../../base/time/clock.ts';
import type { Pace } from '../../../base/async/pace.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { isArchiveId } from '../../state/archive_ids.ts';
import type { ContentIndex, ContentPage } from '../content_index.ts';
import { decodeLocator } from '../locator.ts';
import { shardLength } from '../stripes.ts';
import { moveLimits } from '../transfer/batch_sizer.ts';
import type { Goal } from './rebalance_goal.ts';
import {
  advanced,
  estimate,
  Findings,
  isRunning,
  isShared,
  nothing,
  plus,
  splitLap,
  type RunningRow,
} from './rebalance_lap.ts';
import { noteWaiting, type ListedContent, type PlannedMove, type RebalanceMoves } from './rebalance_moves.ts';
import { rebalanceRow, replaceRebalanceRow, type Amount } from './rebalance_row.ts';
import { positionOf } from '../repair/repair_sample.ts';
import { largestTransfers } from '../transfer/transfers.ts';
import { lastLap, rebuilds, urgencyOf, type Outage } from './urgency.ts';

/** Number of contents in the store from which all processes share a lap. */
export const sharedFromContents = 2000;
/** A lap over fewer contents is shared if it moves this much. */
const sharedFromBytes = 256 * 1024 ** 2;
/** Clients wait while a page is decoded, so it is no larger than is needed to hide the round trip. */
const urgentPageRows = 500;
const pacedPageRows = 200;
/** Longest time for which moves are collected before they begin. */
const collectMs = 500;
/** Minimum time between two updates of the progress. */
const saveMs = 2000;
/** Number of placements that are computed before requests of clients get their turn. */
const plansPerTurn = 50;
/** Number of contents that a step keeps for `moveEarly`. They are planned without a turn for clients. */
const mostEarly = 200;
/** Each conflict means that another process has stored its progress, so only a fault causes this many in a row. */
const maxConflicts = 200;

export interface WalkOptions {
  readonly contents: ContentIndex;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly pace: Pace;
  readonly moves: RebalanceMoves;
  readonly goal: Goal;
  readonly outage: Outage;
  /** ID of the lap. The walk ends when the row has another. */
  readonly lapId: string;
  /** Undefined for a lap that isn't shared. */
  readonly partition: number | undefined;
  readonly signal: AbortSignal;
  /** No further content is read after this time. */
  readonly endMs: number;
  /** Resolves with whether the lease is still held, and the goal still wanted. */
  readonly mayGoOn: () => Promise<boolean>;
  /** Updates what is known of the nodes' free space. */
  readonly refresh: () => Promise<unknown>;
}

/** Content that was read, and whose moves are not all done yet. */
interface Step {
  readonly queue: PlannedMove[];
  /** The most urgent of the content with a lost shard that was left to later laps. */
  readonly early: ListedContent[];
  readonly findings: Findings;
  /** Position after this content. Undefined at the end of the walk's part. */
  until: Uint8Array | undefined;
}

/**
 * One turn of one process in a lap of rebalancing: it reads the content of a partition, or all content, from the stored
 * cursor on, and moves what is due. It stores progress only if the row still has its lap and the cursor that it began
 * with. So a process that has lost its lease unawares can't claim content for a lap that began later, or count it twice.
 */
export class RebalanceWalk {
  readonly #options: WalkOptions;
  readonly #part: number;
  #row: RunningRow;
  /** All content up to here is processed. It is ahead of the row's cursor until the next save. */
  #cursor: Uint8Array | undefined;
  #unsaved = { findings: new Findings(), moved: nothing };
  #savedMs: number;

  private constructor(row: RunningRow, options: WalkOptions) {
    this.#options = options;
    this.#part = options.partition ?? 0;
    this.#row = row;
    this.#cursor = row.lap.cursors[this.#part];
    this.#savedMs = options.clock.monotonicMs();
  }

  /**
   * Walks until its part of the lap is done, its time is over, or it finds that the lap should be shared.
   * @returns the row as it is afterwards; undefined if the walk was interrupted or overtaken
   */
  static async run(options: WalkOptions): Promise<RunningRow | undefined> {
    const row = await rebalanceRow.read(options.state);
    if (!isRunning(row) || row.lap.id !== options.lapId) return undefined;
    if (isShared(row.lap) !== (options.partition !== undefined)) return undefined;
    const walk = new RebalanceWalk(row, options);
    return walk.#cursor === undefined || (await walk.#run()) ? walk.#row : undefined;
  }

  async #run(): Promise<boolean> {
    const { clock, endMs, mayGoOn, refresh, partition } = this.#options;
    let step: Step | undefined;
    let collectedMs = 0;
    for await (const page of this.#pages()) {
      if (step === undefined) {
        await refresh();
        step = { queue: [], early: [], findings: new Findings(), until: this.#cursor };
        collectedMs = Math.min(clock.monotonicMs() + collectMs, endMs);
      }
      const from = step.until;
      await this.#plan(page, step);
      if (partition === undefined && isWorthSharing(page, { from, step })) return this.#share();
      const isFull = step.queue.length >= moveLimits.atOnce || clock.monotonicMs() >= collectedMs;
      if (!isFull && page.next !== undefined) continue;
      const isMoved = await this.#move(step);
      step = undefined;
      if (!isMoved) return false;
      if (page.next === undefined || clock.monotonicMs() >= endMs) break;
      if (!(await mayGoOn())) return this.#save().then(() => false);
      if (this.#isSaveDue() && !(await this.#save())) return false;
    }
    return this.#save();
  }

  /** Yields the pages after the cursor. While shards must leave a node, it reads as fast as the database can. */
  async *#pages(): AsyncGenerator<ContentPage> {
    const { contents, pace, goal, partition, signal } = this.#options;
    const isUrgent = goal.reasons.length > 0;
    const limit = isUrgent ? urgentPageRows : pacedPageRows;
    let reading: Promise<ContentPage> | undefined = contents.list({
      startAfter: this.#cursor,
      limit,
      partition,
    });
    let settled: Promise<unknown> = Promise.resolve();
    try {
      while (reading !== undefined) {
        const page: ContentPage = await reading;
        reading = page.next && contents.list({ startAfter: page.next, limit, partition });
        // An error of the next page is thrown when that page is needed.
        settled = Promise.allSettled([reading]);
        signal.throwIfAborted();
        if (!isUrgent) await pace.take(page.contents.length, signal);
        yield page;
      }
    } finally {
      await settled;
    }
  }

  async #plan(page: ContentPage, step: Step): Promise<void> {
    const { contents, goal, outage, moves } = this.#options;
    const { findings } = step;
    const planning = { goal, findings };
    let plans = 0;
    const stuck: PlannedMove[] = [];
    for (const { locator } of page.contents) {
      const content = decodeLocator(locator);
      if (content.sizeBytes === 0) continue;
      if (goal.isRepairOnly && !goal.lost.some((id) => content.placement.includes(id))) continue;
      // The estimates rely on evenly distributed IDs, but all files of the archive come first.
      const isSample = !isArchiveId(content.contentId);
      const urgency = urgencyOf(content, outage);
      if (urgency < this.#row.lap.number) {
        if (urgency > findings.nextLap) step.early.length = 0;
        findings.nextLap = Math.max(findings.nextLap, urgency);
        if (urgency === findings.nextLap && rebuilds(urgency) && step.early.length < mostEarly)
          step.early.push({ locator, content });
        if (urgency > lastLap && isSample)
          findings.later = plus(findings.later, { objects: 1, bytes: shardLength(content) });
        continue;
      }
      if (++plans % plansPerTurn === 0) await nextTurn();
      const planned = moves.plan({ locator, content }, planning);
      if (planned.bytes > 0) {
        step.queue.push(planned);
        if (isSample) findings.found = plus(findings.found, { objects: 1, bytes: planned.bytes });
      } else if (planned.isStuck) stuck.push(planned);
    }
    // Deleted content is never moved, so it holds no node either.
    const areDeleted = await contents.areDeleted(stuck.map(({ content }) => content.contentId));
    for (const planned of stuck.filter((_, at) => areDeleted[at] !== true)) noteWaiting(planned, planning);
    step.until = page.next;
  }

  /** Resolves with false if it was interrupted. The step's content is then read again when the lap goes on. */
  async #move(step: Step): Promise<boolean> {
    const { moves, goal, signal, mayGoOn } = this.#options;
    const { queue, findings } = step;
    // A batch takes as long as its largest objects, so those of a size go together.
    queue.sort((a, b) => a.bytes - b.bytes);
    const isUnknown = queue.length > 0 && (this.#row.ahead?.transfers ?? []).length === 0;
    if (isUnknown && !(await this.#save(step))) return false;
    // There may be no content as urgent as this lap asks for, and only reading all rows shows that.
    if (queue.length === 0 && this.#row.lap.found.objects + this.#unsaved.findings.found.objects === 0) {
      const moved = await moves.moveEarly(step.early, { goal, findings, signal });
      this.#unsaved.moved = plus(this.#unsaved.moved, moved);
    }
    while (queue.length > 0) {
      const moved = await moves.moveNext(queue, { goal, findings, signal });
      this.#unsaved.moved = plus(this.#unsaved.moved, moved);
      if (queue.length === 0) break;
      // The objects of one step can take hours, and a node may be lost meanwhile.
      if (!(await mayGoOn())) return this.#save(step).then(() => false);
      if (this.#isSaveDue() && !(await this.#save(step))) return false;
    }
    this.#cursor = step.until;
    this.#unsaved.findings.add(findings);
    return true;
  }

  #isSaveDue(): boolean {
    return this.#options.clock.monotonicMs() - this.#savedMs >= saveMs;
  }

  async #share(): Promise<boolean> {
    const cursor = this.#cursor;
    if (cursor === undefined || !(await this.#save())) return false;
    return this.#update((row) => ({ ...row, lap: splitLap(row.lap, cursor) }));
  }

  /** Stores the progress. What `step` has left is shown to operators. */
  #save(step?: Step): Promise<boolean> {
    const { findings, moved } = this.#unsaved;
    this.#unsaved = { findings: new Findings(), moved: nothing };
    const part = this.#part;
    const transfers = step && largestTransfers(step.queue);
    return this.#update((before) => {
      const row = advanced(before, { part, cursor: this.#cursor, findings });
      const { lap } = step ? advanced(row, { part, cursor: step.until, findings: step.findings }) : row;
      return {
        ...row,
        passMoved: row.passMoved + moved.objects,
        passMovedBytes: row.passMovedBytes + moved.bytes,
        movedObjects: row.movedObjects + moved.objects,
        movedBytes: row.movedBytes + moved.bytes,
        ahead: {
          ...estimate(lap, amountOf(step?.queue ?? [])),
          transfers: transfers ?? row.ahead?.transfers,
        },
      };
    });
  }

  /** Changes the row. Resolves with false if another process has taken over this part, or has begun another lap. */
  async #update(change: (row: RunningRow) => RunningRow): Promise<boolean> {
    const { state, clock } = this.#options;
    const { id, cursors } = this.#row.lap;
    for (let conflicts = 0; conflicts < maxConflicts; conflicts += 1) {
      const stored = await rebalanceRow.find(state);
      const row = stored?.row;
      if (!isRunning(row) || row.lap.id !== id || row.lap.cursors.length !== cursors.length) return false;
      const [now, mine] = [row.lap.cursors[this.#part], cursors[this.#part]];
      if (now === undefined || mine === undefined || Buffer.compare(now, mine) !== 0) return false;
      const changed = change(row);
      if (!(await replaceRebalanceRow(state, { stored, row: changed }))) continue;
      this.#row = changed;
      this.#savedMs = clock.monotonicMs();
      return true;
    }
    throw new Error('the progress of rebalancing could not be stored, because its row keeps changing');
  }
}

function amountOf(moves: readonly PlannedMove[]): Amount {
  return { objects: moves.length, bytes: moves.reduce((sum, { bytes }) => sum + bytes, 0) };
}

/** Judges the whole store by one page. This works because content IDs are evenly distributed. */
function isWorthSharing(
  page: ContentPage,
  { from, step }: { readonly from: Uint8Array | undefined; readonly step: Step },
): boolean {
  const { objects, bytes } = step.findings.found;
  if (objects > 1 && bytes >= sharedFromBytes) return true;
  if (from === undefined || page.next === undefined || page.contents.length < pacedPageRows / 2) return false;
  return page.contents.length >= sharedFromContents * (positionOf(page.next) - positionOf(from));
}
