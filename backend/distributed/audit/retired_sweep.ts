import type { RemovalPorts } from './orphan_removal.ts';
import { given } from '../../../base/given.ts';
import { Job } from '../../../base/async/job.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { awaitArchived, longestHoldMs } from '../../state/archive_hold.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { removeAllUnchanged, type Row } from '../../state/state_rows.ts';
import { decodeLocator } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { decodeRetiredKey, retiredPrefix, retiredRows } from '../transfer/retired_rows.ts';
import { withDeadline } from '../waiting.ts';

interface RetiredSweepOptions extends RemovalPorts {
  /** Minimum time between moving a shard and deleting its old copy, because reads may still use the old placement. */
  readonly delayMs: number | (() => number);
}

/** One reading of all rows, and what it has left. */
interface Pass {
  startAfter: Uint8Array | undefined;
  /** Monotonic time of its end. Undefined while it is under way. */
  endedMs: number | undefined;
  /** Time of the oldest move that wasn't due. No row that the pass has missed is older than its start. */
  oldestMs: number;
  /** Number of rows that it has read and left. */
  left: number;
  /** Nodes whose rows were left because they weren't up. */
  readonly away: Set<number>;
  /** Nodes that were up, but where nothing could be deleted. */
  readonly refusing: Set<number>;
}

const rowsPerPage = 1000;
const callsAtOnce = 64;
/** Each row that a pass had to leave puts the next pass off by this time, which limits reads that achieve nothing. */
const restPerRowMs = 1;
/** A dead node can leave a row for each of its shards, and the other nodes need their space all the same. */
const longestRestMs = 10 * 60_000;

/**
 * Deletes old copies of shards some time after they were moved. No placement references them, because a batch that
 * places a shard requires that no retired copy exists in the same place. Outdated metadata may list a copy that was
 * moved back since, so nothing is deleted on a node whose lineage mark the metadata doesn't know.
 */
export class RetiredSweep {
  readonly job = new Job({
    name: 'moved-shards',
    scope: 'store',
    unit: 'shards',
    makeDue: () => (this.#pass = undefined),
  });
  readonly #options: RetiredSweepOptions;
  #pass: Pass | undefined;

  constructor(options: RetiredSweepOptions) {
    this.#options = options;
  }

  /**
   * Deletes the copies that are due, or continues with that where the last run has ended. Reads nothing while no copy can
   * be due. Failed deletions are tried again in the next pass.
   */
  async sweep(run: LeasedRun): Promise<void> {
    const { state, clock } = this.#options;
    if (this.#pass === undefined || this.#isNextDue(this.#pass)) {
      const start = { startAfter: undefined, endedMs: undefined, oldestMs: clock.nowMs(), left: 0 };
      this.#pass = { ...start, away: new Set(), refusing: new Set() };
    }
    const pass = this.#pass;
    while (pass.endedMs === undefined) {
      if (run.signal.aborted || !(await run.keep())) return;
      if (await state.exists('state', auditHaltedKey)) return;
      const place = given({ startAfter: pass.startAfter });
      const page = await state.scan({ table: 'state', prefix: retiredPrefix, limit: rowsPerPage, ...place });
      const freed = await this.#freePage(page.items, pass, run.signal);
      await removeAllUnchanged(this.#options.state, freed);
      this.job.did(freed.length);
      pass.left += page.items.length - freed.length;
      pass.startAfter = page.next;
      if (page.next === undefined) pass.endedMs = clock.monotonicMs();
    }
  }

  #isNextDue({ endedMs, oldestMs, left, away, refusing }: Pass): boolean {
    if (endedMs === undefined) return false;
    const { nodes, clock } = this.#options;
    const stillAway = nodes().filter((node) => away.has(node.id) && node.state() !== 'up');
    if (stillAway.length < away.size) return true;
    if (clock.monotonicMs() - endedMs < Math.min(left * restPerRowMs, longestRestMs)) return false;
    return refusing.size > 0 || this.#isDue(oldestMs);
  }

  #isDue(retiredMs: number): boolean {
    const { clock, delayMs } = this.#options;
    // Compare the absolute difference, so that a clock that was set back doesn't keep the copy forever.
    return Math.abs(clock.nowMs() - retiredMs) >= (typeof delayMs === 'number' ? delayMs : delayMs());
  }

  /** Returns the wall clock's time before which the archive on the disks has the moves of these rows. */
  async #archivedBeforeMs(rows: readonly Row[], signal: AbortSignal): Promise<number> {
    const { state, clock } = this.#options;
    const due = rows.map(({ value }) => retiredRows.decode(value).retiredMs).filter((ms) => this.#isDue(ms));
    if (due.length === 0) return -Infinity;
    const aheadMs = clock.nowMs() - (state.timeMs() ?? clock.nowMs());
    const newestMs = Math.max(...due);
    const { beforeMs, stuckMs } = await awaitArchived(state, { newestMs: newestMs - aheadMs, signal, clock });
    return stuckMs >= longestHoldMs.usual ? Infinity : Math.min(beforeMs + aheadMs, newestMs + 1);
  }

  /** Deletes the copies of a page that are due. Resolves with the rows that are no longer needed. */
  async #freePage(rows: readonly Row[], pass: Pass, signal: AbortSignal): Promise<readonly Row[]> {
    const archivedMs = await this.#archivedBeforeMs(rows, signal);
    const members = new Map(this.#options.nodes().map((node) => [node.id, node]));
    const isDue = ({ value }: Row): boolean => {
      const { retiredMs } = retiredRows.decode(value);
      if (this.#isDue(retiredMs) && retiredMs < archivedMs) return true;
      pass.oldestMs = Math.min(pass.oldestMs, retiredMs);
      return false;
    };
    const byNode = Map.groupBy(rows, ({ key }) => decodeRetiredKey(key).node);
    const freed = await mapConcurrently([...byNode], 4, async ([id, own]) => {
      const node = members.get(id);
      // The shards of a former member don't count any more.
      if (node === undefined) return own.filter(isDue);
      if (node.state() !== 'up') pass.away.add(id);
      else if (!pass.refusing.has(id)) return this.#freeOn(node, { rows: own.filter(isDue), pass });
      return [];
    });
    return freed.flat();
  }

  async #freeOn(
    node: ShardNode,
    { rows, pass }: { readonly rows: readonly Row[]; readonly pass: Pass },
  ): Promise<readonly Row[]> {
    const { contents, lineage, logger } = this.#options;
    const freed: Row[] = [];
    const unnamed: Row[] = [];
    await mapConcurrently(
      rows,
      () => this.job.atOnce(callsAtOnce),
      async (row) => {
        const { contentId, index } = decodeRetiredKey(row.key);
        const locator = await contents.locate(contentId);
        const isNamed = locator !== undefined && decodeLocator(locator).placement[index] === node.id;
        if (isNamed) {
          logger.error({ node: node.id }, 'shard is still referenced by metadata; not deleted');
          freed.push(row);
        } else unnamed.push(row);
      },
    );
    if (unnamed.length === 0) return freed;
    if (!(await lineage.confirms(node))) {
      pass.refusing.add(node.id);
      return freed;
    }
    try {
      await mapConcurrently(
        unnamed,
        () => this.job.atOnce(callsAtOnce),
        async (row) => {
          if (await this.#deleteCopy(node, row)) freed.push(row);
        },
      );
    } catch (error) {
      pass.refusing.add(node.id);
      this.job.failed(error);
      logger.info(
        { err: error, node: node.id },
        'could not delete the old copy of a moved shard; will retry',
      );
    }
    return freed;
  }

  /** Deletes one old copy. Resolves with false if another process has dealt with its row. */
  async #deleteCopy(node: ShardNode, row: Row): Promise<boolean> {
    const { state, clock, timing } = this.#options;
    const { contentId, index } = decodeRetiredKey(row.key);
    const key = { contentId, index };
    const ms = timing.callMs;
    let { epoch } = retiredRows.decode(row.value);
    if (epoch === undefined) {
      epoch = (await withDeadline(node.storage.stat(key), { clock, ms }))?.epoch;
      if (epoch === undefined) return true;
      // A new shard is stored in this place only when the row is gone. So if the row still exists after the call,
      // the epoch is that of the old copy. Otherwise another process has deleted the copy.
      const now = await state.get('state', row.key);
      if (now === undefined || Buffer.compare(now, row.value) !== 0) return false;
    }
    await withDeadline(node.storage.delete(key, { epoch }), { clock, ms });
    return true;
  }
}
