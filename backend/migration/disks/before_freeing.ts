/** Finds out whether metadata that is about to be restored still needs files of MinIO that have been freed since. */
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../../base/system_errors.ts';
import type { RemotePlace } from '../../engine/rows/content_row.ts';
import { formatFile, freedKeysFolder } from '../../minio_disks/disk.ts';
import { disksRemote } from '../../remotes/remote.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { migrationRows } from '../rows.ts';
import { unlessLost } from './activity.ts';
import { freedFolder } from './folders.ts';
import { readMark } from './key_files.ts';
import { diskBuckets, diskStore, freedKeys } from './rows.ts';

/** Prefixes of the keys in table `state` that `readMove` reads. */
export const movePrefixes: readonly Uint8Array[] = [migrationRows, diskStore, diskBuckets, freedKeys].map(
  ({ key }) => key,
);

/** One disk's record of the freeing of all buckets. It outlasts any restore of the metadata. */
export interface FreedMarks {
  /** Whether the disk still has MinIO's `format.json`. */
  readonly isFormatted: boolean;
  /** Buckets that were freed as a whole. */
  readonly buckets: readonly string[];
  /** Number of batches of keys that were freed in each bucket. Infinity if its mark can't be read. */
  readonly batches: ReadonlyMap<string, number>;
}

/** How far the move from MinIO's disks is in some metadata. It is plain JSON, so that the hosts of a cluster can share it. */
export interface Move {
  /** Whether the first start has moved in. */
  readonly hasBegun: boolean;
  /** Buckets that still need MinIO's files, with the number of batches that the metadata knows to be freed. */
  readonly open: readonly { readonly bucket: string; readonly batches: number }[];
  /** Buckets whose migration has ended. */
  readonly ended: readonly string[];
}

export interface FreedSince {
  /** Empty unless it is dangerous to go on with the metadata. */
  readonly warnings: readonly string[];
  /** Returns why the content of a link can't be read; undefined if that isn't known. */
  readonly lackOf: (place: RemotePlace) => string | undefined;
}

interface Disks {
  /** `[minio] disks` of this host. */
  readonly paths: readonly string[];
  /** Whether other hosts may have disks that this one lacks. */
  readonly isCluster?: boolean;
}

/** Returns undefined if the disk fails or hangs. A missing folder has no marks. */
export async function readFreedMarks(disk: string): Promise<FreedMarks | undefined> {
  const found = await unlessLost(disk, async () => ({
    isFormatted: (await unlessMissing(lstat(join(disk, formatFile)))) !== undefined,
    buckets: (await unlessMissing(readdir(join(disk, freedFolder)))) ?? [],
    names: (await unlessMissing(readdir(join(disk, freedKeysFolder)))) ?? [],
  }));
  if (found === undefined) return undefined;
  const batches = new Map<string, number>();
  // No bucket's name starts with a dot.
  for (const name of found.names.filter((one) => !one.startsWith('.'))) {
    const mark = (await unlessLost(disk, () => readMark(disk, name))) ?? NaN;
    batches.set(name, mark > 0 ? mark : Infinity);
  }
  return { isFormatted: found.isFormatted, buckets: found.buckets, batches };
}

export async function readMove(state: Pick<GlobalState, 'get' | 'scan'>): Promise<Move> {
  const [open, started] = [new Set<string>(), new Set<string>()];
  for await (const { row } of diskBuckets.scan(state))
    (row.stage === 'waiting' ? open : started).add(row.bucket);
  for await (const { row } of migrationRows.scan(state)) {
    if (row.remote === disksRemote)
      (row.phase === 'copy' || row.phase === 'verify' ? open : started).add(row.bucket);
  }
  const counted = [];
  for (const bucket of open)
    counted.push({ bucket, batches: (await freedKeys.at(bucket).read(state))?.batches ?? 0 });
  return {
    hasBegun: (await diskStore.read(state)) !== undefined,
    open: counted,
    ended: [...started].filter((bucket) => !open.has(bucket)),
  };
}

/** Compares the metadata with the marks on the disks. It changes nothing. */
export async function findFreedSince(move: Move, { paths, isCluster = false }: Disks): Promise<FreedSince> {
  const read = await Promise.all(paths.map(readFreedMarks));
  const marks = read.filter((one) => one !== undefined);
  const silent = paths.filter((_, at) => read[at] === undefined);
  const hasNone = silent.length === 0 && !marks.some(({ isFormatted }) => isFormatted);
  const known = new Map(move.open.map(({ bucket, batches }) => [bucket, batches]));
  const whole = new Set(marks.flatMap(({ buckets }) => buckets));
  const inPart = marks
    .flatMap(({ batches }) => [...batches])
    .flatMap(([bucket, batches]) => (batches > (known.get(bucket) ?? 0) ? bucket : []));
  // A bucket that the metadata doesn't know has moved in later, so all of it is affected.
  const freed = [...new Set([...whole, ...inPart])].filter((bucket) => !move.ended.includes(bucket));
  const others = [...known.keys()].filter((bucket) => !freed.includes(bucket));

  const causes: string[] = [];
  if (freed.length > 0)
    causes.push(`this metadata is from before MinIO's files of ${named(freed)} were freed`);
  const needs = `this metadata still needs MinIO's files${others.length === 0 ? '' : ` of ${named(others)}`}`;
  if (hasNone && others.length > 0)
    causes.push(`${needs}, but this host has none of MinIO's disks, so they may be freed or lost`);
  if (silent.length > 0 && (others.length > 0 || !move.hasBegun))
    causes.push(`${needs}, and ${silent.join(', ')} can't be read, so they may be freed`);
  return {
    warnings: causes.map(
      (cause) =>
        `${cause}. Objects that were copied and freed since then would be missing; newer metadata avoids this, such as a later time of an archive with 's3d recover -to TIME'. Keys that had not arrived get 503 until 's3d admin migrate free -as-copied -accept-losses', or 's3d admin migrate cancel' for a bucket of which no file is left`,
    ),
    lackOf: ({ remote, bucket }) => {
      if (remote !== disksRemote) return undefined;
      if (whole.has(bucket)) return "it was not copied yet, and MinIO's files of its bucket were freed";
      return hasNone && !isCluster ? "it was not copied yet, and MinIO's disks are not here" : undefined;
    },
  };
}

function named(buckets: readonly string[]): string {
  return `${buckets.length === 1 ? 'bucket' : 'buckets'} ${buckets.toSorted().join(', ')}`;
}
