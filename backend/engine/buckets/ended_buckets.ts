import { essential, type Operation } from '../../../s3db/database.ts';
import { ConditionFailedError } from '../../../s3db/errors.ts';
import type { EngineContext } from '../context.ts';
import { bucketKey, orderedPrefix, STATE_KEYS, uploadIdOfKey } from '../rows/row_keys.ts';
import { encodeCleanup } from '../rows/upload_rows.ts';
import { tagIndexKey } from '../rows/tag_rows.ts';
import { scanPages } from '../../state/state_rows.ts';

const uploadsPerBatch = 500;
const tagRowsPerBatch = 1000;

/**
 * Returns the operation that records a deleted bucket, for the same batch as the deletion. Its uploads in progress may
 * not fit into one batch, so they are ended afterwards: by this process, or by the garbage worker if this process dies.
 */
export function noteEndedBucket(bucket: { readonly id: Uint8Array; readonly name: string }): Operation {
  return { type: 'put', table: 'state', key: STATE_KEYS.endedBucket(bucket), value: encodeCleanup({}) };
}

/** Ends the uploads of a deleted bucket and drops its tag index, then deletes the row that records the deletion. */
export async function finishEndedBucket(context: EngineContext, stateKey: Uint8Array): Promise<void> {
  await endStrandedUploads(context, STATE_KEYS.nameOfEndedBucket(stateKey));
  await dropTagIndex(context, STATE_KEYS.idOfEndedBucket(stateKey));
  await context.state.delete('state', stateKey);
}

/** Deletes the backfill's progress and stale entries. It needs no condition, because bucket IDs are never used again. */
async function dropTagIndex({ state }: EngineContext, bucketId: Uint8Array): Promise<void> {
  const pages = scanPages(state, { table: 'state', prefix: tagIndexKey(bucketId), limit: tagRowsPerBatch });
  for await (const { items } of pages) {
    const operations = items.map(({ key }): Operation => ({ type: 'delete', table: 'state', key }));
    if (operations.length > 0) await state.batch({ conditions: [], operations });
  }
}

/**
 * Ends all uploads under the name of a bucket that doesn't exist. Each batch requires that the bucket is still missing.
 * A new bucket with the same name can only be created when none of these uploads is left, so its own uploads are never
 * ended here.
 */
export async function endStrandedUploads(context: EngineContext, bucket: string): Promise<void> {
  const prefix = orderedPrefix(bucket, '');
  for (;;) {
    const page = await context.state.scan({ table: 'multipart', prefix, limit: uploadsPerBatch });
    if (page.items.length === 0) return;
    try {
      await context.state.batch({
        conditions: [essential, { table: 'buckets', key: bucketKey(bucket), exists: false }],
        operations: page.items.flatMap(({ key }): Operation[] => [
          { type: 'delete', table: 'multipart', key },
          {
            type: 'put',
            table: 'state',
            key: STATE_KEYS.cleanup(uploadIdOfKey(key)),
            value: encodeCleanup({}),
          },
        ]),
      });
    } catch (error) {
      if (error instanceof ConditionFailedError) return;
      throw error;
    }
    context.wakeGarbage();
  }
}
