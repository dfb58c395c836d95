import { isFreeingAsCopied } from '../../backend/migration/disks/rows.ts';
import { ArchiveDamagedError, ArchiveUnavailableError } from '../../s3db/backup/archive/archive_store.ts';
import { partBytes, readBase } from '../../s3db/backup/archive/bases.ts';
import {
  baseBytes,
  filesBefore,
  isBaseDue,
  strongerFiles,
  surplusFiles,
  type SizedCatalog,
} from '../../s3db/backup/archive/budget.ts';
import {
  baseName,
  catalogOf,
  currentPeriod,
  partName,
  segmentName,
  type Base,
  type Segment,
} from '../../s3db/backup/archive/catalog.ts';
import { groupsToMerge, mergeSegments } from '../../s3db/backup/archive/merge.ts';
import type { History } from './histories.ts';
import type { ArchiverPorts } from './ports.ts';

/** Number of segments beyond which they are merged even if the result lacks more shards. */
const maxUnmerged = 1000;

/** Keeps a history small and usable: takes its bases, merges its segments, and deletes what it no longer needs. */
export class Upkeep {
  /** Number and size of the files at the last round. */
  count = 0;
  bytes = 0;
  /** Number of disks that the weakest file can lose; undefined before the first round with a base. */
  spare: number | undefined;
  /** Whether a base is due for which there is no room. The log must not grow meanwhile. */
  hasYielded = false;
  readonly #ports: ArchiverPorts;
  readonly #history: History;
  /** Name of the last base that was read back. */
  #verified: string | undefined;
  #wasTooLarge = false;
  /** Error message of a damaged file. A new base clears it. */
  #badFile: string | undefined;
  /** Files that had too few shards in the last round. Once may only mean that busy disks answered late. */
  #missed: ReadonlySet<string> = new Set();
  #lacksFiles = false;

  constructor(ports: ArchiverPorts, history: History) {
    this.#ports = ports;
    this.#history = history;
  }

  /** What keeps the newest base and its log from being read. */
  get damage(): string | undefined {
    return this.#lacksFiles ? 'too many disks with its files are away' : this.#badFile;
  }

  /** Does one round. It may run while the log is copied. */
  async run(signal: AbortSignal): Promise<void> {
    const { archiver, store } = this.#history;
    // The log reaches a new base with its next segment.
    if (!archiver.needsBase && archiver.restorableUntilMs === undefined) {
      this.hasYielded = false;
      return;
    }
    const files = await store.files();
    const sizes = new Map(files.map(({ name, sizeBytes }) => [name, sizeBytes]));
    const catalog = { ...catalogOf([...sizes.keys()]), sizes };
    this.count = files.length;
    this.bytes = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const isScarce = await this.#ports.isSpaceScarce();
    const base = currentPeriod(catalog)?.bases.at(-1);
    // A file with more shards than there are disks would keep a disk from being removed.
    const disks = this.#ports.nodes().filter(({ emptying }) => emptying !== true).length;
    const tooWide = files.filter((file) => file.data + file.parity > disks).map(({ name }) => name);
    if (base !== undefined)
      await this.#tidy(catalog, { base, isScarce: isScarce || tooWide.length > 0, signal });
    const older = new Set(base && tooWide.length > 0 ? filesBefore(catalog, base) : []);
    const { data, parity } = this.#ports.code();
    const first = base && files.find(({ name }) => name === partName(base, 0));
    const isDue =
      // The catalog can have a base that the archiver doesn't use, because the log had not reached it at the start.
      archiver.needsBase ||
      first?.data !== data ||
      first.parity !== parity ||
      (data + parity <= disks && tooWide.some((name) => !older.has(name))) ||
      this.damage !== undefined ||
      isBaseDue(catalog);
    const hadYielded = this.hasYielded;
    // A small base takes less room than the log that it replaces.
    this.hasYielded =
      isDue && isScarce && (this.#wasTooLarge || baseBytes(catalog) > partBytes) && (await this.#lacksRoom());
    // After a pause, the log goes first, because it may have to begin a new chain.
    if (isDue && !this.hasYielded && !hadYielded) await this.#takeBase(signal);
  }

  async #tidy(
    catalog: SizedCatalog,
    {
      base,
      isScarce,
      signal,
    }: { readonly base: Base; readonly isScarce: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const { archiver, store, files } = this.#history;
    const { lost: missed, spare, lacking } = await store.protection();
    const lost = missed.filter((name) => this.#missed.has(name));
    this.#missed = new Set(missed);
    this.spare = spare;
    const older = new Set(filesBefore(catalog, base));
    this.#lacksFiles = lost.some((name) => !older.has(name));
    if (this.#badFile !== undefined || missed.some((name) => !older.has(name))) return;
    // Both this clock and the leader's must have passed the window.
    const nowMs = Math.min(this.#ports.clock.nowMs(), archiver.covered?.untilMs ?? 0);
    const cutoffMs = isScarce || lost.length > 0 ? Infinity : nowMs - (await this.#ports.windowMs());
    const kept = new Set(strongerFiles(catalog, lacking));
    const surplus = surplusFiles(catalog, { cutoffMs, nowMs }).filter((name) => !kept.has(name));
    // Segments before the base are left alone, because they go soon.
    const recent = catalog.segments.filter((one) => !older.has(segmentName(one)));
    await this.#notingDamage(async () => {
      if (surplus.length > 0) await this.#verify(base, signal);
      for (const name of surplus) if (!signal.aborted) await store.delete(name);
      for (const group of groupsToMerge(mergeable(recent, lacking), catalog.sizes))
        if (!signal.aborted) await mergeSegments(files, group);
    });
  }

  /** Reads a base back, before anything is deleted for it. */
  async #verify(base: Base, signal: AbortSignal): Promise<void> {
    if (this.#verified === baseName(base)) return;
    const parts = readBase(this.#history.files, base);
    while ((await parts.next()).done !== true) signal.throwIfAborted();
    this.#verified = baseName(base);
  }

  async #notingDamage(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof ArchiveDamagedError)) throw error;
      this.#badFile = error.message;
      this.#ports.logger.warn({ err: error }, 'the archive on the disks is damaged; taking a new base');
    }
  }

  /** MinIO's files are freed only while the archive is written, so yielding would keep the disks full for ever. */
  async #lacksRoom(): Promise<boolean> {
    return this.#ports.isSpaceScarce({ isAtReserve: await isFreeingAsCopied(this.#ports.state) });
  }

  async #takeBase(signal: AbortSignal): Promise<void> {
    await this.#history.archiver.takeBase(signal, async (part) => {
      if (part === 0 || !(await this.#lacksRoom())) return;
      this.#wasTooLarge = true;
      this.hasYielded = true;
      throw new ArchiveUnavailableError('the disks have no room for a copy of the metadata');
    });
    this.#wasTooLarge = false;
    this.#badFile = undefined;
    this.#lacksFiles = false;
  }
}

/** A merged segment will probably lack as many shards as the newest one, so those that lack fewer stay as they are. */
function mergeable(segments: readonly Segment[], lacking: ReadonlyMap<string, number>): readonly Segment[] {
  const newest = segments.at(-1);
  if (newest === undefined || segments.length > maxUnmerged) return segments;
  const lacks = (segment: Segment): number => lacking.get(segmentName(segment)) ?? 0;
  return segments.filter((segment) => lacks(segment) >= lacks(newest));
}
