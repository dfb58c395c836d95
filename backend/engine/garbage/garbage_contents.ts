import type { Job } from '../../../base/async/job.ts';
import { given } from '../../../base/given.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { beforePartition, partitionCount, partitionOf } from '../../jobs/partitions.ts';
import { awaitArchived, longestHoldMs } from '../../state/archive_hold.ts';
import type { Row } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { readsOfGateways } from '../content/shared_reads.ts';
import { sameMs } from '../store_time.ts';
import { contentIdOfDeleted, deletedKey, deletedPrefix } from '../rows/row_keys.ts';
import { decodeDeleted } from '../rows/deleted_row.ts';
import { shareBefore } from './backlogs.ts';
import { ContentRemoval } from './content_removal.ts';
import { mayWork } from '../engine_job.ts';
import { GarbageAges } from './garbage_ages.ts';
import { isInTier, measure, noteSizes, type DeletedContent, type MeasuredContent } from './garbage_sizes.ts';
import { scarceDelayMs, type EarlyStep, type ScarceSpace } from './scarce_space.ts';

const rowsPerPage = 1000;
/** Removals in a later page that show a backlog. After an interrupted pass, the first page may have none of it. */
const backlogPerPage = 100;
/**
 * Share of the limit to which kept garbage is reduced once it exceeds the limit. Otherwise, every pass would have to
 * remove a little.
 */
const refill = 0.9;
const heldStepMs = 60_000;
/** Number of steps into which the delay is divided to find the oldest garbage. */
const stepsPerDelay = 50_000;

/** Garbage that is kept because the last metadata backup references it. Inline content isn't: the backup contains it. */
export interface GarbageHold {
  /**
   * Content deleted at or after this time is kept. Milliseconds since 1970, by the store's clock
   * (`GlobalState.timeMs`).
   */
  readonly sinceMs: number;
  /** The old copies of recoded objects are also kept from this time on, for the oldest backup that a schedule retains. */
  readonly recodedSinceMs?: number | undefined;
  /** Above this number of bytes, the oldest content is removed. Only what `yieldsToSpace` counts. */
  readonly limitBytes: number;
}

interface ContentSweepOptions extends LeasedRun {
  /** Minimum time between the deletion of content and the removal of its bytes. */
  readonly delayMs: number;
  /** Lower limit of that time, in which other gateways list their reads. Default: 0. */
  readonly leastDelayMs?: number;
  readonly job?: Job;
  /** Whether space is scarce. Clients then gain more from the space than they lose by the work. Default: false. */
  readonly isUrgent?: boolean;
  /** Asked when the archive on the disks is stuck. Absent: space is never scarce. */
  readonly space?: Pick<ScarceSpace, 'check'> | undefined;
  readonly hold?: GarbageHold | undefined;
  /** What may be removed before the delay has passed. Absent: nothing. */
  readonly early?: EarlyStep | undefined;
  /**
   * Has all gateways call `sweepPart` for these parts. Resolves with false if the pass must end. Absent: the pass works
   * alone.
   */
  readonly share?: (parts: readonly SweepPart[]) => Promise<boolean>;
}

/** Part of a pass that any gateway can do, because it needs no knowledge of other garbage. */
export interface SweepPart {
  /** The first partition, and the one after the last. */
  readonly from: number;
  readonly to: number;
  /** Content that was deleted before this time isn't kept for the backup. The leader finds it from all garbage. */
  readonly releasedBeforeMs?: number | undefined;
}

export interface SweepResult {
  /**
   * Time for which further passes have nothing to do, as far as the rows show: 0 if something was due, because its removal
   * may have failed.
   */
  readonly restMs: number;
  /** Time that was spent on reading the rows of garbage that stays, and on removals that failed. */
  readonly fruitlessMs: number;
  /** Whether something was removed before the delay had passed. */
  readonly hasFreedEarly: boolean;
}

/**
 * One pass of garbage collection, which decides what deleted content is removed now. Whatever fails is tried again in the
 * next pass. Other gateways help to remove a large backlog. The pass then reads all that is left itself, so the limit of the
 * hold and the choice of the oldest garbage apply to the whole store.
 */
export class ContentSweep {
  readonly #context: EngineContext;
  readonly #options: ContentSweepOptions;
  readonly #removal: ContentRemoval;
  /** Garbage that is due, but held for the backup. */
  readonly #held = new GarbageAges(heldStepMs);
  /** Garbage that may be removed early, by the disk that it uses. `held` is the part that the backup references. */
  readonly #young: { readonly inline: GarbageAges; readonly stored: GarbageAges; readonly held: GarbageAges };
  /** Shortest time until a row that this pass has read is due. */
  #restMs = Infinity;
  /** Content that was deleted before this time exceeds the limit of the hold, and isn't kept for the backup. */
  #releasedBeforeMs = -Infinity;
  #fruitlessMs = 0;
  #hasFreedEarly = false;
  #isStopped = false;
  /** Whether this pass has stopped waiting for an archive that is stuck. */
  #hasLeftArchive = false;

  constructor(context: EngineContext, options: ContentSweepOptions) {
    this.#context = context;
    this.#options = options;
    const job = options.isUrgent === true ? undefined : options.job;
    this.#removal = new ContentRemoval(context, { signal: options.signal, job });
    const stepMs = Math.ceil(options.delayMs / stepsPerDelay);
    this.#young = {
      inline: new GarbageAges(stepMs),
      stored: new GarbageAges(stepMs),
      held: new GarbageAges(stepMs),
    };
  }

  async run(): Promise<SweepResult> {
    const { hold, early } = this.#options;
    await this.#eachPage((garbage) => this.#freeDueAndCountRest(garbage), { isShared: true });
    if (hold !== undefined) await this.#freeExcess(hold);
    if (early !== undefined) await this.#freeEarly(early);
    return { restMs: this.#restMs, fruitlessMs: this.#fruitlessMs, hasFreedEarly: this.#hasFreedEarly };
  }

  /** Removes what is due in some partitions. Resolves with false if it was interrupted. */
  async sweepPart(part: SweepPart): Promise<boolean> {
    const { releasedBeforeMs } = part;
    await this.#eachPage(
      (garbage) =>
        releasedBeforeMs === undefined
          ? this.#freeDueAndCountRest(garbage)
          : this.#freeBefore(garbage, releasedBeforeMs),
      { part },
    );
    return !this.#isStopped && !this.#options.signal.aborted;
  }

  async #freeDueAndCountRest(garbage: readonly DeletedContent[]): Promise<number> {
    const free: DeletedContent[] = [];
    const undecided: DeletedContent[] = [];
    for (const content of garbage) {
      const leftMs = this.#leftMs(content, this.#options.delayMs);
      this.#restMs = Math.max(0, Math.min(this.#restMs, leftMs));
      if (leftMs <= 0 && !this.#isAfterBackup(content)) free.push(content);
      else if (leftMs <= 0 || this.#mayGoEarly(content)) undecided.push(content);
    }
    const kept: MeasuredContent[] = [];
    for (const content of await measure(this.#context, undecided)) {
      const isNeeded = !content.isInline && this.#isAfterBackup(content);
      (this.#isDue(content) && !isNeeded ? free : kept).push(content);
    }
    for (const content of kept) this.#count(content);
    const freed = await this.#free(free);
    await noteSizes(this.#context, kept);
    return freed;
  }

  #count(content: MeasuredContent): void {
    if (!yieldsToSpace(content)) return;
    const { storedMs, sizeBytes, isInline } = content;
    if (!isInline && this.#isAfterBackup(content)) {
      this.#young.held.add(storedMs, sizeBytes);
      if (this.#isDue(content)) this.#held.add(storedMs, sizeBytes);
    }
    if (!this.#isDue(content)) this.#young[isInline ? 'inline' : 'stored'].add(storedMs, sizeBytes);
  }

  /** Removes the oldest of what is held for the backup, if it takes too much space. */
  async #freeExcess({ limitBytes }: GarbageHold): Promise<void> {
    // While content waits for space, what isn't due yet counts too, so that the oldest still goes first.
    const held = this.#options.early?.scarce.has('content') === true ? this.#young.held : this.#held;
    if (held.totalBytes <= limitBytes || this.#options.signal.aborted) return;
    const excessMs = held.excessBefore(limitBytes * refill);
    this.#context.logger.warn(
      { deletedBefore: new Date(excessMs).toISOString(), limitBytes },
      'removing deleted content that the last backup of the metadata names, because it takes too much space: make a new backup',
    );
    this.#releasedBeforeMs = excessMs;
    await this.#eachPage((garbage) => this.#freeBefore(garbage, excessMs), { isShared: true });
  }

  async #freeBefore(garbage: readonly DeletedContent[], releasedBeforeMs: number): Promise<number> {
    const released = garbage.filter((content) => content.storedMs < releasedBeforeMs && this.#isDue(content));
    return this.#free((await measure(this.#context, released)).filter(yieldsToSpace));
  }

  /** Removes the oldest share of the garbage that uses a disk with scarce space. */
  async #freeEarly({ scarce, share }: EarlyStep): Promise<void> {
    const { inline, stored } = this.#young;
    const oldest = (ages: GarbageAges): number => ages.excessBefore(ages.totalBytes * (1 - share));
    const inlineMs = scarce.has('inline') || scarce.has('metadata') ? oldest(inline) : -Infinity;
    // Other content has only small rows in the metadata. For their space it goes last, because a restore needs it.
    const takesStored = scarce.has('content') || (scarce.has('metadata') && inline.totalBytes === 0);
    const unheldMs = Math.max(this.#options.hold?.sinceMs ?? Infinity, this.#releasedBeforeMs);
    const storedMs = takesStored ? Math.min(oldest(stored), unheldMs) : -Infinity;
    if (Math.max(inlineMs, storedMs) === -Infinity) return;
    let newestMs = -Infinity;
    await this.#eachPage(async (garbage) => {
      const chosen = garbage.filter(
        (content) =>
          content.isInline !== undefined &&
          yieldsToSpace(content) &&
          content.storedMs < (content.isInline ? inlineMs : storedMs) &&
          this.#mayGoEarly(content),
      );
      for (const content of chosen)
        if (content.isInline === false) newestMs = Math.max(newestMs, content.storedMs);
      const freed = await this.#free(chosen);
      if (freed > 0) this.#hasFreedEarly = true;
      return freed;
    });
    // Backups and archives contain inline content, so its removal takes nothing from a restore.
    if (newestMs === -Infinity) return;
    this.#context.logger.warn(
      { restoreFrom: new Date(newestMs + 1).toISOString() },
      'freed the oldest deleted content early, because free space is scarce: a restore of the metadata reaches back only to restoreFrom',
    );
  }

  /**
   * Calls `visit` for each page of rows. It resolves with the number of contents that it has removed.
   * @param scope `isShared`: whether `sweepPart` does the same as `visit`, so that other gateways can help
   */
  async #eachPage(
    visit: (garbage: readonly DeletedContent[]) => Promise<number>,
    scope: { readonly part?: SweepPart; readonly isShared?: boolean } = {},
  ): Promise<void> {
    const { state, monotonicMs } = this.#context;
    const { part } = scope;
    let mayShare = scope.isShared === true;
    let startAfter = part && deletedKey(beforePartition(part.from));
    do {
      const askedMs = monotonicMs();
      const request = { table: 'objects', prefix: deletedPrefix(), limit: rowsPerPage } as const;
      const page = await state.scan({ ...request, ...given({ startAfter }) });
      const readMs = monotonicMs() - askedMs;
      if (this.#isStopped || !(await mayWork(this.#options))) {
        this.#stop();
        return;
      }
      const all = page.items.flatMap(garbageOf);
      const garbage = all.filter(({ contentId }) => partitionOf(contentId) < (part?.to ?? partitionCount));
      const freed = await visit(garbage);
      this.#options.job?.did(freed);
      // Weighed by a full page, so that one slow answer about a few rows doesn't cause a long pause.
      this.#fruitlessMs += (readMs * (garbage.length - freed)) / rowsPerPage;
      const [first, last] = [garbage.at(0), garbage.at(-1)];
      if (part === undefined && page.next !== undefined && first !== undefined && last !== undefined) {
        this.#options.job?.reached(shareBefore(last.contentId));
        if (mayShare && (startAfter === undefined || freed >= backlogPerPage))
          mayShare = !(await this.#shareIfLarge({ freed, first: first.contentId, last: last.contentId }));
      }
      startAfter = garbage.length < all.length ? undefined : page.next;
    } while (startAfter !== undefined);
  }

  /** Shares what follows a page, if that page suggests a large backlog. Returns whether it did. */
  async #shareIfLarge(page: {
    readonly freed: number;
    readonly first: Uint8Array;
    readonly last: Uint8Array;
  }): Promise<boolean> {
    const { share } = this.#options;
    const backlog = page.freed / (shareBefore(page.last) - shareBefore(page.first));
    // Each part costs a few writes, so it should have a page of work.
    const count = Math.min(Math.floor(backlog / rowsPerPage), partitionCount);
    const bound = (at: number): number => Math.floor((at * partitionCount) / count);
    const releasedBeforeMs = this.#releasedBeforeMs === -Infinity ? undefined : this.#releasedBeforeMs;
    const parts = Array.from({ length: count }, (_, at) => ({
      from: bound(at),
      to: bound(at + 1),
      releasedBeforeMs,
    })).filter(({ to }) => to > partitionOf(page.last));
    if (share === undefined || parts.length < 2 || this.#isStopped) return false;
    if (!(await share(parts))) this.#stop();
    return true;
  }

  #stop(): void {
    this.#isStopped = true;
    this.#restMs = 0;
  }

  /** Removes the content, except what the archive or a running read still needs. */
  async #free(garbage: readonly DeletedContent[]): Promise<number> {
    const { job, isUrgent = false } = this.#options;
    const { state, reads } = this.#context;
    const archived = await this.#archivedOf(garbage);
    if (archived.length === 0) return 0;
    // No read of this content can begin any more, and those that run have had the time to be listed.
    const elsewhere = await readsOfGateways(state, state.timeMs() ?? -Infinity);
    const left = archived.filter(({ contentId }) => !elsewhere.has(contentId));
    let total = 0;
    while (left.length > 0 && !this.#isStopped) {
      // Beside clients, a whole page could outlast the lease, a pause or a halt.
      const step = left.splice(0, isUrgent || job === undefined ? rowsPerPage : job.atOnce(rowsPerPage));
      const startMs = this.#context.monotonicMs();
      const freed = await this.#removal.free(step.filter(({ contentId }) => !reads.has(contentId)));
      if (freed === 0) this.#fruitlessMs += this.#context.monotonicMs() - startMs;
      total += freed;
      if (left.length > 0 && !(await mayWork(this.#options))) this.#stop();
    }
    return total;
  }

  /** Leaves out what a recovery from the archive on the disks would still take for live content. */
  async #archivedOf(garbage: readonly DeletedContent[]): Promise<DeletedContent[]> {
    if (garbage.length === 0) return [];
    const { state, logger } = this.#context;
    const { signal, space } = this.#options;
    const newestMs = Math.max(...garbage.map(({ storedMs }) => storedMs));
    const { beforeMs, stuckMs } = await awaitArchived(state, { newestMs, signal });
    const isOverdue =
      stuckMs >= longestHoldMs.usual ||
      (stuckMs >= longestHoldMs.scarce && space !== undefined && (await space.check()).size > 0);
    const archived = garbage.filter(({ storedMs }) => storedMs < beforeMs);
    if (!isOverdue) return archived;
    const held = garbage.filter(({ storedMs }) => storedMs >= beforeMs);
    const released = (await measure(this.#context, held)).filter(yieldsToSpace);
    if (released.length > 0 && !this.#hasLeftArchive) {
      this.#hasLeftArchive = true;
      logger.warn(
        { stuckMs },
        "freeing deleted content that the archive on the disks still names, because the archive is stuck: see 's3d admin health'",
      );
    }
    return [...archived, ...released];
  }

  #isAfterBackup({ storedMs, isRecoded }: DeletedContent): boolean {
    const { sinceMs = Infinity, recodedSinceMs = Infinity } = this.#options.hold ?? {};
    return storedMs >= sinceMs || (isRecoded === true && storedMs >= recodedSinceMs);
  }

  #isDue(content: DeletedContent): boolean {
    return this.#leftMs(content, this.#options.delayMs) <= 0;
  }

  #mayGoEarly(content: DeletedContent): boolean {
    const { early } = this.#options;
    if (early === undefined || content.storedMs > early.untilMs) return false;
    return this.#leftMs(content, scarceDelayMs) <= 0 && !early.isRead(content.contentId);
  }

  /**
   * Returns the time until the delay has passed, both by the wall clock and by the store's time. So a single wrong clock
   * can't cause an early removal. A deletion in the future was recorded by a clock that was wrong then, and counts as
   * past.
   */
  #leftMs({ deletedMs, storedMs, isUrgent }: DeletedContent, usualMs: number): number {
    const { clock, state } = this.#context;
    const { leastDelayMs = 0 } = this.#options;
    const delayMs = Math.max(isUrgent === true ? Math.min(usualMs, scarceDelayMs) : usualMs, leastDelayMs);
    // While the store's time isn't known, nothing is due.
    const storeMs = state.timeMs() ?? -Infinity;
    return Math.max(delayMs - Math.abs(clock() - deletedMs), storedMs + delayMs - storeMs - sameMs);
  }
}

/**
 * Returns whether a lack of space may shorten the delay and the hold of measured garbage. Content in a tier takes no space
 * here. Nobody has deleted a moved object, so a restore must find its old copy, unless that is in the metadata itself.
 */
function yieldsToSpace(content: DeletedContent): boolean {
  return content.isInline === true || (content.isMoved !== true && !isInTier(content));
}

function garbageOf({ key, value }: Row): DeletedContent[] {
  const contentId = contentIdOfDeleted(key);
  if (contentId === undefined) return [];
  const deleted = decodeDeleted(value);
  return [{ contentId, deletedKey: key, value, ...deleted, storedMs: deleted.storedMs ?? deleted.deletedMs }];
}
