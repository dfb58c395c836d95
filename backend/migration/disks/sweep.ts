import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { readBucket } from '../../engine/read_bucket.ts';
import type { Checkpoints, Turn } from '../checkpoints.ts';
import { copyKey } from '../copy_key.ts';
import { abortLeftUploads } from '../copy_version.ts';
import { isCounted, nothing, plus } from '../progress.ts';
import type { Amount, MigrationRow } from '../rows.ts';
import { listHistories, type History, type SourceVersion } from '../source.ts';
import { hasArrived, isSame, openTransfer, readLocal, type Transfer } from '../transfer.ts';
import { endBatch, freeKeys, type KeyWork } from './free_keys.ts';
import { reasonOf, requireQuiet, requireWorkingArchive, type DiskWork } from './guards.ts';
import { lacksRoom, neededBytes, NoRoomError, noRoomText, type Room } from './room.ts';
import { copies, emptyTally, merged, sumOf, type ShardGroup, type Tally } from './tally.ts';

const keysAtOnce = 32;
const firstPageKeys = 64;
/** So much is copied at most before it is freed, unless one key is larger. */
const maxRoundBytes = 2 * 1024 ** 3;

export interface SweepOrder {
  /** See `RunningSweep`. */
  readonly copiesUpTo: number;
  /** Absent unless keys are freed. */
  readonly frees?: Pick<KeyWork, 'orderedMs'> & { readonly delayMs: number };
}

interface SweptKey {
  readonly history: History;
  /** Its versions that are only in MinIO's files. */
  exposed: readonly SourceVersion[];
  isTried: boolean;
}

/**
 * One walk through the keys of a bucket that are still in MinIO's files. It counts the versions that are only there by how many disks they
 * can lose, copies those that its order asks for, and frees the keys that may go. A key without room is left for the next sweep.
 */
export class Sweep {
  /** Whether this turn has copied or freed anything. */
  hasAdvanced = false;
  readonly #work: DiskWork & Turn & { readonly room: Room };
  readonly #order: SweepOrder;
  readonly #checkpoints: Checkpoints;
  #tally: Tally;
  #swept: Amount;
  #isHeldUp = false;
  /** Whether the copies may take the room that is otherwise left to clients. */
  #isUrgent = true;

  constructor(work: DiskWork & Turn & { readonly room: Room }, order: SweepOrder) {
    const { sweep, swept = nothing } = work.checkpoints.row;
    this.#work = work;
    this.#order = order;
    this.#checkpoints = work.checkpoints;
    this.#tally = sweep?.copiesUpTo === order.copiesUpTo ? sweep.tally : emptyTally;
    this.#swept = swept;
  }

  /** Yields after each checkpoint, where the caller may stop. */
  async *run(): AsyncGenerator<void> {
    const { context, signal, job } = this.#work;
    const { copiesUpTo, frees } = this.#order;
    const { bucket, sweep } = this.#checkpoints.row;
    if (copiesUpTo !== copies.nothing) await abortLeftUploads(context, this.#checkpoints.row);
    if (frees !== undefined) await this.#prepareFreeing();
    const { row } = await readBucket(context, { bucket, authorize: () => undefined });
    const transfer = {
      ...(await openTransfer(context, row, { signal, isUrgent: false })),
      turn: () => job.turn(signal),
    };
    let cursor = sweep?.copiesUpTo === copiesUpTo ? sweep.cursor : '';
    for await (const { histories } of listHistories(transfer.source, {
      keyMarker: cursor,
      maxKeys: firstPageKeys,
      withShards: true,
    })) {
      const isStuck = await this.#page(transfer, histories);
      // The keys behind this page hold the room. They are the first that can go, so the next sweep begins with them.
      if (isStuck) return this.#giveUp();
      cursor = histories.at(-1)?.key ?? cursor;
      await this.#save({ sweep: { copiesUpTo, cursor, tally: this.#tally } });
      if (histories.length > 0) yield;
    }
    await this.#end();
  }

  async #prepareFreeing(): Promise<void> {
    try {
      await requireQuiet(this.#work);
      await requireWorkingArchive(this.#work);
      await endBatch(this.#work, this.#checkpoints.row.bucket);
    } catch (error) {
      this.#tally = { ...this.#tally, obstacle: reasonOf(error) };
      this.#isHeldUp = true;
      // Only endangered keys are worth room that does not come back.
      this.#isUrgent = this.#order.copiesUpTo !== copies.all;
    }
  }

  /** Returns whether nothing had room while the freeing is held up. */
  async #page(transfer: Transfer, histories: readonly History[]): Promise<boolean> {
    const keys = await this.#map(histories, async (history) => ({
      history,
      exposed: await exposedOf(transfer, history),
      isTried: false,
    }));
    const freed = new Set<History>();
    let waiting = keys.filter(({ exposed }) =>
      exposed.some(({ shards }) => (shards?.spare ?? 0) <= this.#order.copiesUpTo),
    );
    const settled = keys.filter(({ exposed }) => exposed.length === 0);
    const cramped: SweptKey[] = [];
    let hasPageAdvanced = false;
    do {
      // Half of the room is left to clients.
      const roomBytes =
        waiting.length === 0 ? 0 : await this.#work.room.fittingBytes({ isUrgent: this.#isUrgent });
      const round = waiting.splice(0, roundLength(waiting, Math.min(roomBytes / 2, maxRoundBytes)));
      const fitted = await this.#map(round, (key) => this.#copy(transfer, key));
      const copied = round.filter((key, at) => fitted[at] === true && key.exposed.length === 0);
      this.hasAdvanced ||= copied.length > 0;
      const gone = await this.#free(transfer, [...settled.splice(0), ...copied]);
      for (const history of gone) freed.add(history);
      // The others of the round may have taken the room, and may have given it back by now.
      const unfit = round.filter((_, at) => fitted[at] === false);
      if (copied.length + gone.size > 0) [waiting, hasPageAdvanced] = [[...unfit, ...waiting], true];
      else cramped.push(...unfit);
    } while (waiting.length > 0);
    this.hasAdvanced ||= hasPageAdvanced;
    this.#count(
      keys.filter(({ history }) => !freed.has(history)),
      cramped,
    );
    return this.#isHeldUp && cramped.length > 0 && !hasPageAdvanced;
  }

  /** Returns false if there is no room for the key. */
  async #copy(transfer: Transfer, key: SweptKey): Promise<boolean> {
    const { room, job } = this.#work;
    key.isTried = true;
    try {
      // A key that is copied in part frees nothing, so it gets room for all its versions.
      using _room = await room.take(plus(nothing, key.exposed), { isUrgent: this.#isUrgent });
      // The pass that follows reports the versions that fail.
      const { settled } = await copyKey(transfer, key.history);
      const done = new Set(settled);
      this.#swept = plus(
        this.#swept,
        key.exposed.filter((version) => done.has(version)),
      );
      key.exposed = key.exposed.filter((version) => !done.has(version));
      job.did(key.history.versions.length);
    } catch (error) {
      if (!(error instanceof NoRoomError)) throw error;
      return false;
    }
    await this.#checkpoints.saveProgressIfDue({ swept: this.#swept });
    return true;
  }

  async #free(transfer: Transfer, keys: readonly SweptKey[]): Promise<ReadonlySet<History>> {
    const { frees } = this.#order;
    const { context, job, signal, room } = this.#work;
    const nowMs = context.state.timeMs();
    if (frees === undefined || nowMs === undefined || keys.length === 0) return new Set();
    const work = {
      ...this.#work,
      transfer,
      ...frees,
      deletedUntilMs: nowMs - frees.delayMs,
      turn: () => job.turn(signal),
    };
    // Freed keys are never listed again, so their count must not be lost.
    if (this.#swept !== this.#checkpoints.row.swept) await this.#save({});
    const { freed, obstacle, isHeldUp } = await freeKeys(
      work,
      keys.map(({ history }) => history),
    );
    if (obstacle !== undefined) this.#tally = { ...this.#tally, obstacle };
    this.#isHeldUp ||= isHeldUp;
    room.hasGrown();
    return freed;
  }

  #count(kept: readonly SweptKey[], cramped: readonly SweptKey[]): void {
    const tally = this.#tally;
    const versions = kept.flatMap(({ history }) => history.versions);
    const sizes = kept.map(({ history, exposed }) => ({
      key: history.key,
      bytes: neededBytes(plus(nothing, exposed)),
    }));
    this.#tally = {
      ...tally,
      ...plus(tally, versions),
      parity: versions.reduce(
        (most, { shards, sizeBytes }) => Math.max(most, sizeBytes > 0 ? (shards?.parity ?? 0) : 0),
        tally.parity,
      ),
      groups: merged([...tally.groups, ...kept.flatMap(groupsOf)]),
      largest: sizes.reduce((most, one) => (one.bytes > (most?.bytes ?? 0) ? one : most), tally.largest),
      isCramped: tally.isCramped || cramped.length > 0,
    };
  }

  #giveUp(): Promise<void> {
    const { left = emptyTally } = this.#checkpoints.row;
    const { isCramped, obstacle } = this.#tally;
    this.hasAdvanced = false;
    return this.#save({ sweep: undefined, left: { ...left, isCramped, obstacle } });
  }

  #end(): Promise<void> {
    const { row } = this.#checkpoints;
    const left = this.#tally;
    const listed = (isCounted(row) ? row.listed : undefined) ?? sumOf([left]);
    const exposed = sumOf(left.groups);
    this.#swept = {
      versions: Math.max(0, listed.versions - exposed.versions),
      bytes: Math.max(0, listed.bytes - exposed.bytes),
    };
    return this.#save({ sweep: undefined, left, listed });
  }

  #save(changes: Partial<MigrationRow>): Promise<void> {
    const all = { ...changes, swept: this.#swept, error: this.#errorAfter(changes) };
    return this.#order.copiesUpTo === copies.nothing
      ? this.#checkpoints.save(all)
      : this.#checkpoints.saveProgress(all);
  }

  /** Returns why the move waits for room, if it does. */
  #errorAfter({ left }: Partial<MigrationRow>): string | undefined {
    const { error } = this.#checkpoints.row;
    if (this.hasAdvanced) return undefined;
    if (left?.isCramped !== true || this.#order.frees === undefined)
      return lacksRoom(error) ? error : undefined;
    if (left.obstacle !== undefined)
      return noRoomText(`more copies until MinIO's files can be freed. ${left.obstacle}`);
    const { key = '', bytes = 0 } = left.largest ?? {};
    return noRoomText(
      `the key ${JSON.stringify(key)}, whose versions need ${readableBytes(bytes)} at once; add space, or delete some of them or other objects. A key with a deleted version keeps its room for [gc] delay`,
    );
  }

  #map<Item, Result>(items: readonly Item[], work: (item: Item) => Promise<Result>): Promise<Result[]> {
    return this.#work.job.map(items, { lanes: keysAtOnce, signal: this.#work.signal }, work);
  }
}

/** Returns the versions whose only copy is in MinIO's files. */
async function exposedOf(transfer: Transfer, { key, versions }: History): Promise<readonly SourceVersion[]> {
  if (versions.length === 1 && !(await hasArrived(transfer, key))) return versions;
  const exposed: SourceVersion[] = [];
  for (const version of versions) {
    const local = await readLocal(transfer, version);
    const isSafe =
      local === 'deleted' || (local !== undefined && local.isAtSource !== true && isSame(local, version));
    if (!isSafe) exposed.push(version);
  }
  return exposed;
}

function roundLength(waiting: readonly SweptKey[], mostBytes: number): number {
  let bytes = 0;
  const fitting = waiting.findIndex(({ exposed }) => (bytes += plus(nothing, exposed).bytes) > mostBytes);
  return fitting < 0 ? waiting.length : Math.max(1, fitting);
}

function groupsOf({ exposed, isTried }: SweptKey): ShardGroup[] {
  return exposed.flatMap(({ shards, sizeBytes }) => {
    if (shards === undefined) return [];
    const { set, disks, absent, parity, spare } = shards;
    return { set, disks, absent, parity, spare, isTried, versions: 1, bytes: sizeBytes };
  });
}
