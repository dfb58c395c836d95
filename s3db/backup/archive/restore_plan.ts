import { ArchiveRefusedError, type ArchiveStore } from './archive_store.ts';
import {
  catalogOf,
  currentPeriod,
  describePeriods,
  timeText,
  type Base,
  type Catalog,
  type Period,
  type Segment,
} from './catalog.ts';

export interface RestoreRequest {
  /** Wall-clock time in milliseconds since 1970, or the end of the archive. */
  readonly to: number | 'latest';
  /** The chain to use if a clock that went back has put the time into several. */
  readonly chain?: number | undefined;
  /** Whether to accept an archive whose history was ended by a restore. */
  readonly again?: boolean | undefined;
}

/** The files that give the state at a time. */
export interface RestorePlan {
  readonly timeMs: number;
  readonly base: Base;
  readonly segments: readonly Segment[];
  /** Whether the segments' entries after `timeMs` are replayed too. */
  readonly takesAll?: true;
}

/**
 * Chooses the newest base before a time, and the segments between the two.
 * @throws ArchiveRefusedError
 */
export async function planRestore(store: ArchiveStore, request: RestoreRequest): Promise<RestorePlan> {
  const catalog = await readCatalog(store);
  const period = choosePeriod(catalog, request);
  // If the archive has grown since the restore, that was a trial on other machines.
  if (request.again !== true && catalog.restoredMs > (catalog.segments.at(-1)?.untilMs ?? 0)) {
    throw new ArchiveRefusedError(
      `${store.location} holds the history before the restore at ${timeText(catalog.restoredMs)}: it lacks all that was written since, ` +
        "and after 's3d admin audit resume' the content of its objects may be gone; give -again to use it all the same",
    );
  }
  return planIn(period, request.to === 'latest' ? period.untilMs : request.to);
}

/**
 * Like `planRestore`, for an archive that may have lost files. For `latest`, it takes the last period with all its
 * entries, even if files follow after a gap.
 * @throws ArchiveRefusedError
 */
export function planRecovery(catalog: Catalog, request: RestoreRequest): RestorePlan {
  const period = catalog.periods.at(-1);
  if (period === undefined)
    throw new ArchiveRefusedError('it has no complete snapshot that the log continues');
  if (request.to !== 'latest') return planIn(choosePeriod(catalog, request), request.to);
  const { timeMs, base } = planIn(period, period.untilMs);
  const segments = period.segments.filter(({ after, last }) => last > Math.max(after, base.index));
  return { timeMs, base, segments, takesAll: true };
}

function planIn(period: Period, timeMs: number): RestorePlan {
  const base = period.bases.findLast((one) => one.timeMs <= timeMs);
  if (base === undefined) throw new Error('a period begins with a base');
  const end = period.segments.findIndex(({ untilMs }) => untilMs >= timeMs);
  const segments = period.segments.filter(
    ({ after, last }, at) => at === end || (at < end && last > Math.max(after, base.index)),
  );
  return { timeMs, base, segments };
}

/** @throws ArchiveRefusedError if nothing can be restored from the store */
export async function readCatalog(store: ArchiveStore): Promise<Catalog> {
  const catalog = catalogOf(await store.list());
  if (catalog.periods.length > 0) return catalog;
  const isEmpty = catalog.segments.length === 0 && catalog.bases.length === 0;
  throw new ArchiveRefusedError(
    isEmpty
      ? `there is no archive in ${store.location}`
      : `${store.location} has no complete base that the log continues`,
  );
}

function choosePeriod(catalog: Catalog, { to, chain }: RestoreRequest): Period {
  const current = currentPeriod(catalog);
  const [period, another] = catalog.periods
    .filter((one) => (to === 'latest' ? one === current : one.fromMs <= to && to <= one.untilMs))
    .filter((one) => chain === undefined || one.chain === chain);
  if (period !== undefined && (another === undefined || chain !== undefined)) return period;
  const time = to === 'latest' ? 'the end of the archive' : timeText(to);
  const problem =
    period === undefined
      ? `${time} can't be restored${chain === undefined ? '' : ` from chain ${chain}`}`
      : `${time} is in several chains, because a clock went back: choose one with -chain`;
  throw new ArchiveRefusedError([problem, ...describePeriods(catalog)].join('\n'));
}
