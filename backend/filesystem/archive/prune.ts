import { logLimitBytes } from '../../../s3db/backup/archive/budget.ts';
import { baseName, type Base } from '../../../s3db/backup/archive/catalog.ts';
import { namesOf, type ArchiveFolder, type Listing } from './archive_folder.ts';

/** A copy of the running store may still be reading the files that a new base replaces. */
const leastWindowMs = 3_600_000;
/** Files for earlier times may take this much, or the space of four full journals. */
const leastOlderBytes = 1024 ** 3;

/**
 * Deletes what only times before the window need.
 * @param options.base the current base, which was read back together with its journal
 * @param options.isScarce whether space is so scarce that earlier times are given up
 */
export async function prune(
  folder: ArchiveFolder,
  options: { readonly base: Base; readonly windowMs: number; readonly isScarce: boolean },
): Promise<void> {
  const { base, windowMs, isScarce } = options;
  const listing = await folder.list();
  const older = filesBefore(listing, base);
  if (older.length === 0) return;
  const limitBytes = isScarce
    ? 0
    : Math.max(leastOlderBytes, 4 * logLimitBytes(await bytesOfBase(folder, base)));
  const excessBytes = (await folder.bytesOf(older)) - limitBytes;
  const cutoffMs = Date.now() - Math.max(windowMs, leastWindowMs);
  let names: string[] = [];
  for (const kept of listing.bases.filter((one) => !isBefore(base, one))) {
    if (kept.timeMs > cutoffMs && (await folder.bytesOf(names)) >= excessBytes) break;
    names = filesBefore(listing, kept);
  }
  await folder.remove(names);
}

/** Deletes the parts that a crash has left. No base may be under way. */
export async function removeUnfinished(folder: ArchiveFolder): Promise<void> {
  const { bases, parts } = await folder.list();
  const complete = new Set(bases.map(baseName));
  await folder.remove(namesOf({ parts: parts.filter((part) => !complete.has(baseName(part))) }));
}

export async function bytesOfBase(folder: ArchiveFolder, base: Base): Promise<number> {
  const { parts } = await folder.list();
  return folder.bytesOf(namesOf({ parts: parts.filter((part) => baseName(part) === baseName(base)) }));
}

function filesBefore({ bases, parts, journals }: Listing, base: Base): string[] {
  // The file with the base's own entry stays, because a start finds the end of the archive by it.
  const own = journals.findLast(({ chain, after }) => chain === base.chain && after < base.index);
  return namesOf({
    bases: bases.filter((one) => isBefore(one, base)),
    parts: parts.filter((one) => isBefore(one, base)),
    journals: journals.filter(
      ({ chain, after }) => chain < base.chain || (chain === base.chain && after < (own?.after ?? 0)),
    ),
  });
}

function isBefore(a: Base, b: Base): boolean {
  return (a.chain - b.chain || a.index - b.index || a.timeMs - b.timeMs) < 0;
}
