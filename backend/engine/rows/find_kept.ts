/** Finds the undo entry that keeps the content of a deleted or overwritten object. */
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { ReadRow } from '../../state/row.ts';
import { decodeBucket } from './bucket_row.ts';
import type { ObjectName } from './reference_rows.ts';
import { bucketKey } from './row_keys.ts';
import { deletedBuckets, entriesOf, keptObject, type UndoEntry } from './undo_rows.ts';

/** Returns the IDs of the present bucket with this name, if it has a window, and of the deleted ones. */
async function keepingBucketIds(state: GlobalState, name: string): Promise<Uint8Array[]> {
  // The bucket is read first, so that one which is being deleted is found at least once.
  const present = await state.get('buckets', bucketKey(name));
  const { id, undo } = present === undefined ? {} : decodeBucket(present);
  const ids = await Array.fromAsync(deletedBuckets(name).scan(state), ({ row }) => row.bucket.id);
  return id === undefined || undo === undefined || ids.some((one) => bytesEqual(one, id))
    ? ids
    : [id, ...ids];
}

/** Returns the entry that owns the content of a version which this object had. */
export async function findKept(
  state: GlobalState,
  { bucket, key, contentId }: ObjectName & { readonly contentId: Uint8Array },
): Promise<ReadRow<UndoEntry> | undefined> {
  for (const id of await keepingBucketIds(state, bucket)) {
    for await (const entry of entriesOf(id, key).scan(state)) {
      const version = keptObject(entry.row);
      if (version !== undefined && bytesEqual(version.contentId, contentId)) return entry;
    }
  }
  return undefined;
}
