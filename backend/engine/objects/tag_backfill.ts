import { randomBytes } from 'node:crypto';
import { given } from '../../../base/given.ts';
import type { Batch } from '../../../s3db/database.ts';
import type { BucketRequest } from '../../backend.ts';
import { tryInBatches } from '../../state/state_rows.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { refuse, type EngineContext } from '../context.ts';
import { bucketUnchanged, readBucket, type ReadRow } from '../read_bucket.ts';
import { bucketKey, currentKey, keyOfCurrent } from '../rows/row_keys.ts';
import { decodeBucket } from '../rows/bucket_row.ts';
import { decodeVersion } from '../rows/version_row.ts';
import { changeTagEntries, tagBackfills, type BackfillRow } from '../rows/tag_rows.ts';
import { translateErrors } from '../translate_errors.ts';

const objectsPerStep = 500;
/** Time that one request spends on the backfill. */
const maxWorkMs = 10_000;

/**
 * Reads a bucket and completes its tag index. Earlier versions of s3d store objects without index entries, also in new
 * buckets during a rolling upgrade. So each bucket is read once, and as late as possible: when the index is first needed.
 * @throws BackendError ServiceUnavailable if the time is used up; the next request continues, on any gateway
 */
export async function readIndexedBucket(
  context: EngineContext,
  request: BucketRequest,
): Promise<ReadRow<LoadedBucket>> {
  const startMs = context.clock();
  for (;;) {
    request.signal?.throwIfAborted();
    const bucket = await readBucket(context, request);
    const row = tagBackfills.at(bucket.row.id);
    const stored = await row.find(context.state);
    const progress = stored?.row ?? newPass();
    if (progress.isComplete) return bucket;
    if (Math.abs(context.clock() - startMs) > maxWorkMs) {
      refuse(
        'ServiceUnavailable',
        `The tag index of the bucket is being built; ${progress.objects} objects are done. Repeat the request to continue.`,
      );
    }
    // If another request was faster, the next step continues from its position.
    await tryInBatches(context.state, {
      conditions: [bucketUnchanged(bucket), row.unchanged(stored)],
      operations: await nextStep(context, { bucket: bucket.row, progress }),
    });
  }
}

/**
 * Returns the operations that index the next objects. They need no conditions on the objects, so busy keys can't stall
 * the backfill: a concurrent change writes its own entries, and listings remove those that it made stale.
 */
async function nextStep(
  context: EngineContext,
  { bucket, progress }: { readonly bucket: LoadedBucket; readonly progress: BackfillRow },
): Promise<Batch['operations']> {
  const page = await context.state.scan({
    table: 'objects',
    prefix: currentKey(bucket.name, ''),
    limit: objectsPerStep,
    ...given({ startAfter: progress.after }),
  });
  const entries = page.items.flatMap(({ key, value }) =>
    changeTagEntries(bucket.id, { key: keyOfCurrent(bucket.name, key), after: decodeVersion(value).tags }),
  );
  const checkpoint = tagBackfills.at(bucket.id).put({
    passId: progress.passId,
    ...given({ after: page.next }),
    objects: progress.objects + page.items.length,
    isComplete: page.next === undefined,
  });
  return [...entries, checkpoint];
}

/**
 * Marks a bucket's tag index as incomplete, so that the next listing by tag reads all objects again.
 * @throws BackendError NoSuchBucket, ServiceUnavailable
 */
export function resetTagIndex(
  context: Pick<EngineContext, 'state' | 'logger'>,
  bucket: string,
): Promise<void> {
  return translateErrors(context, async () => {
    const bytes = await context.state.get('buckets', bucketKey(bucket));
    if (bytes === undefined) refuse('NoSuchBucket', 'The specified bucket does not exist');
    await tagBackfills.at(decodeBucket(bytes).id).write(context.state, newPass());
  });
}

function newPass(): BackfillRow {
  return { passId: randomBytes(8), objects: 0, isComplete: false };
}
