/** Tells administrators what the undo windows keep. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { undoSwitch } from '../../state/undo_switch.ts';
import { refuse, type EngineContext } from '../context.ts';
import { decodeBucket } from '../rows/bucket_row.ts';
import {
  deletedBuckets,
  emptyLog,
  entriesUnder,
  keptObject,
  keyOfEntry,
  undoEntries,
  undoJobs,
  undoLogs,
  type UndoJob,
} from '../rows/undo_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { historiesNamed, horizonOf, type History } from './history.ts';

const maxListedBuckets = 1000;
const bucketsAtOnce = 16;
/** Entries that are counted for the status. Beyond that, it shows the count of the last expiry. */
const countedEntries = { ofOne: 10_000, ofAll: 1000 };

export interface WindowStatus {
  readonly bucket: string;
  /** Tells apart the buckets that have had this name. */
  readonly id: string;
  readonly deletedMs: number | undefined;
  /** 0 if the bucket keeps nothing. */
  readonly windowMs: number;
  /** Whether the window is `[gc] delay`, and yields when disks are full. */
  readonly isDefault: boolean;
  /** The earliest moment to which the bucket can go back now. */
  readonly backToMs: number | undefined;
  readonly versions: number;
  readonly bytes: number;
  /** Whether these two are from an earlier count, or from a part of the entries. */
  readonly isEstimated: boolean;
  readonly job: UndoJob | undefined;
}

export interface UndoStatus {
  readonly isEnabled: boolean;
  readonly defaultWindowMs: number;
  readonly buckets: readonly WindowStatus[];
  readonly isTruncated: boolean;
}

export interface KeptVersion {
  readonly key: string;
  readonly version: VersionRow;
  readonly isOverwritten: boolean;
  readonly endedMs: number;
}

export interface KeptRequest {
  readonly bucket: string;
  /** Default: the newest bucket with this name. */
  readonly id?: string | undefined;
  readonly prefix: string;
  readonly after?: Uint8Array | undefined;
  readonly limit: number;
}

export interface KeptPage {
  readonly versions: readonly KeptVersion[];
  readonly next: Uint8Array | undefined;
}

export async function readStatus(
  context: EngineContext,
  { name, delayMs }: { readonly name: string | undefined; readonly delayMs: number },
): Promise<UndoStatus> {
  const names = name === undefined ? await bucketNames(context) : [name];
  const limit = name === undefined ? countedEntries.ofAll : countedEntries.ofOne;
  const buckets = await mapConcurrently(names.slice(0, maxListedBuckets), bucketsAtOnce, async (one) =>
    mapConcurrently(await historiesNamed(context, one), 1, (history) =>
      statusOf(context, history, { limit, delayMs }),
    ),
  );
  if (name !== undefined && buckets.flat().length === 0) refuseUnknown(name);
  return {
    isEnabled: (await undoSwitch.read(context.state)) !== undefined,
    defaultWindowMs: delayMs,
    buckets: buckets.flat(),
    isTruncated: names.length > maxListedBuckets,
  };
}

/** Returns a page of the deleted and overwritten objects in the order of their keys. It can be empty without being the last. */
export async function listKept(context: EngineContext, request: KeptRequest): Promise<KeptPage> {
  const { bucket, id, prefix, after: startAfter, limit } = request;
  const history = (await historiesNamed(context, bucket)).findLast(
    (one) => id === undefined || id === toHex(one.bucket.id),
  );
  if (history === undefined) refuseUnknown(bucket);
  const rows = { table: 'state', prefix: entriesUnder(history.bucket.id, prefix).key, limit } as const;
  const { items, next } = await context.state.scan({ ...rows, ...given({ startAfter }) });
  const versions = items.flatMap(({ key, value }) => {
    const entry = undoEntries.decode(value);
    const version = keptObject(entry);
    const { kind, endedMs } = entry;
    return version === undefined
      ? []
      : { key: keyOfEntry(key), version, isOverwritten: kind === 'overwritten', endedMs };
  });
  return { versions, next };
}

function refuseUnknown(bucket: string): never {
  return refuse('NoSuchBucket', `There is no bucket ${bucket}, and none of this name is kept.`);
}

async function bucketNames({ state }: EngineContext): Promise<string[]> {
  const limit = maxListedBuckets + 1;
  const present = await state.scan({ table: 'buckets', prefix: new Uint8Array(0), limit });
  const deleted = await state.scan({ table: 'state', prefix: deletedBuckets().key, limit });
  const names = [
    ...present.items.map(({ value }) => decodeBucket(value).name),
    ...deleted.items.map(({ value }) => deletedBuckets().decode(value).bucket.name),
  ];
  return [...new Set(names)].sort();
}

async function statusOf(
  context: EngineContext,
  { bucket, deleted }: History,
  { limit, delayMs }: { readonly limit: number; readonly delayMs: number },
): Promise<WindowStatus> {
  const { state } = context;
  const [log = emptyLog, job, { items, truncated }] = await Promise.all([
    undoLogs.at(bucket.id).read(state),
    undoJobs.at(bucket.id).read(state),
    state.scan({ table: 'state', prefix: undoEntries.at(bucket.id).key, limit }),
  ]);
  const kept = items.flatMap(({ value }) => keptObject(undoEntries.decode(value)) ?? []);
  const counted = { versions: kept.length, bytes: kept.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
  const { versions, bytes } = truncated && log.versions > counted.versions ? log : counted;
  const horizonMs = horizonOf(context, bucket, log);
  return {
    ...{ bucket: bucket.name, id: toHex(bucket.id), deletedMs: deleted?.endedMs },
    windowMs: horizonMs === undefined ? 0 : (bucket.undo?.windowMs ?? delayMs),
    isDefault: horizonMs !== undefined && bucket.undo?.windowMs === undefined,
    backToMs: horizonMs === undefined ? undefined : Math.max(horizonMs, bucket.createdMs),
    ...{ versions, bytes, isEstimated: truncated, job },
  };
}
