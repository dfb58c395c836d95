import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { essential, maxRowLocks, type Batch } from '../../../s3db/database.ts';
import { withinRowLocks } from '../../../s3db/locked_rows.ts';
import { observed } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { bucketKey, orderedPrefix, uploadIdOfKey } from '../rows/row_keys.ts';
import { uploadCleanups } from '../rows/upload_rows.ts';
import { tagBackfills } from '../rows/tag_rows.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import { deleteRow, scanPages, tryBatch } from '../../state/state_rows.ts';

const uploadsPerPage = 500;
const uploadsAtOnce = 16;
const tagRowsPerBatch = maxRowLocks;

/**
 * A deleted bucket gets such a row in the same batch as the deletion. Its uploads in progress may not fit into one batch,
 * so they are ended afterwards: by this process, or by the garbage worker if this process dies.
 */
export const endedBuckets = defineRow<object>({
  key: 'engine:ended-bucket:',
  kind: 'ended bucket',
  version: 1,
  fields: {},
});

export function endedBucket(bucket: { readonly id: Uint8Array; readonly name: string }): StateRow<object> {
  return endedBuckets.at(bucket.name, '\0', bucket.id);
}

/** Ends the uploads of a deleted bucket and drops its tag index, then deletes the row that records the deletion. */
export async function finishEndedBucket(context: EngineContext, stateKey: Uint8Array): Promise<void> {
  const nameEnd = stateKey.indexOf(0);
  const name = Buffer.from(stateKey.subarray(endedBuckets.key.length, nameEnd)).toString();
  await endStrandedUploads(context, name);
  await dropTagIndex(context, stateKey.subarray(nameEnd + 1));
  await context.state.delete('state', stateKey);
}

/** Deletes the backfill's progress and stale entries. It needs no condition, because bucket IDs are never used again. */
async function dropTagIndex({ state }: EngineContext, bucketId: Uint8Array): Promise<void> {
  const prefix = tagBackfills.at(bucketId).key;
  for await (const { items } of scanPages(state, { table: 'state', prefix, limit: tagRowsPerBatch })) {
    const operations = items.map(({ key }) => deleteRow(key));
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
    const page = await context.state.scan({ table: 'multipart', prefix, limit: uploadsPerPage });
    if (page.items.length === 0) return;
    const isMissing = { table: 'buckets', key: bucketKey(bucket), exists: false };
    const ends = await mapConcurrently(page.items, uploadsAtOnce, async ({ key }): Promise<Batch> => {
      const { conditions, operations } = await observed(context, [{ uploadKey: key }]);
      return {
        conditions,
        operations: [
          { type: 'delete', table: 'multipart', key },
          uploadCleanups.at(uploadIdOfKey(key)).put({}),
          ...operations,
        ],
      };
    });
    for (const some of withinRowLocks(ends, (end) => end)) {
      const isApplied = await tryBatch(context.state, {
        conditions: [essential, isMissing, ...some.flatMap(({ conditions }) => conditions)],
        operations: some.flatMap(({ operations }) => operations),
      });
      // Otherwise another process has ended or counted one of the uploads, and the next page has what is left.
      if (!isApplied && (await context.state.exists('buckets', isMissing.key))) return;
    }
    context.wakeGarbage();
  }
}
