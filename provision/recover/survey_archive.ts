import { slicesOf } from '../../base/async/in_slices.ts';
import { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import { ArchiveDamagedError, type ArchiveStore } from '../../s3db/backup/archive/archive_store.ts';
import { readBase } from '../../s3db/backup/archive/bases.ts';
import {
  baseName,
  catalogOf,
  describePeriods,
  segmentName,
  timeText,
  type Base,
} from '../../s3db/backup/archive/catalog.ts';
import {
  planRecovery,
  type RestorePlan,
  type RestoreRequest,
} from '../../s3db/backup/archive/restore_plan.ts';
import { readSegment, type SegmentContents, type SegmentHead } from '../../s3db/backup/archive/segments.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import type { LogEnd } from '../../s3db/raft/return_check.ts';
import { decodeSnapshot } from '../../s3db/state/state_snapshot.ts';
import { openValue, tablePrefix } from '../../s3db/tables/level_tables.ts';
import { originOf, originRows, type Origin } from './origin.ts';

/** A state that an archive can give. Its origin is that of the snapshot. */
export interface ArchiveSurvey extends Origin, LogEnd {
  readonly clusterId: string;
  readonly timeMs: number;
  /** Time that the archive's last file reaches. It is later than the newest state if files before it are lost. */
  readonly endMs: number;
  /** Time of the last restore from it; 0 if none is recorded. */
  readonly restoredMs: number;
  /** The times that can be restored, for the operator. */
  readonly periods: readonly string[];
  readonly isExternal: boolean;
  readonly files: ArchiveFiles;
  readonly plan: RestorePlan;
}

interface SurveyOptions {
  /** ID in `cluster.secret`. */
  readonly storeId: string;
  readonly request: RestoreRequest;
  readonly isExternal: boolean;
  readonly warn: (text: string) => void;
}

const filesAtOnce = 4;

/**
 * Finds the files that give the requested state, and reads them all, so that no choice relies on a damaged one. It does
 * without those: with an older snapshot, or with a shorter log.
 * @throws ArchiveRefusedError, ArchiveUnavailableError
 */
export async function surveyArchive(store: ArchiveStore, options: SurveyOptions): Promise<ArchiveSurvey> {
  const files = new ArchiveFiles(store, options.storeId);
  const names = new Set(await store.list());
  const { segments, restoredMs } = catalogOf([...names]);
  const endMs = segments.at(-1)?.untilMs ?? 0;
  const unlessDamaged = async <T>(name: string, reading: Promise<T>): Promise<T | undefined> => {
    try {
      return await reading;
    } catch (error) {
      if (!(error instanceof ArchiveDamagedError)) throw error;
      options.warn(error.message);
      names.delete(name);
      return undefined;
    }
  };
  // Each further round has fewer files.
  for (;;) {
    const catalog = catalogOf([...names]);
    const plan = planRecovery(catalog, options.request);
    const heads: (SegmentHead | undefined)[] = [];
    const overlaps = new Overlaps();
    for (const some of slicesOf(plan.segments, filesAtOnce)) {
      const read = await Promise.all(
        some.map((one) => unlessDamaged(segmentName(one), readSegment(files, one))),
      );
      heads.push(...read.map((segment) => segment?.head));
      for (const segment of read) if (segment !== undefined) overlaps.add(segment);
    }
    const { forkMs } = overlaps;
    if (forkMs !== undefined) {
      options.warn(
        `${store.location} also has the log of a start from older copies of the database; what that wrote, from ${timeText(forkMs)} on, is given up`,
      );
      for (const one of catalog.segments) if (one.untilMs >= forkMs) names.delete(segmentName(one));
      for (const one of catalog.bases) if (one.timeMs >= forkMs) names.delete(baseName(one));
      continue;
    }
    if (heads.includes(undefined)) continue;
    const base = await unlessDamaged(baseName(plan.base), surveyBase(files, plan.base));
    if (base === undefined) continue;
    let end: LogEnd = base;
    for (const head of heads)
      if (head !== undefined && head.last > end.lastIndex)
        end = { lastIndex: head.last, lastTerm: head.lastEntry.term };
    const { isExternal } = options;
    return {
      ...base,
      ...end,
      clusterId: files.database,
      timeMs: plan.timeMs,
      endMs,
      restoredMs,
      periods: describePeriods(catalog),
      isExternal,
      files,
      plan,
    };
  }
}

/** Finds segments that have different entries at one index. Replaying both would mix two histories. */
class Overlaps {
  /** End of the first segment that the later history is known to have written. */
  forkMs: number | undefined;
  #furthest: SegmentContents | undefined;

  /** Takes the segments in the order of the log. */
  add(segment: SegmentContents): void {
    const before = this.#furthest ?? segment;
    const index = Math.min(before.head.last, segment.head.last);
    const [a, b] = [before, segment].map(({ head, entries }) => entries[index - head.after - 1]);
    if (a !== undefined && b !== undefined && (a.term !== b.term || !bytesEqual(a.data, b.data)))
      this.forkMs = Math.min(this.forkMs ?? Infinity, Math.max(before.head.untilMs, segment.head.untilMs));
    if (segment.head.last >= before.head.last) this.#furthest = segment;
  }
}

async function surveyBase(files: ArchiveFiles, base: Base): Promise<Origin & LogEnd> {
  const wanted = originRows.map(({ table, key }) => Buffer.concat([tablePrefix(table), key]));
  const values: (Uint8Array | undefined)[] = [];
  const { meta } = await decodeSnapshot(readBase(files, base), async (rows) => {
    for (const [key, stored] of rows) {
      const at = wanted.findIndex((one) => one.length === key.length && bytesEqual(one, key));
      if (at >= 0) values[at] = Uint8Array.from(openValue(key, stored));
    }
  });
  return { ...originOf(values), lastIndex: meta.index, lastTerm: meta.term };
}
