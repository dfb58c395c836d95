import assert from 'node:assert/strict';
import { leasedRound } from '../../jobs/leased_loop.ts';
import { Job } from '../../../base/async/job.ts';
import { given } from '../../../base/given.ts';
import type { Pace } from '../../../base/async/pace.ts';
import type { Locator } from '../../data_store.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { removeUnchanged, type Row } from '../../state/state_rows.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { domainsFor } from '../placement/failure_domains.ts';
import { holdersOf } from '../placement/member_lists.ts';
import { isUp, Placer } from '../placement/placer.ts';
import type { ShardNode } from '../ports.ts';
import { shardLength } from '../stripes.ts';
import { isCrowded, isWeaker } from '../transfer/crowding.ts';
import { LimitedLog } from '../transfer/limited_log.ts';
import { BatchSizer, moveLimits } from '../transfer/batch_sizer.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { crowdedPrefix, repairRows, rereadPauseMs } from '../transfer/repair_rows.ts';
import { findRetiredOfMany, type IsRetired } from '../transfer/retired_rows.ts';
import { Room } from '../transfer/full_nodes.ts';
import type { ShardMover } from '../transfer/shard_mover.ts';

interface SpreaderOptions extends Omit<RepairPorts, 'timing'> {
  readonly mover: Pick<ShardMover, 'placeMany'>;
  /** Limits the number of metadata rows read per second. */
  readonly pace: Pace;
}

/** Progress of one pass over the rows. */
interface Pass {
  /** States of the members when the pass began. */
  readonly nodeStates: string;
  /** Key of the last row that was taken. */
  at: Uint8Array | undefined;
  waiting: number;
}

/** Row whose content is still crowded. */
interface Crowded {
  readonly row: Row;
  readonly locator: Locator;
  readonly content: ContentLayout;
  /** Size of one shard. */
  readonly bytes: number;
}

/** What the rows of one page are handled with. */
interface Handling {
  readonly members: readonly ShardNode[];
  readonly signal: AbortSignal;
}

const rowsPerPage = 200;

/**
 * Works off the part of the repair queue that lists crowded content (see crowding.ts). It moves as few shards as
 * possible, and only if the content survives more failures afterwards. This is repair, so it goes on while an operator
 * has stopped rebalancing.
 */
export class Spreader {
  readonly job: Job;
  readonly #options: SpreaderOptions;
  readonly #placer: Placer;
  readonly #room: Room;
  readonly #log: LimitedLog;
  readonly #batches: BatchSizer;
  #pass: Pass | undefined;
  /** The next pass begins at this time, or when the states of the members are no longer these. */
  #rest = { untilMs: -Infinity, nodeStates: '' };

  constructor(options: SpreaderOptions) {
    this.job = new Job({
      name: 'spread',
      scope: 'store',
      unit: 'objects',
      pauseRisk: 'objects keep too many shards in one host, rack or zone',
      makeDue: () => (this.#rest.untilMs = -Infinity),
      clock: options.clock,
    });
    this.#options = options;
    this.#placer = new Placer(options);
    this.#room = new Room('spread', options);
    this.#log = new LimitedLog(options);
    this.#batches = new BatchSizer({ ...moveLimits, ...options, job: this.job });
  }

  /** Works for about `turnMs` milliseconds. Resolves with whether there is more to do at once. */
  async turn(run: LeasedRun & { readonly turnMs: number }): Promise<boolean> {
    const endMs = this.#options.clock.monotonicMs() + run.turnMs;
    if (this.#pass === undefined && !this.#isDue()) return false;
    return leasedRound(this.job, run, (round) => this.#spread(round, endMs));
  }

  async #spread(run: LeasedRun, endMs: number): Promise<boolean> {
    const { clock } = this.#options;
    const pass = (this.#pass ??= { nodeStates: this.#nodeStates(), at: undefined, waiting: 0 });
    for (;;) {
      if (run.signal.aborted || !(await run.keep())) return false;
      const isPassOver = await this.#page(pass, { signal: run.signal, endMs });
      await this.#room.publish({ isPassOver });
      if (isPassOver) break;
      if (clock.monotonicMs() >= endMs) return true;
    }
    this.#pass = undefined;
    this.#rest = { untilMs: clock.monotonicMs() + rereadPauseMs(pass.waiting), nodeStates: pass.nodeStates };
    return this.#nodeStates() !== pass.nodeStates;
  }

  #isDue(): boolean {
    const { untilMs, nodeStates } = this.#rest;
    return this.#options.clock.monotonicMs() >= untilMs || this.#nodeStates() !== nodeStates;
  }

  #nodeStates(): string {
    return this.#options
      .nodes()
      .map((node) => `${node.id} ${node.state()} ${node.emptying}`)
      .join();
  }

  /** Handles the next rows until the time is over. Resolves with whether these were the last ones. */
  async #page(pass: Pass, turn: { readonly signal: AbortSignal; readonly endMs: number }): Promise<boolean> {
    const { state, pace, clock, nodes } = this.#options;
    const { signal, endMs } = turn;
    const request = { table: 'state', prefix: crowdedPrefix, limit: rowsPerPage } as const;
    const { items, next } = await state.scan({ ...request, ...given({ startAfter: pass.at }) });
    if (items.length === 0) return true;
    await pace.take(items.length, signal);
    await this.#room.refresh();
    const handling = { members: nodes(), signal };
    const checked = await Promise.all(items.map((row) => this.#check(row, handling)));
    const left = checked.filter((result) => typeof result === 'object');
    this.job.did(checked.filter((result) => result === 'done').length);
    while (left.length > 0) {
      const before = left.length;
      const moved = await this.#batches.next(left, (batch) => this.#move(batch, handling));
      this.job.did(moved);
      pass.waiting += before - left.length - moved;
      if (signal.aborted || clock.monotonicMs() >= endMs) break;
    }
    signal.throwIfAborted();
    const taken = left[0] === undefined ? items.length : items.indexOf(left[0].row);
    pass.waiting += checked.slice(0, taken).filter((result) => result === 'waits').length;
    pass.at = items[taken - 1]?.key;
    return left.length === 0 && next === undefined;
  }

  /** Removes the row if its content is deleted or no longer crowded. Never rejects. */
  async #check(row: Row, { members, signal }: Handling): Promise<Crowded | 'done' | 'waits'> {
    const { contents, state } = this.#options;
    try {
      const queued = decodeLocator(repairRows.decode(row.value).locator);
      // While a domain is away, its rows cost no request.
      if (isCrowded(members, queued) && this.#goal(queued, { members }) === undefined) return 'waits';
      const locator = await contents.find(queued.contentId);
      const content = locator && decodeLocator(locator);
      if (locator !== undefined && content !== undefined && isCrowded(members, content))
        return { row, locator, content, bytes: shardLength(content) };
      return (await removeUnchanged(state, row)) ? 'done' : 'waits';
    } catch (error) {
      if (!signal.aborted) this.#failed(row, error);
      return 'waits';
    }
  }

  /** Resolves with the number of contents that have moved. The batch of a move removes the row, or writes it again. */
  async #move(batch: readonly Crowded[], { members, signal }: Handling): Promise<number> {
    const { state, mover } = this.#options;
    const ids = batch.map(({ content }) => content.contentId);
    const retiredOf = await findRetiredOfMany(state, ids);
    let moved = 0;
    // Each retry leaves out one more full node.
    for (let left = batch, retries = members.length; left.length > 0; retries -= 1) {
      const moves = left.flatMap((crowded) => {
        const { content } = crowded;
        const nodes = this.#goal(content, { members, isRetired: retiredOf(content.contentId) });
        return nodes === undefined ? [] : [{ ...crowded, goal: () => nodes }];
      });
      const results = await mover.placeMany(moves, { signal });
      signal.throwIfAborted();
      const again: Crowded[] = [];
      for (const [at, move] of moves.entries()) {
        const result = results[at];
        assert(result !== undefined, 'the mover has no result for a move');
        if (result.status === 'fulfilled') moved += result.value.movedBytes > 0 ? 1 : 0;
        else if (this.#room.noteFull(result.reason) && retries > 0) again.push(move);
        else this.#failed(move.row, result.reason);
      }
      left = again;
    }
    return moved;
  }

  #failed(row: Row, error: unknown): void {
    const contentId = Buffer.from(row.key.subarray(crowdedPrefix.length)).toString('hex');
    this.job.failed(error);
    this.#log.warn({ err: error, contentId }, 'could not spread content over failure domains; will retry');
  }

  /** Returns nodes on which the content survives more failures. Undefined if there are none just now. */
  #goal(
    content: ContentLayout,
    now: { readonly members: readonly ShardNode[]; readonly isRetired?: IsRetired },
  ): readonly ShardNode[] | undefined {
    const { members, isRetired = () => false } = now;
    const { placement } = content;
    const holders = holdersOf(members, placement);
    if (holders.filter(isUp).length < content.data) return undefined;
    const order = [...this.#placer.forRepair(members, content)];
    const others = order.filter((node) => isUp(node) && !holders.includes(node));
    // A shard can't return to a node before its old copy there is deleted. So other shards and nodes are preferred.
    const hasMoved = ({ id }: ShardNode): boolean =>
      others.some((to) => isRetired(placement.indexOf(id), to.id));
    const hasOldCopy = ({ id }: ShardNode): boolean => placement.some((_, index) => isRetired(index, id));
    const staying = preferring([...order.filter((node) => holders.includes(node)), ...holders], hasMoved);
    const domains = domainsFor(members, content);
    const before = domains.toleranceOf(placement);
    const improve = (targets: readonly ShardNode[]): ShardNode[] | undefined => {
      const candidates = [...preferring(staying, isUp), ...preferring(targets, (node) => !hasOldCopy(node))];
      const goal = domains.choose({ staying: [], candidates, count: placement.length });
      const after = domains.toleranceOf(goal.map(({ id }) => id));
      return isWeaker(before, after) && !isWeaker(after, before) ? goal : undefined;
    };
    const full = others.filter(({ id }) => !this.#room.fits(id, shardLength(content)));
    const goal = improve(others.filter((node) => !full.includes(node)));
    if (goal === undefined && full.length > 0) {
      const blocked = improve(others) ?? [];
      this.#room.waitFor(full.filter((node) => blocked.includes(node)));
    }
    return goal;
  }
}

/** Returns each node once, the preferred ones first, and otherwise in the same order. */
function preferring(nodes: readonly ShardNode[], isPreferred: (node: ShardNode) => boolean): ShardNode[] {
  return [...new Set([...nodes.filter(isPreferred), ...nodes])];
}
