/** Finds the buckets, present and deleted, whose past can be brought back. */
import type { Condition } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { BucketSetting } from '../../backend.ts';
import type { ReadRow } from '../../state/row.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { canShare } from '../content/sharing.ts';
import type { EngineContext } from '../context.ts';
import { bucketUnchanged, findBucket } from '../read_bucket.ts';
import { deletedBuckets, type DeletedBucket, type Ending, type UndoLog } from '../rows/undo_rows.ts';
import { hasWindow } from '../versions/keeping.ts';

/** One life of a bucket's name. */
export interface History {
  readonly bucket: LoadedBucket;
  /** Present if the bucket is deleted. */
  readonly deleted?: Ending;
  readonly unchanged: Condition;
}

/** Returns the buckets that have had this name, the oldest first. */
export async function historiesNamed(context: EngineContext, name: string): Promise<History[]> {
  // The present bucket is read first, so that one which is being deleted is found at least once.
  const present = await findBucket(context, name);
  const all = await Array.fromAsync(deletedBuckets(name).scan(context.state), historyOfDeleted);
  all.sort((a, b) => (a.deleted?.endedMs ?? 0) - (b.deleted?.endedMs ?? 0));
  if (present === undefined || all.some(({ bucket }) => bytesEqual(bucket.id, present.row.id))) return all;
  return [...all, { bucket: present.row, unchanged: bucketUnchanged(present) }];
}

function historyOfDeleted({ key, row }: ReadRow<DeletedBucket>): History {
  const settings = new Map(row.settings.map(({ name, text }) => [name as BucketSetting, text]));
  return {
    bucket: { ...row.bucket, settings },
    deleted: row,
    unchanged: { table: 'state', key, exists: true },
  };
}

/** Returns the earliest moment to which the bucket can go back. Undefined if it keeps nothing. */
export function horizonOf(context: EngineContext, bucket: LoadedBucket, log: UndoLog): number | undefined {
  if (!canShare(context, bucket) || !hasWindow(bucket)) return undefined;
  return Math.max(bucket.undo?.sinceMs ?? 0, log.horizonMs);
}
