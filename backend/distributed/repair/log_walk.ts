import { inSlices } from '../../../base/async/in_slices.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { CorruptRecordError } from '../../../base/bytes/cbor_record.ts';
import { essential } from '../../../s3db/database.ts';
import { maxGatheredRows } from '../../../s3db/gathered_reads.ts';
import type { LogPage, LogScan } from '../../../shards/shard_storage.ts';
import type { ContentId } from '../../data_store.ts';
import { number, text } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import { tryBatch, type Row } from '../../state/state_rows.ts';
import { decodeLocator } from '../locator.ts';
import type { Membership } from '../ports.ts';
import { repairKeyAt, repairRows } from '../transfer/repair_rows.ts';
import { withDeadline } from '../waiting.ts';
import type { RepairBatches, RepairBatchesOptions, Shift } from './repair_batches.ts';
import { isInRound, type RepairRound, type RoundScope } from './repair_round.ts';
import { sampleLevel } from './repair_sample.ts';

/** The next page of a walk. The row outlasts its round, so that a later round or another leader goes on from there. */
export const walkRow = defineRow({
  key: 'repair-walk',
  kind: 'repair walk',
  version: 1,
  format: 'list',
  fields: {
    /** ID of the round whose repairs the walk does. */
    round: text,
    /** ID of the guide. */
    node: number,
    segment: number,
    offset: number,
  },
});

/** A position in the log of a guide. */
interface WalkPlace {
  readonly node: number;
  readonly segment: number;
  readonly offset: number;
}

interface LogWalkOptions extends Pick<RepairBatchesOptions, 'state' | 'clock' | 'logger'> {
  readonly nodes?: Membership;
}

const logStart = { segment: 0, offset: 0 };
const shardsPerPage = 1000;
/** A walk may look up so many shards in the queue for each repair. A repair out of order costs a seek on K disks. */
const lookupsPerRepair = 64;
/** Time for which repairs go in the order of the queue after a walk has repaired too little. */
const restMs = 60_000;
/** Deadlines for a page, and for the question whether a node lists its log, which needs no disk. */
const deadlineMs = { page: 30_000, question: 1000 };

/**
 * Does the repairs of a round in the order of one node's log, the *guide*. All nodes have written their shards in about
 * the same order, so each hard disk then reads a batch in a few long runs. The order of the queue is that of a hash.
 *
 * A gateway takes a page of the log by advancing the shared row, and looks its contents up in the queue. A walk only
 * saves time: the partitions of the round follow it, and find whatever it has missed.
 */
export class LogWalk {
  readonly #options: LogWalkOptions;
  readonly #batches: RepairBatches;
  /** The page that this process has taken. It stays when a shift ends, because no other process will get it. */
  #page: { readonly toSpare: number; readonly contentIds: readonly ContentId[] } | undefined;
  /** Number of contents in the pages that this process has finished since the last `judge`, and of its repairs. */
  #tally = { lookups: 0, repairs: 0 };
  /** End of the rest by the monotonic clock, for each `toSpare` of a round. */
  readonly #restsUntilMs = new Map<number, number>();

  constructor(batches: RepairBatches, options: LogWalkOptions) {
    this.#batches = batches;
    this.#options = options;
  }

  /** Returns where a walk for these repairs should begin. Undefined if no disk seeks, or the repairs are too few. */
  async plan(scope: RoundScope): Promise<WalkPlace | undefined> {
    const { clock, nodes } = this.#options;
    if (clock.monotonicMs() < (this.#restsUntilMs.get(scope.toSpare) ?? -Infinity)) return undefined;
    const up = (nodes?.() ?? []).filter((node) => node.state() === 'up');
    const starts = await this.#withShardsLeft(up.map(({ id }) => ({ node: id, ...logStart })));
    if (starts.length === 0) return undefined;
    const repairs = await this.#repairsByNode(scope);
    const repairsOf = ({ node }: WalkPlace): number => repairs.get(node) ?? 0;
    const stored = await this.#storedPlace();
    const places = [
      ...(await this.#withShardsLeft(stored === undefined ? [] : [stored])),
      ...starts.sort((a, b) => repairsOf(b) - repairsOf(a)),
    ];
    return places.find((place) => repairsOf(place) * lookupsPerRepair > place.shardsLeft);
  }

  /** Lets the gateways take pages for a round. */
  begin(round: string, { node, segment, offset }: WalkPlace): Promise<void> {
    return walkRow.write(this.#options.state, { round, node, segment, offset });
  }

  /** Repairs one page. Resolves with false if the round has no walk, the log is at its end, or the guide fails. */
  async step(round: RepairRound, shift: Shift): Promise<boolean> {
    const { state, clock } = this.#options;
    const startMs = clock.monotonicMs();
    const page = this.#page?.toSpare === round.toSpare ? this.#page.contentIds : await this.#takePage(round);
    if (page === undefined) return false;
    this.#page = { toSpare: round.toSpare, contentIds: page };
    const keys = page.flatMap((contentId) => round.levels.map((level) => repairKeyAt(level, contentId)));
    const rows = await inSlices(keys, maxGatheredRows, async (key): Promise<Row[]> => {
      const value = await state.get('state', key);
      return value === undefined ? [] : [{ key, value }];
    });
    // The next pass doesn't repeat this, and more urgent rows must not wait for a long stretch without repairs.
    shift.onUsefulMs?.(clock.monotonicMs() - startMs);
    const due = this.#batches.dueOf(rows.flat()).filter((repair) => isInRound(round, repair));
    const before = this.#batches.counts.repaired;
    const isDone = (await this.#batches.repair(due, { ...shift, isInLogOrder: true })) !== undefined;
    this.#tally.repairs += this.#batches.counts.repaired - before;
    if (isDone) {
      this.#tally.lookups += page.length;
      this.#page = undefined;
    }
    return true;
  }

  /**
   * Returns whether the steps since the last call were worth their lookups, with a margin for the error of the sample.
   * If not, walks rest, so that neither repairs that always fail nor a long search hold up the partitions.
   */
  judge({ toSpare }: RoundScope): boolean {
    const { lookups, repairs } = this.#tally;
    this.#tally = { lookups: 0, repairs: 0 };
    if (2 * lookupsPerRepair * repairs < lookups)
      this.#restsUntilMs.set(toSpare, this.#options.clock.monotonicMs() + restMs);
    return 2 * lookupsPerRepair * repairs > lookups;
  }

  /** Removes the position of a walk that is no longer needed. */
  async forget(): Promise<void> {
    const { state } = this.#options;
    this.#page = undefined;
    if (await state.exists('state', walkRow.key)) await state.delete('state', walkRow.key);
  }

  /** A damaged row counts as absent, because it must not keep the leader from repairing. */
  async #storedPlace(): Promise<WalkPlace | undefined> {
    try {
      return await walkRow.read(this.#options.state);
    } catch (error) {
      if (!(error instanceof CorruptRecordError)) throw error;
      this.#options.logger.info({ err: error }, 'the position of the repairs is damaged; they begin again');
      return undefined;
    }
  }

  /** Returns the contents of the next page, which are none if another process took it first. */
  async #takePage({ id }: RepairRound): Promise<ContentId[] | undefined> {
    const { state } = this.#options;
    const found = await walkRow.find(state);
    if (found?.row.round !== id) return undefined;
    const page = await this.#list(found.row, shardsPerPage);
    if (page === undefined) return undefined;
    const isMine = await tryBatch(state, {
      conditions: [essential, walkRow.unchanged(found)],
      operations: [page.next === undefined ? walkRow.delete() : walkRow.put({ ...found.row, ...page.next })],
    });
    if (!isMine) return [];
    return [...new Map(page.shards.map(({ contentId }) => [byteString(contentId), contentId])).values()];
  }

  /** Returns those places whose node lists its log, each with the number of shards that follow it. */
  async #withShardsLeft(places: readonly WalkPlace[]): Promise<(WalkPlace & Pick<LogPage, 'shardsLeft'>)[]> {
    const answers = await Promise.all(
      places.map(async (place) => {
        const shardsLeft = (await this.#list(place, 0))?.shardsLeft ?? 0;
        return shardsLeft === 0 ? [] : [{ ...place, shardsLeft }];
      }),
    );
    return answers.flat();
  }

  async #list({ node: id, segment, offset }: WalkPlace, limit: number): Promise<LogPage | undefined> {
    const { nodes, clock, logger } = this.#options;
    const node = nodes?.().find((member) => member.id === id);
    if (node?.state() !== 'up') return undefined;
    const scan: LogScan = { from: { segment, offset }, limit };
    try {
      const ms = limit === 0 ? deadlineMs.question : deadlineMs.page;
      return await withDeadline(node.storage.background.scanLog(scan), { clock, ms });
    } catch (error) {
      logger.info({ err: error, node: id }, 'a node did not list its log; repairs go on in another order');
      return undefined;
    }
  }

  /** Estimates for each node how many of the repairs have a shard on it that isn't missing. */
  async #repairsByNode(scope: RoundScope): Promise<Map<number, number>> {
    const counts = new Map<number, number>();
    for (const level of scope.levels) {
      for (const { row, weight } of await sampleLevel(this.#options.state, level)) {
        if (!this.#batches.dueOf([row]).some((repair) => isInRound(scope, repair))) continue;
        const { locator, missing } = repairRows.decode(row.value);
        for (const [index, node] of decodeLocator(locator).placement.entries()) {
          if (node !== null && !missing.includes(index)) counts.set(node, (counts.get(node) ?? 0) + weight);
        }
      }
    }
    return counts;
  }
}
