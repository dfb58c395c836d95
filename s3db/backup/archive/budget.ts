/** Rules that keep the work and the space of an archive in proportion to the changes and to the size of a base. */
import { baseName, currentPeriod, partName, segmentName, type Base, type Catalog } from './catalog.ts';

/** A catalog with the size of each file by its name. */
export interface SizedCatalog extends Catalog {
  readonly sizes: ReadonlyMap<string, number>;
}

/** A base costs more than a log of its size, and in a growing store it saves no space. So the log may be this much larger. */
const logPerBase = 3;
/** The log may always grow this far, so that a small store doesn't write one base after the other. */
const leastLogBytes = 16 * 1024 * 1024;
/** Older times are kept only while the archive is at most this many times as large as the log of one base. */
const maxLogs = 4;
/** Age at which nobody is expected to complete a base any more. */
const abandonedMs = 86_400_000;

/** Returns the size of the newest base; 0 if there is none. */
export function baseBytes(catalog: SizedCatalog): number {
  const base = catalog.bases.at(-1);
  return base === undefined
    ? 0
    : bytesOf(
        catalog,
        partNames(catalog, (part) => compare(part, base) === 0),
      );
}

/** Returns whether the log since the newest base has reached its limit. */
export function isBaseDue(catalog: SizedCatalog): boolean {
  const { chain = 0, index = 0 } = catalog.bases.at(-1) ?? {};
  const log = catalog.segments.filter(
    (one) => one.chain > chain || (one.chain === chain && one.after >= index),
  );
  return bytesOf(catalog, log.map(segmentName)) >= logLimitBytes(baseBytes(catalog));
}

/**
 * Returns the files that only times before the cutoff need, or that exceed the limit of space, in the order in which they
 * must be deleted. A file goes only for a later base that the log has reached, so two archivers can't each delete what
 * the other one relies on.
 */
export function surplusFiles(
  catalog: SizedCatalog,
  time: { readonly cutoffMs: number; readonly nowMs: number },
): string[] {
  const usable = catalog.periods.flatMap(({ bases }) => bases);
  const excess = bytesOf(catalog, [...catalog.sizes.keys()]) - maxLogs * logLimitBytes(baseBytes(catalog));
  let names: string[] = [];
  for (const [at, base] of usable.entries()) {
    if (at > 0 && base.timeMs > time.cutoffMs && bytesOf(catalog, names) >= excess) break;
    names = filesBefore(catalog, base);
  }
  const newest = currentPeriod(catalog)?.bases.at(-1);
  const unfinished = partNames(
    catalog,
    (part) =>
      !catalog.sizes.has(baseName(part)) &&
      ((newest !== undefined && compare(part, newest) < 0) || time.nowMs - part.timeMs > abandonedMs),
  );
  return [...new Set([...names, ...unfinished])];
}

/**
 * Returns the files of the last base that lacks fewer shards than the newest, with the start of its log. While a disk is
 * full or slow, they may be all that survives the loss of M others.
 */
export function strongerFiles(catalog: SizedCatalog, lacking: ReadonlyMap<string, number>): string[] {
  const filesOf = (base: Base): string[] => [
    baseName(base),
    ...partNames(catalog, (part) => compare(part, base) === 0),
  ];
  const usable = catalog.periods.flatMap(({ bases }) => bases);
  const most = Math.max(
    0,
    ...usable
      .slice(-1)
      .flatMap(filesOf)
      .map((name) => lacking.get(name) ?? 0),
  );
  const isStronger = (name: string): boolean => (lacking.get(name) ?? Infinity) < most;
  const base = usable.findLast((one) => filesOf(one).every(isStronger));
  if (base === undefined) return [];
  const names = filesOf(base);
  const before = new Set(filesBefore(catalog, base));
  let leftBytes = 2 * logLimitBytes(bytesOf(catalog, names));
  for (const name of catalog.segments.map(segmentName).filter((one) => !before.has(one))) {
    if (!isStronger(name) || leftBytes <= 0) break;
    names.push(name);
    leftBytes -= bytesOf(catalog, [name]);
  }
  return names;
}

/** Returns the files that only times before a base need. */
export function filesBefore(catalog: Catalog, base: Base): string[] {
  const isOlder = (other: Base): boolean => compare(other, base) < 0;
  const segments = catalog.segments.filter(
    ({ chain, last, untilMs }) =>
      chain < base.chain || (chain === base.chain && last <= base.index && untilMs < base.timeMs),
  );
  return [
    ...catalog.bases.filter(isOlder).map(baseName),
    ...partNames(catalog, isOlder),
    ...segments.map(segmentName),
  ];
}

/** Returns the size of the log at which a new base is due. */
export function logLimitBytes(ofBaseBytes: number): number {
  return Math.max(logPerBase * ofBaseBytes, leastLogBytes);
}

function compare(a: Base, b: Base): number {
  return a.chain - b.chain || a.index - b.index || a.timeMs - b.timeMs;
}

function partNames({ parts }: Catalog, isWanted: (part: Base) => boolean): string[] {
  return parts.filter(isWanted).map((one) => partName(one, one.part));
}

function bytesOf({ sizes }: SizedCatalog, names: readonly string[]): number {
  return names.reduce((sum, name) => sum + (sizes.get(name) ?? 0), 0);
}
