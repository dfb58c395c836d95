import type { EngineContext } from '../../engine/context.ts';
import type { Task, Turn } from '../checkpoints.ts';
import { enter } from '../control.ts';
import type { MigrationRow } from '../rows.ts';
import { groupsNow, hasMoreDisks, openMoves } from './exposure.ts';
import { neededBytes, NoRoomError, type Room } from './room.ts';
import { freedKeys, freeOrder } from './rows.ts';
import type { DiskSource, SeenDisk } from './source.ts';
import { Sweep, type SweepOrder } from './sweep.ts';
import { copies, sumOf } from './tally.ts';

/** After a sweep that has achieved nothing, a bucket rests for a multiple of the time that it took. */
const rest = { times: 10, leastMs: 5000, mostMs: 600_000 };

export interface DiskParts {
  readonly source: DiskSource;
  readonly room: Room;
  /** Returns `[gc] delay`. */
  readonly delayMs: () => number;
}

export interface DiskPlan {
  /** They come before all passes. */
  readonly tasks: readonly Task[];
  /** The buckets whose pass must wait. */
  readonly held: ReadonlySet<string>;
}

interface Situation {
  readonly seen: readonly SeenDisk[];
  readonly frees: SweepOrder['frees'];
}

/**
 * Decides what the moves from MinIO's disks do next. All buckets are counted first. Then the most endangered versions are
 * copied, whatever their bucket. With the order to free, sweeps copy the rest too; without it, a pass does once all of a bucket fits.
 */
export class DiskSchedule {
  readonly #context: EngineContext;
  readonly #parts: DiskParts;
  /** By the monotonic clock: until when a bucket rests, and for how long its running sweep has achieved nothing. */
  readonly #rests = new Map<string, { untilMs: number; fruitlessMs: number }>();
  #planned = '';

  constructor(context: EngineContext, parts: DiskParts) {
    this.#context = context;
    this.#parts = parts;
  }

  async plan(): Promise<DiskPlan> {
    const { state } = this.#context;
    const rows = await openMoves(state);
    if (rows.length === 0) return { tasks: [], held: new Set() };
    const now = await this.#situation();
    if (this.#planned !== outlineOf(now)) this.#rests.clear();
    this.#planned = outlineOf(now);
    const first = [
      ...rows.filter((row) => row.left === undefined).map((row) => this.#count(row)),
      ...this.#rescues(rows, now),
    ];
    const tasks = [...first];
    const held = new Set(first.map(({ row }) => row.bucket));
    // A bucket whose count fails must not hold up the others.
    let isCopying = first.some(({ row }) => row.error === undefined);
    for (const row of rows.filter(({ bucket }) => !held.has(bucket))) {
      const next = await this.#next(row, now);
      if (next.holdsPass || (isCopying && row.phase === 'copy')) held.add(row.bucket);
      if (next.task === undefined || (next.copies === true && isCopying)) continue;
      isCopying ||= next.copies === true && row.error === undefined;
      tasks.push(next.task);
    }
    return { tasks, held };
  }

  /** Returns whether a disk has come or gone since the last plan, or the order to free was given. */
  async isOutdated(): Promise<boolean> {
    return this.#planned !== outlineOf(await this.#situation());
  }

  async #situation(): Promise<Situation> {
    const order = await freeOrder.read(this.#context.state);
    const frees = order && { orderedMs: order.sinceMs, delayMs: this.#parts.delayMs() };
    return { seen: await this.#parts.source.seenLately(), frees };
  }

  /** Returns the sweeps for the versions that can lose the fewest disks, unless all versions are whole and alike. */
  #rescues(rows: readonly MigrationRow[], { seen, frees }: Situation): Task[] {
    const groups = rows
      .filter((row) => row.phase === 'copy' && !row.isPaused && !this.#isResting(row))
      .flatMap((row) => groupsNow(row, seen).map((group) => ({ ...group, row })))
      .filter(({ isTried }) => !isTried);
    const least = Math.min(...groups.map(({ spare }) => spare));
    if (groups.every(({ spare, parity }) => spare === least && spare === parity)) return [];
    const endangered = new Set(groups.filter(({ spare }) => spare === least).map(({ row }) => row));
    return [...endangered].map((row) => this.#sweep(row, { copiesUpTo: least, ...(frees && { frees }) }));
  }

  async #next(
    row: MigrationRow,
    { seen, frees }: Situation,
  ): Promise<{ holdsPass: boolean; task?: Task | undefined; copies?: boolean }> {
    const { left, phase, step } = row;
    const unlessResting = (task: Task): Task | undefined => (this.#isResting(row) ? undefined : task);
    if (left === undefined) return { holdsPass: true };
    if (hasMoreDisks(row, seen) && (row.isPaused || phase !== 'copy') && !this.#isResting(row))
      return { holdsPass: true, task: this.#count(row) };
    if (row.isPaused) return { holdsPass: true };
    if (frees === undefined) {
      // A bucket that is copied in part frees nothing, and takes the room of one that would fit.
      const exposed = sumOf(left.groups);
      const hasBegun = phase !== 'copy' || row.versions > 0 || row.ahead !== undefined;
      if (hasBegun || neededBytes(exposed) <= (await this.#parts.room.fittingBytes()))
        return { holdsPass: false };
      // Clients may delete enough.
      return {
        holdsPass: true,
        task:
          this.#waitForRoom(row, new NoRoomError(neededBytes(exposed))) ?? unlessResting(this.#count(row)),
      };
    }
    const isPending = ((await freedKeys.at(row.bucket).read(this.#context.state))?.pending.length ?? 0) > 0;
    if (phase === 'copy' && (left.isCramped || left.groups.some(({ isTried }) => !isTried))) {
      const task = unlessResting(this.#sweep(row, { copiesUpTo: copies.all, frees }));
      return { holdsPass: true, task, copies: true };
    }
    // A verification must list the same keys from its beginning to its end, so nothing is freed meanwhile.
    const isIdle = phase === 'verify' && step === 'done';
    if (isIdle && row.proof?.sum === undefined) return { holdsPass: true, task: verifyAgain(row) };
    if (!isPending && !(isIdle && left.versions > 0)) return { holdsPass: false };
    return { holdsPass: true, task: unlessResting(this.#sweep(row, { copiesUpTo: copies.nothing, frees })) };
  }

  /** It only reads, so no pause stops it: the verdict of `health` needs its result. */
  #count(row: MigrationRow): Task {
    return { ...this.#sweep(row, { copiesUpTo: copies.nothing }), ignoresPause: true };
  }

  #sweep(row: MigrationRow, order: SweepOrder): Task {
    return { row, ignoresPause: false, run: (turn) => this.#runSweep(turn, order) };
  }

  async *#runSweep(turn: Turn, order: SweepOrder): AsyncGenerator<void> {
    const { monotonicMs } = this.#context;
    const { bucket, left: before } = turn.checkpoints.row;
    const sweep = new Sweep({ ...this.#parts, ...turn, context: this.#context }, order);
    const own = this.#rests.get(bucket) ?? { untilMs: 0, fruitlessMs: 0 };
    this.#rests.set(bucket, own);
    const startMs = monotonicMs();
    try {
      yield* sweep.run();
    } finally {
      own.fruitlessMs = sweep.hasAdvanced ? 0 : own.fruitlessMs + monotonicMs() - startMs;
    }
    const restMs = Math.min(Math.max(rest.times * own.fruitlessMs, rest.leastMs), rest.mostMs);
    own.untilMs = sweep.hasAdvanced || before === undefined ? 0 : monotonicMs() + restMs;
    own.fruitlessMs = 0;
  }

  #isResting({ bucket }: MigrationRow): boolean {
    return this.#context.monotonicMs() < (this.#rests.get(bucket)?.untilMs ?? 0);
  }

  /** Returns undefined if the status says so already. */
  #waitForRoom(row: MigrationRow, error: NoRoomError): Task | undefined {
    return row.error === error.message
      ? undefined
      : once(row, ({ checkpoints }) => checkpoints.recordError(error));
  }
}

function outlineOf({ seen, frees }: Situation): string {
  return JSON.stringify([frees?.orderedMs, seen.map(({ state }) => state?.place)]);
}

function verifyAgain(row: MigrationRow): Task {
  return once(row, ({ checkpoints }) =>
    checkpoints.save({ ...enter(row, 'verify'), checked: 0, problems: 0 }),
  );
}

function once(row: MigrationRow, step: (turn: Turn) => Promise<void>): Task {
  async function* run(turn: Turn): AsyncGenerator<void> {
    await step(turn);
    yield;
  }
  return { row, ignoresPause: false, run };
}
