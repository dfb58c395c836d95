/** The rows of a move from MinIO's disks. ../FORMAT.md describes them. */
import { refuse } from '../../engine/context.ts';
import { disksRemote } from '../../remotes/remote.ts';
import { arrayOf, boolean, integer, mapOf, number, oneOf, optional, text } from '../../state/fields.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { defineRow, type ValueOf } from '../../state/row.ts';
import { migrationRows } from '../rows.ts';

const maxNameLength = 63;

export const diskStore = defineRow({
  key: 'migration:disks:store',
  kind: "MinIO's disks",
  version: 1,
  fields: {
    /** `lastUseMs` of the disks when the move began, and with `isFreed` when that was set. */
    usedMs: number,
    /** Settings of MinIO that don't apply here, although they protect something. */
    notes: arrayOf(text),
    /** Whether the removal of MinIO's system folder has begun. Then the disks are never read again. */
    isFreed: boolean,
  },
});

/** It lies in the database of the users, so that a restore takes back both or neither. */
export const diskUsers = defineRow({
  key: 'migration:disks:users',
  kind: "users on MinIO's disks",
  version: 1,
  fields: {
    /** Why the users were not imported. */
    failure: optional(text),
    /** Differences of the import: one line for each identity or policy that was changed or left out. */
    notes: arrayOf(text),
  },
});

export const diskBuckets = defineRow({
  key: 'migration:disks:bucket:',
  kind: "bucket on MinIO's disks",
  version: 1,
  fields: {
    bucket: text,
    /** A start moves in only the buckets that are `waiting` or have no row. */
    stage: oneOf(['waiting', 'started', 'freeing', 'freed']),
    /** Why it is waiting. */
    reason: optional(text),
    /** `lastUseMs` of the disks when the freeing began. */
    usedMs: optional(number),
  },
});

/** The operator's order to free the files of each key once it is copied. It is never taken back. */
export const freeOrder = defineRow({
  key: 'migration:disks:order',
  kind: "order to free MinIO's files",
  version: 1,
  /** By the store's clock. */
  fields: { sinceMs: number },
});

/** A key whose copy was found sound, and the checksums of the files that it was compared with. */
export interface CheckedKey {
  readonly key: string;
  readonly stamps: readonly number[];
}

export const freedKeys = defineRow({
  key: 'migration:disks:freed:',
  kind: "freed keys of MinIO's disks",
  version: 1,
  fields: {
    /** Number of the last batch. The marks on the disks are never higher, unless the metadata was restored. */
    batches: integer,
    /** ID of the migration that has checked that batch. */
    migration: text,
    /** The keys of that batch, until they are gone from all disks. */
    pending: arrayOf(mapOf<CheckedKey>({ key: text, stamps: arrayOf(integer) })),
    /** Size of all freed versions as clients see them. */
    bytes: integer,
  },
});

export const nothingFreed: ValueOf<typeof freedKeys> = { batches: 0, migration: '', pending: [], bytes: 0 };

export type DiskBucket = ValueOf<typeof diskBuckets>;

export function readDiskBuckets(state: GlobalState): Promise<DiskBucket[]> {
  return Array.fromAsync(diskBuckets.scan(state), ({ row }) => row);
}

/**
 * Keeps clients from taking a bucket that could not move for absent, and from creating an empty one in its place.
 * @throws BackendError ServiceUnavailable
 */
export async function checkNotWaiting(state: GlobalState, bucket: string): Promise<void> {
  // The name comes from a client, and a long one would make no valid key.
  if (bucket.length > maxNameLength) return;
  if ((await diskBuckets.at(bucket).read(state))?.stage !== 'waiting') return;
  refuse(
    'ServiceUnavailable',
    "The bucket is on MinIO's disks, and could not move in yet. 's3d admin migrate status' tells why.",
    { BucketName: bucket },
  );
}

/** Returns whether the operator has ordered to free MinIO's files as they are copied, and a bucket still has some that can go. */
export async function isFreeingAsCopied(state: GlobalState): Promise<boolean> {
  if ((await freeOrder.read(state)) === undefined) return false;
  for (const { bucket, stage } of await readDiskBuckets(state)) {
    if (stage === 'freeing') return true;
    const row = stage === 'started' ? await migrationRows.at(bucket).read(state) : undefined;
    if (row?.remote !== disksRemote || row.phase === 'cancelled') continue;
    // A bucket that was finished with losses keeps its files.
    if (row.phase !== 'finished' || row.problems === 0) return true;
  }
  return false;
}
