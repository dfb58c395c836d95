import type { Operation } from '../../database.ts';
import type { Entry } from '../../raft/types.ts';
import { commandForms } from '../../wire/command.ts';
import type { ArchiveFiles } from './archive_files.ts';
import { ArchiveDamagedError, ArchiveRefusedError, ArchiveUnavailableError } from './archive_store.ts';
import { writeBase, type PartCheck } from './bases.ts';
import { catalogOf, currentPeriod, timeText, type Base, type Catalog, type Segment } from './catalog.ts';
import { decodeLogPage, type LogPage, type LogPosition } from './feed_messages.ts';
import { expiredFiles } from './prune.ts';
import {
  firstSegment,
  joinSegments,
  nextSegment,
  readSegment,
  writeSegment,
  type SegmentContents,
  type SegmentHead,
} from './segments.ts';

/** The `LogFeed` of the current leader. A base must not delay the pages that are requested meanwhile. */
export interface ArchiveSource {
  begin(): Promise<LogPosition>;
  page(after: number): AsyncIterable<Uint8Array>;
  base(signal?: AbortSignal): AsyncIterable<Uint8Array>;
}

export interface ArchiverOptions {
  readonly files: ArchiveFiles;
  readonly source: ArchiveSource;
  /** How far back the archive must reach. A function is asked each time before files are deleted. */
  readonly windowMs: number | (() => Promise<number>);
  readonly baseIntervalMs: number;
  /** Whether a restore can do without a change. Entries that have only such changes don't end idleness. Default: none. */
  readonly isRoutine?: (operation: Operation) => boolean;
  /** Receives messages for the operator. */
  readonly report: (line: string) => void;
}

/** If the leader's clock goes back by more than this, a new chain begins, because times in a chain can't go back. */
const maxClockStepMs = 5000;
/** Number of segments that are tried at the start, to learn whose archive it is. */
const maxDamagedSegments = 100;
/** Limits of the routine entries that wait in memory. A replica keeps many more, so the next archiver still finds them. */
const maxWaiting = { entries: 2000, bytes: 1024 * 1024 };

/**
 * The steps of archiving. All progress is in the archive's files, so the process may be killed at any time. One
 * `copyLog` may run at the same time as one `takeBase` or `prune`.
 */
export class Archiver {
  readonly #options: ArchiverOptions;
  /** The newest segment; undefined if a new chain must begin. */
  #tail: SegmentHead | undefined;
  /** Routine entries after `#tail`, which the next segment will begin with. */
  #waiting: SegmentContents | undefined;
  #covered: Pick<Segment, 'last' | 'untilMs'> | undefined;
  #chain: number;
  /** Latest reading of the leader's clock; 0 until the database was found to continue the archive. */
  #leaderMs = 0;
  #base: Base | undefined;
  /** End of the last period that can be restored, until the gap after it is reported. */
  #gapAfterMs: number | undefined;

  private constructor(options: ArchiverOptions, catalog: Catalog) {
    this.#options = options;
    this.#chain = Math.max(catalog.segments.at(-1)?.chain ?? 0, catalog.bases.at(-1)?.chain ?? 0);
    this.#base = currentPeriod(catalog)?.bases.at(-1);
    this.#covered = catalog.periods.at(-1)?.segments.at(-1);
    if (this.#base === undefined) this.#gapAfterMs = catalog.periods.at(-1)?.untilMs;
  }

  /** @throws ArchiveRefusedError if the archive belongs to another cluster, or if its owner can't be read */
  static async open(options: ArchiverOptions): Promise<Archiver> {
    const catalog = catalogOf(await options.files.store.list());
    const archiver = new Archiver(options, catalog);
    let damage: ArchiveDamagedError | undefined;
    for (const segment of catalog.segments.slice(-maxDamagedSegments).reverse()) {
      try {
        archiver.#tail = (await readSegment(options.files, segment)).head;
        break;
      } catch (error) {
        if (!(error instanceof ArchiveDamagedError)) throw error;
        damage = error;
      }
    }
    if (damage === undefined) return archiver;
    if (archiver.#tail === undefined) throw damage;
    archiver.#endChain(damage.message);
    return archiver;
  }

  get needsBase(): boolean {
    if (this.#tail === undefined) return false;
    if (this.#base?.chain !== this.#tail.chain) return true;
    return this.#tail.untilMs - this.#base.timeMs >= this.#options.baseIntervalMs;
  }

  /** The latest time that the current chain can restore; undefined until its log has reached its newest base. */
  get restorableUntilMs(): number | undefined {
    if (this.#tail === undefined || this.#base?.chain !== this.#tail.chain) return undefined;
    const { untilMs, last } = this.#tail;
    return untilMs >= this.#base.timeMs && last >= this.#base.index ? untilMs : undefined;
  }

  /** The last entry that can be restored, and the time until which only routine entries follow it. */
  get covered(): Pick<Segment, 'last' | 'untilMs'> | undefined {
    return this.#covered;
  }

  /**
   * Copies all entries that are committed now. Resolves with their number and size.
   * @param idleMs if there are none but routine ones, that is recorded only when the newest segment is at least this old
   * @throws ArchiveRefusedError if the database does not continue the archive's history
   */
  async copyLog(idleMs = 0): Promise<{ readonly entries: number; readonly bytes: number }> {
    const firstChain = this.#chain;
    const copied = { entries: 0, bytes: 0 };
    let goal: number | undefined;
    for (;;) {
      const tail = (this.#tail ??= await this.#beginChain());
      const read = this.#waiting?.head ?? tail;
      const page = await this.#page(read);
      const next = nextSegment(read, page);
      const reason = reasonForNewChain(next, page);
      if (reason !== undefined) {
        this.#endChain(reason);
        if (tail.chain !== firstChain)
          throw new ArchiveUnavailableError(`the new chain ended too: ${reason}`);
        continue;
      }
      goal ??= page.commit;
      const segment = this.#waiting === undefined ? next : joinSegments(this.#waiting, next);
      const mayWait = idleMs > 0 && page.askedMs - tail.untilMs < idleMs && this.#isIdle(segment, page);
      if (mayWait && this.restorableUntilMs !== undefined) {
        this.#waiting = segment;
        this.#covered = { last: tail.last, untilMs: segment.head.untilMs };
        return copied;
      }
      await writeSegment(this.#options.files, segment);
      this.#tail = segment.head;
      this.#waiting = undefined;
      if (this.restorableUntilMs !== undefined) this.#covered = segment.head;
      copied.entries += page.entries.length;
      copied.bytes += bytesOf(page.entries);
      if (segment.head.last >= goal) return copied;
    }
  }

  /**
   * Adds a base to the current chain.
   * @param admit is asked before each part, and throws to give the base up
   */
  async takeBase(signal?: AbortSignal, admit?: PartCheck): Promise<void> {
    const { files, source, report } = this.#options;
    const base = await writeBase(files, { chain: this.#chain, pieces: source.base(signal), admit });
    this.#base = base;
    report(`base at entry ${base.index}, ${timeText(base.timeMs)} (chain ${base.chain})`);
    if (this.#gapAfterMs === undefined || base.chain !== this.#tail?.chain) return;
    if (this.#gapAfterMs < base.timeMs) {
      report(
        `warning: times between ${timeText(this.#gapAfterMs)} and ${timeText(base.timeMs)} can't be restored`,
      );
    }
    this.#gapAfterMs = undefined;
  }

  /** Deletes the files that only times before the window need. */
  async prune(signal?: AbortSignal): Promise<void> {
    const { files, windowMs: window, report } = this.#options;
    const windowMs = typeof window === 'number' ? window : await window();
    const catalog = catalogOf(await files.store.list());
    // Both this clock and the leader's must have passed the window, so one that is ahead deletes nothing early.
    const cutoffMs = Math.min(Date.now(), this.#leaderMs) - windowMs;
    const names = expiredFiles(catalog, cutoffMs);
    for (const name of names) {
      if (signal?.aborted === true) return;
      await files.store.delete(name);
    }
    if (names.length > 0) report(`deleted ${names.length} files from before ${timeText(cutoffMs)}`);
  }

  #isIdle({ head, entries }: SegmentContents, page: LogPage): boolean {
    const { isRoutine } = this.#options;
    if (isRoutine === undefined) return entries.length === 0;
    return (
      head.last >= page.commit &&
      entries.length <= maxWaiting.entries &&
      bytesOf(entries) <= maxWaiting.bytes &&
      page.entries.every(
        ({ type, data }) => type === 'command' && commandForms.decode(data).batch.operations.every(isRoutine),
      )
    );
  }

  async #page(tail: SegmentHead): Promise<LogPage> {
    const { files, source } = this.#options;
    const page = decodeLogPage(Buffer.concat(await Array.fromAsync(source.page(tail.last))));
    files.checkDatabase(page.database);
    if (hasDiverged(tail, page)) {
      throw new ArchiveRefusedError(
        `the database does not have entry ${tail.last} of ${files.store.location}: it was started from an older copy of its disks; ` +
          'archive it to a new directory or prefix',
      );
    }
    this.#leaderMs = page.askedMs;
    return page;
  }

  async #beginChain(): Promise<SegmentHead> {
    const { files, source } = this.#options;
    const position = await source.begin();
    files.checkDatabase(position.database);
    this.#leaderMs = position.timeMs;
    const segment = firstSegment(this.#chain + 1, position);
    await writeSegment(files, segment);
    this.#chain++;
    return segment.head;
  }

  #endChain(reason: string): void {
    this.#gapAfterMs ??= this.#tail?.untilMs;
    this.#tail = undefined;
    this.#waiting = undefined;
    this.#options.report(`warning: ${reason}; taking a new base`);
  }
}

function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}

/** Returns whether the page that follows a segment shows that the database has another log than the archive. */
export function hasDiverged({ last, lastEntry }: SegmentHead, { commit, previous }: LogPage): boolean {
  if (previous === undefined) return commit < last;
  if (previous.term !== lastEntry.term) return true;
  return previous.crc !== undefined && lastEntry.crc !== undefined && previous.crc !== lastEntry.crc;
}

function reasonForNewChain(
  { head, stepBackMs }: ReturnType<typeof nextSegment>,
  page: LogPage,
): string | undefined {
  if (page.previous === undefined)
    return `the log was compacted past entry ${head.after}, where the archive ends`;
  if (stepBackMs > maxClockStepMs) return `the leader's clock went back by ${Math.round(stepBackMs / 1000)}s`;
  return undefined;
}
